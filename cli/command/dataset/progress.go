package dataset

import (
	"fmt"
	"io"
	"time"

	"ddocker/cli/console"
	"ddocker/cli/table"
)

// progress shows a transfer: on a terminal as a bar, otherwise as lines that come ever more rarely.
type progress struct {
	out      io.Writer
	terminal bool
	shown    time.Time
	pause    time.Duration
}

func newProgress(out io.Writer, quiet bool) *progress {
	if quiet {
		out = io.Discard
	}
	p := &progress{out: out, terminal: console.IsTerminal(out), shown: time.Now(), pause: 5 * time.Second}
	if p.terminal {
		p.shown, p.pause = time.Time{}, 100*time.Millisecond
	}
	return p
}

// show reports the bytes that are done. Total is 0 if it is unknown.
func (p *progress) show(step string, done, total int64) {
	if time.Since(p.shown) < p.pause {
		return
	}
	p.shown = time.Now()
	text := step
	if total > 0 {
		text += ": " + table.DiskSize(done) + "/" + table.DiskSize(total)
	} else if done > 0 {
		text += ": " + table.DiskSize(done)
	}
	if !p.terminal {
		p.pause = min(2*p.pause, 10*time.Minute)
		fmt.Fprintln(p.out, text)
		return
	}
	line := console.DrawBar(min(done, total), total) + "  " + console.EscapeFor(p.out, text)
	if width := console.TerminalWidth(p.out); width > 0 && len(line) >= width { // a wrapped line cannot be drawn again
		line = line[len(line)-width+1:]
	}
	fmt.Fprintf(console.Raw(p.out), "\r%s\033[K", line)
}

// clear removes the bar.
func (p *progress) clear() {
	if p.terminal {
		fmt.Fprint(console.Raw(p.out), "\r\033[K")
	}
}

// say prints a line that stays.
func (p *progress) say(format string, args ...any) {
	p.clear()
	fmt.Fprintf(p.out, format+"\n", args...)
}
