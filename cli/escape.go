package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Labels, commands and errors are text of other users, so all that commands print passes an escaper. Only a container's
// own output, archives, and what draws on the terminal go around it, with raw.

// escaper replaces the characters that control a terminal, except line feeds and tabs. It is safe for concurrent use.
type escaper struct {
	out io.Writer
	// colours are the sequences that pass, because the user has written them into a template.
	colours []string

	mu      sync.Mutex
	partial []byte // the start of a character that the next write completes
}

// colour matches a sequence that sets a colour, as shells and Go's templates spell it.
var colour = regexp.MustCompile(`(?i:\x1b|\\033|\\x1b|\\u001b)(\[[0-9;]*m)`)

// newEscaper returns an escaper for the command with these arguments.
func newEscaper(out io.Writer, args []string) *escaper {
	e := &escaper{out: out}
	for _, arg := range args {
		if !strings.Contains(arg, "{{") {
			continue
		}
		for _, found := range colour.FindAllStringSubmatch(arg, -1) {
			e.colours = append(e.colours, "\x1b"+found[1])
		}
	}
	return e
}

func (e *escaper) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := slices.Concat(e.partial, p)
	end := len(text)
	for at := max(0, end-utf8.UTFMax+1); at < end; at++ {
		if !utf8.FullRune(text[at:]) {
			end = at
		}
	}
	e.partial = text[end:]
	if _, err := io.WriteString(e.out, e.escape(string(text[:end]))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// escape writes the characters that JSON may contain as they are in JSON's other spelling, so JSON keeps its meaning.
func (e *escaper) escape(text string) string {
	var safe strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		own := slices.IndexFunc(e.colours, func(c string) bool { return strings.HasPrefix(text, c) })
		switch {
		case own >= 0:
			size = len(e.colours[own])
			safe.WriteString(text[:size])
		case r == '\n', r == '\t':
			safe.WriteRune(r)
		case r < ' ', r == utf8.RuneError && size == 1:
			safe.WriteByte('?')
		case unicode.IsControl(r), r > unicode.MaxASCII && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			fmt.Fprintf(&safe, `\u%04x`, r)
		default:
			safe.WriteRune(r)
		}
		text = text[size:]
	}
	return safe.String()
}

// escapeFor escapes text as w would, for output that is laid out before it is written.
func escapeFor(w io.Writer, text string) string {
	if e, ok := w.(*escaper); ok {
		return e.escape(text)
	}
	return new(escaper).escape(text)
}

// raw returns the writer that w, a stream of the app, writes to after it has escaped.
func raw(w io.Writer) io.Writer {
	switch w := w.(type) {
	case *escaper:
		return w.out
	case lockedWriter:
		return lockedWriter{raw(w.out), w.mu}
	}
	return w
}

// oneLine keeps text from starting a line or a column of its own.
func oneLine(text string) string { return strings.NewReplacer("\n", "?", "\t", "?").Replace(text) }
