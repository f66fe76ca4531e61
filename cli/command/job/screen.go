package job

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-runewidth"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

const (
	// A line that grows is drawn this often on a terminal. Elsewhere each drawing is a line of its own.
	drawOnTerminal = 100 * time.Millisecond
	drawElsewhere  = 2 * time.Second
	// maxLine is the size in bytes at which an unfinished line is ended.
	maxLine = 4 << 20
	// maxGathered is the size in bytes from which gathered lines are written.
	maxGathered = 32 << 10
)

// screen shows the lines of several members so that none disturbs another. On a terminal, each line that is still growing
// has a row below the finished ones.
type screen struct {
	a        *command.App
	terminal bool // both streams go to one

	mu      sync.Mutex // guards what follows, and the lines
	growing []*screenLine
	rows    string // as they are drawn
	due     bool   // a drawing is

	gathers    bool
	gathered   []byte      // whole lines that are not written yet
	gatheredOf *screenLine // whose they are
}

// screenLine is the line that one stream of a member is writing.
type screenLine struct {
	out    io.Writer
	prefix string
	text   []byte // that is not printed yet
	begun  bool   // an earlier part was printed
	paused bool   // the program has written no more than text so far
}

// add takes a piece of a line, and prints the line if that ends it.
func (s *screen) add(line *screenLine, piece []byte, prefix string, isPreview bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	line.text, line.prefix, line.paused = append(line.text, piece...), prefix, isPreview
	if bytes.HasSuffix(piece, []byte("\n")) || len(line.text) > maxLine {
		return s.print(line, false)
	}
	if isPreview && !slices.Contains(s.growing, line) {
		s.growing = append(s.growing, line)
	}
	if pause := drawElsewhere; isPreview && !s.due {
		if s.due = true; s.terminal {
			pause = drawOnTerminal
		}
		time.AfterFunc(pause, s.draw)
	}
	return nil
}

// end prints a line that will not grow any more.
func (s *screen) end(line *screenLine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(line.text) > 0 || line.begun {
		s.print(line, false) // the next line meets the same error
	}
}

// print writes what is new in a line as a whole line. The caller must hold mu.
func (s *screen) print(line *screenLine, goesOn bool) error {
	text, begun := strings.TrimSuffix(string(line.text), "\n"), line.begun
	line.text, line.begun = nil, goesOn
	rows := s.rows
	if at := slices.Index(s.growing, line); at >= 0 && !goesOn {
		s.growing = slices.Delete(s.growing, at, at+1)
		rows = s.layOutRows()
	}
	states := strings.TrimRight(text, "\r")
	switch {
	case begun && states == "":
		return nil
	case s.terminal && movesCursor(states):
		text = protocol.PlainLine(text)
	default: // each state of a bar overwrites the prefix
		text = strings.ReplaceAll(strings.TrimPrefix(states, "\r"), "\r", "\r"+line.prefix) + text[len(states):]
	}
	if !s.gathers || s.rows+rows != "" {
		return s.write(line.out, line.prefix+text+"\n", rows)
	}

	if s.gatheredOf != line || len(s.gathered) > maxGathered {
		s.flush()
	}
	s.gathered, s.gatheredOf = append(append(append(s.gathered, line.prefix...), text...), '\n'), line
	return nil
}

func movesCursor(text string) bool {
	return console.Control.MatchString(strings.ReplaceAll(console.Colour.ReplaceAllString(text, ""), "\t", ""))
}

// gather spares the lines that show prints a system call each. Their order stays, also between the two streams.
func (s *screen) gather(show func()) {
	s.mu.Lock()
	s.gathers = true
	s.mu.Unlock()
	show()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.gathers = false
	s.flush()
}

// flush writes the gathered lines. The caller must hold mu.
func (s *screen) flush() {
	if len(s.gathered) > 0 {
		_, _ = s.gatheredOf.out.Write(s.gathered) // an error of the output ends the program
	}
	s.gathered = s.gathered[:0]
}

func (s *screen) draw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.due = false; s.terminal {
		s.write(io.Discard, "", s.layOutRows())
		return
	}
	for _, line := range s.growing {
		if line.paused && bytes.IndexByte(line.text, '\r') >= 0 { // other text stays whole
			s.print(line, true)
		}
	}
}

// layOutRows returns the rows of the growing lines. They must neither wrap nor scroll, or they could not be erased.
func (s *screen) layOutRows() (rows string) {
	if !s.terminal {
		return ""
	}
	size := cmp.Or(s.a.ConsoleSize(), &[2]uint{24, 80})
	for _, line := range s.growing[:min(len(s.growing), int(size[0])-1)] {
		recent := line.text[max(0, len(line.text)-4<<10):]
		rows += runewidth.Truncate(line.prefix+protocol.PlainLine(string(recent)), int(size[1])-1, "") + "\n"
	}
	return rows
}

// write puts text above the rows, and replaces them. The caller must hold mu.
func (s *screen) write(out io.Writer, text, rows string) error {
	s.flush()
	if s.rows != "" {
		fmt.Fprintf(console.Raw(s.a.Stdout), "\r\033[%dA\033[J", strings.Count(s.rows, "\n"))
	}
	_, err := io.WriteString(out, text)
	if s.rows = rows; rows != "" {
		io.WriteString(console.Raw(s.a.Stdout), rows)
	}
	return err
}

// passTo returns a writer whose text goes to out as it is.
func (s *screen) passTo(out io.Writer) writerFunc {
	return func(text []byte) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.write(out, string(text), s.rows)
	}
}

// writerFunc takes all that is written to it, or fails.
type writerFunc func([]byte) error

func (f writerFunc) Write(p []byte) (int, error) { return len(p), f(p) }
