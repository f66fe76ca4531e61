package queue

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// The leader's part of a preemption: it asks the hosts who is idle, and proposes what package queue decides.

const (
	// preemptEvery is how often the leader does so while somebody waits. Each host that it asks adds askPause.
	preemptEvery = 2 * time.Second
	askPause     = 20 * time.Millisecond
	// askTimeout limits one question, and maxAsking how many are open at a time.
	askTimeout = 3 * time.Second
	maxAsking  = 32
	// examineTimeout limits the look at a waiter's files. The answers of a round are not used for longer, either.
	examineTimeout = 5 * time.Second
	// maxPreemptions is how many commands are proposed with the answers of one round.
	maxPreemptions = 64
)

// LeadPreemptions does the leader's part in the background, if there is anything to do.
func (n *Leader) LeadPreemptions() {
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.HasQueue() && l.UsesPreemption() || len(l.Leaving())+len(l.Earmarked()) > 0
	}) {
		n.InBackground("lead preemptions", n.planPreemptions)
	}
}

func (n *Leader) planPreemptions() error {
	facts, seen := n.facts(), n.askActivities()
	n.seen.Store(&seen)
	defer clock.Sleep(n.Life, preemptEvery+time.Duration(len(seen))*askPause)
	for asked, count := time.Now(), 0; count < maxPreemptions && time.Since(asked) < examineTimeout; count++ {
		var next ledger.Command
		var due bool
		if n.Cfg.Log.View(func(l *ledger.Ledger) { next, due = PlanPreemption(l, time.Now(), facts, seen) }); !due {
			break
		}
		if quit := n.examineWaiter(next.Preempt); quit != nil {
			next = ledger.Command{Rest: quit}
		}
		if _, err := n.Record(next); err != nil {
			n.Log.Debug("containers to preempt have changed meanwhile", "err", err)
			break
		}
		n.Cfg.Crash.At(crash.PreemptNoticed)
	}
	return nil
}

// examineWaiter returns how an entry leaves the queue if c, which may be nil, begins to free capacity for it and it could
// not start. Otherwise it returns nil.
func (n *Leader) examineWaiter(c *ledger.Preempt) *ledger.Rest {
	if c == nil || len(c.Nodes) == 0 {
		return nil
	}
	w := n.Placement(c.For)
	if !w.Waits() || w.IsEarmarked() {
		return nil
	}
	ctx, cancel := context.WithTimeout(n.Life, examineTimeout)
	defer cancel()
	if why := n.Cfg.WhyUnstartable(ctx, w); why != "" {
		n.Log.Warn("nothing is preempted for a container that cannot start", "container", w.Name, "why", why)
		return &ledger.Rest{Placement: w.ID, Quit: true, Why: why}
	}
	return nil
}

// PlanPreemption is [queue.PlanPreemption] with what this node knows of the others. It proposes nothing.
func (n *Leader) PlanPreemption(l *ledger.Ledger, now time.Time, seen map[string]map[string]protocol.Activity) (ledger.Command, bool) {
	return PlanPreemption(l, now, n.facts(), seen)
}

// facts returns what this node knows of the others apart from the ledger.
func (n *Leader) facts() Facts {
	return Facts{Alive: n.Cfg.Peers.Alive, CanMove: n.Images.CanMove, Fetches: n.requests.states()}
}

// askActivities asks the hosts that hold anything about their containers, if any may have to be preempted.
func (n *Leader) askActivities() Activities {
	var nodes []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if NeedsActivities(l, time.Now()) {
			for _, h := range l.Hosts() {
				if h.Held.Containers > 0 && n.Cfg.Peers.Alive(h.ID) {
					nodes = append(nodes, h.ID)
				}
			}
		}
	})
	seen := Activities{}
	var mu sync.Mutex // guards seen
	var asking errgroup.Group
	asking.SetLimit(maxAsking)
	for _, node := range nodes {
		asking.Go(func() error {
			ctx, cancel := context.WithTimeout(n.Life, askTimeout)
			defer cancel()
			running, err := n.Cfg.Activities(ctx, node)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				seen[node] = running
			}
			return err
		})
	}
	if err := asking.Wait(); err != nil {
		n.Log.Debug("a host does not say which of its containers are idle", "err", err)
	}
	return seen
}
