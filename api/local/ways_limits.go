package local

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// A way may take a thread of the agent: a connection while it is being made, all others while they last. The
// agent would end if it could make no more threads.
const (
	maxWays        = 1024
	maxWaysOfOwner = 128
	// wayPatience is how long a way waits for another one to end, and wayEvery how often it looks.
	wayPatience = 5 * time.Second
	wayEvery    = 20 * time.Millisecond
)

// wayCount counts these ways by the owners of their containers.
type wayCount struct {
	mu  sync.Mutex // guards the fields below
	all int
	by  map[string]int
}

// add changes the count, unless that would exceed a limit.
func (c *wayCount) add(owner string, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all+n > maxWays || c.by[owner]+n > maxWaysOfOwner {
		return false
	}
	if c.by == nil {
		c.by = map[string]int{}
	}
	c.all, c.by[owner] = c.all+n, c.by[owner]+n
	return true
}

// ptrace matches settings that may give users' containers the capability SYS_PTRACE.
var ptrace = regexp.MustCompile(`(?i)SYS_PTRACE|cap-add\W+ALL`)

// admitWay counts a way into a container until the caller calls done.
func (l *Local) admitWay(ctx context.Context, container string, unixSocket bool) (done func(), err error) {
	owner, traces := "", false
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		if t, _ := lg.Resolve(container); t.Placement != nil {
			owner = t.Owner()
		}
		s := lg.Settings()
		traces = unixSocket && slices.ContainsFunc(slices.Concat(s.Allow, s.Options), ptrace.MatchString)
	})
	if traces { // a unix socket gives a handle of the process at its other end
		return nil, errors.New("unix sockets and ssh agents are not forwarded, because the cluster's settings give containers SYS_PTRACE, which would let them access the ddocker agent")
	}
	ctx, cancel := context.WithTimeout(ctx, wayPatience)
	defer cancel()
	for !l.ways.add(owner, 1) {
		if !clock.Sleep(ctx, wayEvery) {
			return nil, errors.New("too many forwards and sftp sessions are open on that host: close some, and try again")
		}
	}
	return func() { l.ways.add(owner, -1) }, nil
}
