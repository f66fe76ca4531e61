package top

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"ddocker/cli/platform"
	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

const (
	askEvery = time.Second
	// patience is how long an old picture is shown before it is marked as old.
	patience = 6 * time.Second
	// The other screen, without a cursor and without wrapping; and back.
	enter = "\033[?1049h\033[?25l\033[?7l"
	leave = "\033[?7h\033[?25h\033[?1049l"
)

// Screen is where pictures are shown.
type Screen struct {
	In      io.Reader
	Out     io.Writer
	Unicode bool // it shows more than ASCII
	// Words is for Print. The live screen is always plain.
	Words queuetext.Words
	// Size returns the present size in characters.
	Size func() (height, width int)
	// Fetch returns what has changed since the picture with that stamp, or everything for "".
	Fetch func(ctx context.Context, since string) (Picture, error)
	// FetchJob returns a job with its members.
	FetchJob func(ctx context.Context, name string) (protocol.Job, error)
}

// Print writes one picture with all its tables, as plain text and uncut.
func (s *Screen) Print(p Picture) error {
	p = p.after(Picture{})
	p.words = s.Words
	v, lines := &view{picture: p, unicode: s.Unicode}, p.summary()
	for i := range lines {
		lines[i] = v.plain(lines[i])
	}
	for i, t := range tables(p.words) {
		v.shown = i
		if rows := v.rows(); len(rows) > 0 {
			lines = append(append(lines, ""), v.grid(t.titles, rows, math.MaxInt)...)
		}
	}
	_, err := fmt.Fprintln(s.Out, strings.Join(lines, "\n"))
	return err
}

// Follow shows a picture and those after it, until the user quits or ctx ends. The terminal must be
// in raw mode. A read of In may still be under way when Follow returns.
func (s *Screen) Follow(ctx context.Context, first Picture) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first = first.after(Picture{})
	keys, answers, resized := make(chan rune), make(chan answer), platform.WatchSize(ctx)
	go s.listen(ctx, keys)
	go s.ask(ctx, first, answers)
	io.WriteString(s.Out, enter)
	defer io.WriteString(s.Out, leave)

	v := &view{picture: first, unicode: s.Unicode}
	if len(v.rows()) == 0 {
		v.press('3') // without GPUs, begin with the containers
	}
	var asked *openJob
	var members chan membersAnswer // nil while no question is under way
	for drawn, due := []string(nil), false; ; {
		if v.open != nil && (v.open != asked || due && members == nil) {
			asked, due, members = v.open, false, make(chan membersAnswer, 1)
			go s.askMembers(ctx, asked.name, members)
		}
		frame := v.frame(s.Size())
		if _, err := io.WriteString(s.Out, changes(drawn, frame)); err != nil {
			return err
		}
		drawn = frame
		select {
		case key, open := <-keys:
			if !open || v.press(key) {
				return nil
			}
			if key == '\f' { // Ctrl-L
				drawn = nil
			}
		case a := <-answers:
			due = due || a.picture.Stamp != v.picture.Stamp
			v.picture, v.stale = a.picture, a.err
		case a := <-members:
			if asked.stale, members = a.err, nil; a.err == nil {
				asked.members = a.members
			}
		case <-resized:
			drawn = nil
		case <-ctx.Done():
			return nil
		}
	}
}

// changes draws only the lines that differ, so text can be selected and slow links keep up.
func changes(drawn, frame []string) string {
	var out strings.Builder
	for i, line := range frame {
		if len(drawn) != len(frame) || drawn[i] != line {
			fmt.Fprintf(&out, "\033[%dH\033[K%s", i+1, line)
		}
	}
	return out.String()
}

func (s *Screen) listen(ctx context.Context, keys chan<- rune) {
	defer close(keys)
	for in := bufio.NewReader(s.In); ; {
		key, err := readKey(in)
		if err != nil {
			return
		}
		select {
		case keys <- key:
		case <-ctx.Done():
			return
		}
	}
}

// answer is the latest whole picture, and why there is no later one.
type answer struct {
	picture Picture
	err     error
}

type membersAnswer struct {
	members []protocol.Member
	err     error
}

// askMembers sends one answer, for which the channel must have space.
func (s *Screen) askMembers(ctx context.Context, job string, answer chan<- membersAnswer) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found, err := s.FetchJob(ctx, job)
	answer <- membersAnswer{found.Members, err}
}

// ask runs beside the keys, so that these work while the agent does not answer.
func (s *Screen) ask(ctx context.Context, last Picture, answers chan<- answer) {
	for {
		select {
		case <-time.After(askEvery):
		case <-ctx.Done():
			return
		}
		soon, cancel := context.WithTimeout(ctx, patience)
		next, err := s.Fetch(soon, last.Stamp)
		if err == nil {
			last = next.after(last)
		} else if soon.Err() != nil {
			err = fmt.Errorf("the agent does not answer within %s", patience)
		}
		cancel()
		select {
		case answers <- answer{last, err}:
		case <-ctx.Done():
			return
		}
	}
}
