package clitest

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/moby/term"

	"ddocker/cli"
	"ddocker/cli/command"
)

// Person is a user at a pseudo-terminal.
type Person struct {
	T        *testing.T
	keyboard *os.File // and screen: the user's end of the pseudo-terminal
	Tty      *os.File
	Before   *term.State // state of the terminal before the command
	Seen     strings.Builder
	exit     chan int
}

// SitsDown starts a command on a terminal with 24 rows and 80 columns.
func (g *Agent) SitsDown(t *testing.T, args ...string) *Person {
	t.Helper()
	keyboard, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close(); tty.Close() })
	u := &Person{T: t, keyboard: keyboard, Tty: tty, exit: make(chan int, 1)}
	if u.Before, err = term.SaveState(tty.Fd()); err != nil {
		t.Fatal(err)
	}
	u.Resizes(24, 80)
	environment := map[string]string{"DDOCKER_HOST": g.Socket, "USER": "jsikyoon"}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	context.AfterFunc(ctx, func() { keyboard.Close() }) // ends a WaitsFor that would never return
	go func() {
		u.exit <- cli.Execute(ctx, command.Env{Args: args, Stdin: tty, Stdout: tty, Stderr: tty,
			Getenv: func(name string) string { return environment[name] }})
	}()
	return u
}

// Resizes changes the size of the terminal.
func (u *Person) Resizes(rows, columns uint16) {
	u.T.Helper()
	if err := pty.Setsize(u.keyboard, &pty.Winsize{Rows: rows, Cols: columns}); err != nil {
		u.T.Fatal(err)
	}
}

// Types sends keys to the command.
func (u *Person) Types(keys string) {
	u.T.Helper()
	if _, err := io.WriteString(u.keyboard, keys); err != nil {
		u.T.Fatal(err)
	}
}

// WaitsFor reads the screen until text has appeared, for at most 20 seconds.
func (u *Person) WaitsFor(text string) {
	u.T.Helper()
	if err := u.keyboard.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		u.T.Fatal(err)
	}
	before := u.Seen.Len()
	one := make([]byte, 1)
	for !strings.HasSuffix(u.Seen.String()[before:], text) {
		if _, err := u.keyboard.Read(one); err != nil {
			u.T.Fatalf("wait for %q: %v; the screen shows:\n%s", text, err, u.Screen())
		}
		u.Seen.Write(one)
	}
}

// Screen returns the output that has been read so far.
func (u *Person) Screen() string { return strings.ReplaceAll(u.Seen.String(), "\r\n", "\n") }

// LeavesWith waits for the command to end, and fails the test if its exit code differs.
func (u *Person) LeavesWith(code int) {
	u.T.Helper()
	if got := <-u.exit; got != code {
		u.T.Errorf("exit code %d, want %d; the screen shows:\n%s", got, code, u.Screen())
	}
}

// TypeCommand runs a command whose standard error is a terminal, and returns its exit code and what that shows.
// Standard output is the terminal, too, unless it is given.
func TypeCommand(t *testing.T, environment map[string]string, stdout io.Writer, args ...string) (int, string) {
	screen, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	if stdout == nil {
		stdout = tty
	}
	code := cli.Execute(t.Context(), command.Env{Args: args, Stdin: tty, Stdout: stdout, Stderr: tty, Getenv: func(name string) string { return environment[name] }, NoticeTime: time.Minute})
	io.WriteString(tty, "END")
	defer tty.Close()
	var shown []byte
	for piece := make([]byte, 4096); !strings.HasSuffix(string(shown), "END"); {
		n, err := screen.Read(piece)
		if shown = append(shown, piece[:n]...); err != nil {
			t.Fatal(err)
		}
	}
	return code, strings.ReplaceAll(strings.TrimSuffix(string(shown), "END"), "\r\n", "\n")
}

// ShowsOnTerminal returns what a command shows on a terminal of 80 columns.
func (g *Agent) ShowsOnTerminal(t *testing.T, args ...string) string {
	t.Helper()
	u := g.SitsDown(t, args...)
	go func() {
		code := <-u.exit
		io.WriteString(u.Tty, "\x00")
		u.exit <- code
	}()
	u.WaitsFor("\x00")
	u.LeavesWith(0)
	return strings.TrimSuffix(u.Screen(), "\x00")
}
