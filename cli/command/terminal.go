package command

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/moby/term"

	"ddocker/cli/console"
	"ddocker/cli/platform"
)

// RawTerminal switches the terminal to raw mode, in which every key goes to the container. The
// returned function restores the previous mode; it is safe to call twice. Without a terminal, both
// do nothing.
func (a *App) RawTerminal() (restore func(), err error) {
	in, terminal := term.GetFdInfo(a.Stdin)
	if !terminal {
		return func() {}, nil
	}
	before, err := term.MakeRaw(in) // on Windows, SetRawTerminal would exit with 0 at an interrupt
	if err != nil {
		return nil, fmt.Errorf("set the terminal to raw mode: %w", err)
	}
	out, _ := term.GetFdInfo(console.Raw(a.Stdout))
	shown, _ := term.SetRawTerminalOutput(out) // nil, except on a console of Windows
	return sync.OnceFunc(func() {
		term.RestoreTerminal(in, before)
		if shown != nil {
			term.RestoreTerminal(out, shown)
		}
	}), nil
}

// ConsoleSize returns the height and width of the user's terminal in characters, or nil if the
// output does not go to a terminal.
func (a *App) ConsoleSize() *[2]uint {
	out, terminal := term.GetFdInfo(console.Raw(a.Stdout))
	if !terminal {
		return nil
	}
	size, err := term.GetWinsize(out)
	if err != nil || size.Height == 0 || size.Width == 0 {
		return nil
	}
	return &[2]uint{uint(size.Height), uint(size.Width)}
}

// Redraw prints the next frame of something that changes. On a terminal it replaces the previous
// frame without flicker; otherwise it follows below it.
func (a *App) Redraw(frame []byte) {
	if !console.IsTerminal(a.Stdout) {
		a.Stdout.Write(frame)
		return
	}
	var screen bytes.Buffer
	screen.WriteString("\033[H") // move to the top left corner
	for line := range bytes.Lines([]byte(console.EscapeFor(a.Stdout, string(frame)))) {
		screen.Write(bytes.TrimSuffix(line, []byte{'\n'}))
		screen.WriteString("\033[K\n") // clear what the previous frame left on this line
	}
	screen.WriteString("\033[J")
	console.Raw(a.Stdout).Write(screen.Bytes())
}

// FollowSize calls resize with the terminal's size, at once and after each change, until ctx ends.
// It retries a failure a few times because the first calls may come before the process in the
// container exists.
func (a *App) FollowSize(ctx context.Context, resize func(ctx context.Context, height, width uint) error) {
	changed := platform.WatchSize(ctx)
	retry := time.NewTimer(0)
	defer retry.Stop()
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			failures = 0
		case <-retry.C:
		}
		size := a.ConsoleSize()
		if size == nil || resize(ctx, size[0], size[1]) == nil {
			continue
		}
		if failures++; failures <= 10 {
			retry.Reset(time.Duration(failures) * 10 * time.Millisecond)
		}
	}
}

// Prompt returns a prompt that reads the standard input, and writes to out.
func (a *App) Prompt(out io.Writer) *console.Prompt {
	return &console.Prompt{In: bufio.NewReader(byteReader{a.Stdin}), Out: out, Typed: console.IsTerminal(a.Stdin)}
}

// byteReader reads byte by byte, so that what follows an answer is left for the next question or command.
type byteReader struct{ io.Reader }

func (r byteReader) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(1, len(p))]) }

// AskToContinue asks docker's question before a removal. Flag answers it in advance.
func (a *App) AskToContinue(ctx context.Context, flag string) (bool, error) {
	p, q := a.Prompt(a.Stderr), console.Question{Text: "Are you sure you want to continue? [y/N] ", Flag: flag}
	return console.Ask(ctx, p, q, func(answer string) (bool, error) {
		yes, err := console.YesOr(false)(answer)
		if err != nil && !p.Typed {
			// The line was meant for something else, such as a shell's loop, so the script must not think that all went well.
			return false, fmt.Errorf("the input is neither y nor n: give %s", flag)
		}
		return yes, nil
	})
}

// Confirm says what is about to happen and asks whether to continue.
func (a *App) Confirm(ctx context.Context, yes bool, what string) (bool, error) {
	fmt.Fprintln(a.Stderr, what)
	if yes {
		return true, nil
	}
	return a.AskToContinue(ctx, "--yes")
}
