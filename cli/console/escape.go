package console

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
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
	// own are the sequences that pass, because the user has written them into a template.
	own []string

	mu      sync.Mutex
	partial []byte // the start of a character that the next write completes
}

var (
	// spelling matches a character that a string of a Go template spells with a backslash.
	spelling = regexp.MustCompile(`\\(x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|[0-7]{3}|.)`)
	Colour   = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	// Control matches a whole sequence first, so that a colour does not let all other sequences pass.
	Control = regexp.MustCompile(`\x1b\[[0-9;?]*[@-~]|\p{Cc}`)
)

// NewEscaper returns an escaper for the command with these arguments.
func NewEscaper(out io.Writer, args []string) *escaper {
	return &escaper{out: out, own: findOwnControls(args, IsTerminal(out))}
}

// findOwnControls returns what the templates among args spell and may print: colours on a terminal, and elsewhere also
// control characters, which scripts use as separators.
func findOwnControls(args []string, terminal bool) (own []string) {
	passes := Control
	if terminal {
		passes = Colour
	}
	for _, arg := range args {
		if !strings.Contains(arg, "{{") {
			continue
		}
		text := spelling.ReplaceAllStringFunc(arg, func(spelled string) string {
			character, _ := strconv.Unquote(`"` + spelled + `"`) // a template with an invalid one prints nothing
			return character
		})
		own = append(own, passes.FindAllString(text, -1)...)
	}
	return own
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
		own := slices.IndexFunc(e.own, func(c string) bool { return strings.HasPrefix(text, c) })
		switch {
		case own >= 0:
			size = len(e.own[own])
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

// EscapeFor escapes text as w would, for output that is laid out before it is written.
func EscapeFor(w io.Writer, text string) string {
	if e, ok := w.(*escaper); ok {
		return e.escape(text)
	}
	return new(escaper).escape(text)
}

// Raw returns the writer that w, a stream of the app, writes to after it has escaped.
func Raw(w io.Writer) io.Writer {
	switch w := w.(type) {
	case *escaper:
		return w.out
	case LockedWriter:
		return LockedWriter{Raw(w.Out), w.Mu}
	}
	return w
}

// LineEscaper escapes whole lines, and lets a progress display pass, which ends no line.
type LineEscaper struct{ Escaped io.Writer }

// Write implements [io.Writer].
func (w LineEscaper) Write(p []byte) (int, error) {
	if bytes.HasSuffix(p, []byte("\n")) {
		return w.Escaped.Write(p)
	}
	return Raw(w.Escaped).Write(p)
}

// OneLine keeps text from starting a line or a column of its own.
func OneLine(text string) string { return strings.NewReplacer("\n", "?", "\t", "?").Replace(text) }

// LockedWriter holds Mu during each write to Out.
type LockedWriter struct {
	Out io.Writer
	Mu  *sync.Mutex
}

// Write implements [io.Writer].
func (w LockedWriter) Write(p []byte) (int, error) {
	w.Mu.Lock()
	defer w.Mu.Unlock()
	return w.Out.Write(p)
}
