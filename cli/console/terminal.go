package console

import (
	"bytes"
	"io"

	"github.com/moby/term"
)

// IsTerminal reports whether stream, a field of Env, is a terminal.
func IsTerminal(stream any) bool {
	if e, ok := stream.(*escaper); ok {
		stream = e.out
	}
	_, terminal := term.GetFdInfo(stream)
	return terminal
}

// Frame collects output for a terminal of this width, or for none if that is 0.
type Frame struct {
	bytes.Buffer
	Width int
}

// TerminalWidth returns the width of the terminal that shows what is written to w, or 0 if there is none.
func TerminalWidth(w io.Writer) int {
	if f, ok := w.(*Frame); ok {
		return f.Width
	}
	out, terminal := term.GetFdInfo(Raw(w))
	if !terminal {
		return 0
	}
	if size, err := term.GetWinsize(out); err == nil && size.Width > 0 {
		return int(size.Width)
	}
	return 80
}
