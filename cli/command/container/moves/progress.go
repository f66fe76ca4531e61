package moves

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"ddocker/cli/console"
	"ddocker/protocol"
)

const (
	// lineEvery is the time between two lines about the same stage, where there is no terminal.
	lineEvery = 10 * time.Second
	// patience is how long a move may wait for silent hosts. If either host answers, it has given up by then.
	patience = time.Minute
)

// Progress shows how far a move has come: on a terminal in one line that changes, otherwise in a line now and then.
type Progress struct {
	// OfVolume says that a volume moves without a container.
	OfVolume bool

	out      io.Writer
	terminal bool
	name     string
	bytes    int64
	runs     bool

	stage   protocol.MoveStage // of the last line
	dataset string             // likewise
	shown   time.Time
	silent  time.Time // since when it waits for hosts; zero if it does not
}

// NewProgress returns a Progress for the container with this name. Bytes are those of the plan, or 0, and runs says that the
// container will be stopped.
func NewProgress(out io.Writer, terminal bool, name string, bytes int64, runs bool) *Progress {
	return &Progress{out: out, terminal: terminal, name: name, bytes: bytes, runs: runs, stage: protocol.MoveCopying}
}

// Show shows the move as it is now.
func (p *Progress) Show(m *protocol.Move, now time.Time) {
	if p.bytes = cmp.Or(m.Bytes, p.bytes); p.shown.IsZero() {
		p.shown = now
	}
	words, done, isNews := "", p.bytes, m.Stage != p.stage || m.Dataset != p.dataset
	if len(m.Silent) == 0 {
		p.silent = time.Time{}
	} else if p.silent.IsZero() {
		p.silent, isNews = now, true
	}
	switch {
	case len(m.Silent) > 0:
		words, done = DescribeSilence(m), 0
	case m.Dataset != "":
		words = fmt.Sprintf("copying dataset %s to %s: %s/%s", m.Dataset, m.To, FormatSize(m.Received), FormatSize(p.bytes))
		done = min(m.Received, p.bytes)
	case m.Stage == protocol.MoveSwitching && p.OfVolume:
		words = "finishing on " + m.To
	case m.Stage == protocol.MoveCopying && p.OfVolume:
		words, done = FormatSize(m.Received)+"/"+FormatSize(p.bytes), min(m.Received, p.bytes)
	case m.Stage == protocol.MoveCopying && m.Received == 0:
		words, done = "waiting for "+m.To+" to get the image", 0
	case m.Stage == protocol.MoveCopying && m.Received > p.bytes:
		words = FormatSize(m.Received) + ", including files that changed"
	case m.Stage == protocol.MoveCopying:
		words, done = FormatSize(m.Received)+"/"+FormatSize(p.bytes), m.Received
	case m.Stage == protocol.MoveSwitching && p.runs:
		words = "stopping to copy the last changes"
	case m.Stage == protocol.MoveSwitching:
		words = "recreating it on " + m.To
	case m.Stage == protocol.MoveStarting:
		words = "starting on " + m.Host
	default:
		return
	}
	if p.terminal {
		fmt.Fprintf(p.out, "\r%s  %s\033[K", console.DrawBar(done, p.bytes), words)
	} else if isNews || now.Sub(p.shown) >= lineEvery {
		fmt.Fprintf(p.out, "%s: %s\n", p.name, words)
		p.stage, p.dataset, p.shown = m.Stage, m.Dataset, now
	}
}

// IsStalled reports whether the move has waited for silent hosts so long that it is not worth following.
func (p *Progress) IsStalled(now time.Time) bool {
	return !p.silent.IsZero() && now.Sub(p.silent) > patience
}

// End clears the line on a terminal.
func (p *Progress) End() {
	if p.terminal {
		fmt.Fprint(p.out, "\r\033[K")
	}
}
