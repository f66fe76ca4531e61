package container_test

import (
	"io"
	"net/http"
	"os"
	"reflect"
	"syscall"
	"testing"

	"github.com/moby/term"

	"ddocker/cli/clitest"
)

func TestCreateOnATerminalIsTheSeedsTranscript(t *testing.T) {
	u := clitest.SeedCluster(t).SitsDown(t, "create")
	for _, answer := range []string{"\n", "\n", "1\n", "abc\n"} {
		u.WaitsFor("): ")
		u.Types(answer)
	}
	u.WaitsFor("created!\r\n")
	u.LeavesWith(0)
	want := seedTranscript + "WARNING: mind the step\nabc\nSuccessfully created!\n"
	if got := atSeedTime(u.Screen()); got != want {
		t.Errorf("screen:\n%s\nwant:\n%s", got, want)
	}
}

func TestAWrongNumberIsAskedForAgainOnATerminal(t *testing.T) {
	u := clitest.SeedCluster(t).SitsDown(t, "create", "--type", "24 cpus, 128 gb, 1 titan xp", "--name", "abc", "ubuntu")
	u.WaitsFor("(default: 1): ")
	u.Types("one\n")
	u.WaitsFor("\"one\" is not a number from 0 to 1000\r\nInput the number of ports (default: 1): ")
	u.Types("2\n")
	u.WaitsFor("Successfully created!")
	u.LeavesWith(0)
}

func TestTheEndOfATerminalsInputIsAnError(t *testing.T) {
	u := clitest.SeedCluster(t).SitsDown(t, "create", "--type", "24 cpus, 128 gb, 1 titan xp", "--name", "abc", "ubuntu")
	u.WaitsFor("(default: 1): ")
	u.Types("\x04") // Ctrl-D
	u.WaitsFor("the input has ended: give --ports")
	u.LeavesWith(125)
}

func TestExecWithoutACommandIsAShellOnTheUsersTerminal(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/abc/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.Answers("GET /exec/e1/json", http.StatusOK, `{"ExitCode":3}`)
	sizes := make(chan string, 10)
	g.HandleFunc("POST /exec/e1/resize", func(_ http.ResponseWriter, r *http.Request) { sizes <- r.URL.RawQuery })
	g.Hijacks("POST /exec/e1/start", func(in io.Reader, out io.Writer) {
		io.WriteString(out, "$ ")
		key := make([]byte, 1)
		in.Read(key)
		if key[0] == 3 {
			io.WriteString(out, "interrupted\n")
		}
	})
	u := g.SitsDown(t, "exec", "abc")
	u.WaitsFor("$ ")
	if got, want := <-sizes, "h=24&w=80"; got != want {
		t.Errorf("first size %s, want %s", got, want)
	}
	u.Resizes(30, 100)
	syscall.Kill(os.Getpid(), syscall.SIGWINCH)
	if got, want := <-sizes, "h=30&w=100"; got != want {
		t.Errorf("size after a change %s, want %s", got, want)
	}
	u.Types("\x03") // Ctrl-C, which is the shell's
	u.WaitsFor("interrupted")
	u.LeavesWith(3)

	var body struct {
		AttachStdin, Tty bool
		Cmd              []string
	}
	g.Body(t, "POST /containers/abc/exec", &body)
	if !body.AttachStdin || !body.Tty || !reflect.DeepEqual(body.Cmd, []string{"/bin/bash"}) {
		t.Errorf("exec asked for %+v", body)
	}
	if after, err := term.SaveState(u.Tty.Fd()); err != nil || !reflect.DeepEqual(after, u.Before) {
		t.Errorf("the terminal was left as %+v (%v), want %+v", after, err, u.Before)
	}
}

func TestTheDetachKeysLeaveAndTheProcessGoesOn(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/abc/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.Answers("POST /exec/e1/resize", http.StatusOK, "")
	left := make(chan string, 1)
	g.Hijacks("POST /exec/e1/start", func(in io.Reader, out io.Writer) {
		io.WriteString(out, "$ ")
		rest, _ := io.ReadAll(in)
		left <- string(rest)
	})
	u := g.SitsDown(t, "exec", "abc")
	u.WaitsFor("$ ")
	u.Types("a\x10\x11") // Ctrl-P, Ctrl-Q
	u.LeavesWith(0)
	if got := <-left; got != "a" {
		t.Errorf("the process got %q, want %q", got, "a")
	}
}
