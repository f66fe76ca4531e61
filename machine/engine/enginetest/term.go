package enginetest

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

// defaultGrace is how long a stop waits if neither the request nor the container says it.
const defaultGrace = 10 * time.Second

// Term is the SIGTERM of a stop.
type Term struct {
	ID, Name string
	// Asked is when the request has arrived. A slow engine sends the signal later.
	Asked time.Time
	// Grace is the time until SIGKILL, and negative for never. Given says that the request has named it.
	Grace time.Duration
	Given bool
}

// HandleTerm gives all programs a handler for SIGTERM. A stop then calls handle, with the engine's lock held, and
// waits until the program ends by [Twin.Exit] or its grace is over. A restart of the engine forgets the grace.
// Without a handler, a stop kills at once.
func (t *Twin) HandleTerm(handle func(Term)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handleTerm = handle
}

// ending is the body of a reply that is held back until a container has ended.
type ending struct {
	ended <-chan int
	life  <-chan struct{}
}

// await returns false if the client is gone or the engine was restarted before the end.
func (e ending) await(ctx context.Context) bool {
	select {
	case <-e.ended:
		return true
	case <-e.life:
	case <-ctx.Done():
	}
	return false
}

// terminate is stopBox for a running program with a handler.
func (t *Twin) terminate(c call, b *box) reply {
	term := Term{ID: b.id, Name: b.name, Asked: c.arrived, Grace: defaultGrace}
	if seconds, err := strconv.Atoi(c.FormValue("t")); err == nil {
		term.Grace, term.Given = time.Duration(seconds)*time.Second, true
	} else if own := b.config.StopTimeout; own != nil {
		term.Grace = time.Duration(*own) * time.Second
	}
	ended, life, pid := make(chan int, 1), t.life, b.pid
	b.untilExit = append(b.untilExit, ended)
	t.tellWith(b, "kill", map[string]string{"signal": "15"})
	t.handleTerm(term)
	if term.Grace >= 0 {
		time.AfterFunc(term.Grace, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			if t.life == life && b.pid == pid {
				t.tellWith(b, "kill", map[string]string{"signal": "9"})
				t.end(b, killed)
			}
		})
	}
	return reply{http.StatusNoContent, ending{ended, life}}
}
