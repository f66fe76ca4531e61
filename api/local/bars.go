package local

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"ddocker/api/wire"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

// An engine's log lacks a progress bar until its line ends, and an attach has only what is written from then on. So the
// first question for a bar waits for its next state, and the attach stays a while for further questions.

const (
	// barPatience is how long after an attach a question waits for a bar. Many are drawn once a second.
	barPatience = 1200 * time.Millisecond
	// barSettles is the time for a state that is written in several pieces.
	barSettles = 50 * time.Millisecond
	// barStays is how long after the last question an attach may end.
	barStays = 2 * time.Minute
	// maxBar is how many bytes of a line are kept.
	maxBar = 4 << 10
)

// barWatches has the attaches, by container.
type barWatches struct {
	mu      sync.Mutex // also guards the watches
	watches map[string]*barWatch
}

type barWatch struct {
	began, asked time.Time
	lines        [2][]byte     // the unfinished ones of stdout and stderr
	seen         chan struct{} // closed at the first bar, or when the attach ends
	noteSeen     func()
}

// findBars returns the present state of each progress bar that a container with this whole ID is drawing.
func (l *Local) findBars(ctx context.Context, container string) protocol.Bars {
	runs, isActive := l.Cfg.Usage.DescribeRun(container)
	if !runs {
		return protocol.Bars{}
	}

	w := l.watchBars(container)
	if patience := time.Until(w.began.Add(barPatience)); isActive && patience > 0 {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		select {
		case <-w.seen:
			clock.Sleep(ctx, barSettles)
		case <-ctx.Done():
		}
	}

	l.bars.mu.Lock()
	defer l.bars.mu.Unlock()
	return protocol.Bars{Stdout: describeBar(w.lines[0]), Stderr: describeBar(w.lines[1])}
}

// describeBar returns the last state of an unfinished line, or "" if it is no bar.
func describeBar(line []byte) string {
	if bytes.IndexByte(line, '\r') < 0 {
		return ""
	}
	return protocol.PlainLine(string(line))
}

// watchBars attaches to a container, unless that has been done.
func (l *Local) watchBars(container string) *barWatch {
	l.bars.mu.Lock()
	defer l.bars.mu.Unlock()
	if w := l.bars.watches[container]; w != nil {
		w.asked = time.Now()
		return w
	}

	w := &barWatch{began: time.Now(), asked: time.Now(), seen: make(chan struct{})}
	w.noteSeen = sync.OnceFunc(func() { close(w.seen) })
	l.bars.watches[container] = w
	go func() {
		l.attachOutput(l.life, container, url.Values{"stdout": {"1"}, "stderr": {"1"}}, l.bars.take(w, 0), l.bars.take(w, 1))
		l.bars.mu.Lock()
		defer l.bars.mu.Unlock()
		delete(l.bars.watches, container)
		w.lines = [2][]byte{}
		w.noteSeen()
	}()
	return w
}

// take follows one stream. Only output ends the attach, because older engines notice no earlier that their client has gone.
func (b *barWatches) take(w *barWatch, stream int) writerFunc {
	return func(output []byte) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		if time.Since(w.asked) > barStays {
			return io.EOF
		}

		line := w.lines[stream]
		if end := bytes.LastIndexByte(output, '\n'); end >= 0 {
			line, output = line[:0], output[end+1:]
		}
		line = append(line, output...)
		w.lines[stream] = slices.Delete(line, 0, max(0, len(line)-maxBar))
		if bytes.IndexByte(output, '\r') >= 0 {
			w.noteSeen()
		}
		return nil
	}
}

// answerBars replaces the body of an engine's log, which has shown that the caller may read it, for [protocol.QueryBars].
func (l *Local) answerBars(r *http.Response, container string) {
	r.Body.Close()
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(wire.Raw(l.findBars(r.Request.Context(), container)))), -1
	r.Header.Del("Content-Length")
	r.Header.Set("Content-Type", "application/json")
}
