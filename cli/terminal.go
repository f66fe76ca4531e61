package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/moby/term"

	"ddocker/cli/platform"
)

// isTerminal reports whether stream, a field of Env, is a terminal.
func isTerminal(stream any) bool {
	if e, ok := stream.(*escaper); ok {
		stream = e.out
	}
	_, terminal := term.GetFdInfo(stream)
	return terminal
}

// rawTerminal switches the terminal to raw mode, in which every key goes to the container. The
// returned function restores the previous mode; it is safe to call twice. Without a terminal, both
// do nothing.
func (a *app) rawTerminal() (restore func(), err error) {
	in, terminal := term.GetFdInfo(a.Stdin)
	if !terminal {
		return func() {}, nil
	}
	before, err := term.MakeRaw(in) // on Windows, SetRawTerminal would exit with 0 at an interrupt
	if err != nil {
		return nil, fmt.Errorf("set the terminal to raw mode: %w", err)
	}
	out, _ := term.GetFdInfo(raw(a.Stdout))
	shown, _ := term.SetRawTerminalOutput(out) // nil, except on a console of Windows
	return sync.OnceFunc(func() {
		term.RestoreTerminal(in, before)
		if shown != nil {
			term.RestoreTerminal(out, shown)
		}
	}), nil
}

// consoleSize returns the height and width of the user's terminal in characters, or nil if the
// output does not go to a terminal.
func (a *app) consoleSize() *[2]uint {
	out, terminal := term.GetFdInfo(raw(a.Stdout))
	if !terminal {
		return nil
	}
	size, err := term.GetWinsize(out)
	if err != nil || size.Height == 0 || size.Width == 0 {
		return nil
	}
	return &[2]uint{uint(size.Height), uint(size.Width)}
}

// frame collects output for a terminal of this width, or for none if that is 0.
type frame struct {
	bytes.Buffer
	width int
}

// terminalWidth returns the width of the terminal that shows what is written to w, or 0 if there is none.
func terminalWidth(w io.Writer) int {
	if f, ok := w.(*frame); ok {
		return f.width
	}
	out, terminal := term.GetFdInfo(raw(w))
	if !terminal {
		return 0
	}
	if size, err := term.GetWinsize(out); err == nil && size.Width > 0 {
		return int(size.Width)
	}
	return 80
}

// redraw prints the next frame of something that changes. On a terminal it replaces the previous
// frame without flicker; otherwise it follows below it.
func (a *app) redraw(frame []byte) {
	if !isTerminal(a.Stdout) {
		a.Stdout.Write(frame)
		return
	}
	var screen bytes.Buffer
	screen.WriteString("\033[H") // move to the top left corner
	for line := range bytes.Lines([]byte(escapeFor(a.Stdout, string(frame)))) {
		screen.Write(bytes.TrimSuffix(line, []byte{'\n'}))
		screen.WriteString("\033[K\n") // clear what the previous frame left on this line
	}
	screen.WriteString("\033[J")
	raw(a.Stdout).Write(screen.Bytes())
}

// followSize calls resize with the terminal's size, at once and after each change, until ctx ends.
// It retries a failure a few times because the first calls may come before the process in the
// container exists.
func (a *app) followSize(ctx context.Context, resize func(ctx context.Context, height, width uint) error) {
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
		size := a.consoleSize()
		if size == nil || resize(ctx, size[0], size[1]) == nil {
			continue
		}
		if failures++; failures <= 10 {
			retry.Reset(time.Duration(failures) * 10 * time.Millisecond)
		}
	}
}
