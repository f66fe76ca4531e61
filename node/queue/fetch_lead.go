package queue

import (
	"context"
	"maps"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/disk"
	"ddocker/node/host"
)

const (
	// planBusyEvery is how often the leader considers busy hosts for copies.
	planBusyEvery = 2 * time.Second
	// A host is not asked for the same input again for firstPause. The pause doubles with each try, up to longestPause.
	firstPause   = 5 * time.Second
	longestPause = 2 * time.Minute
	// requestLife is how long a request is remembered after its end.
	requestLife = 10 * time.Minute
)

// requests are the fetches that this node has asked for as the leader. A new leader asks again, and joins the running copies.
type requests struct {
	mu  sync.Mutex
	all map[Fetch]request
}

type request struct {
	ended time.Time // zero while it runs
	pause time.Duration
}

// states counts every request that has ended as failed. Plans ask only about inputs that the host still lacks.
func (r *requests) states() map[Fetch]FetchState {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.all, func(_ Fetch, one request) bool { return !one.ended.IsZero() && time.Since(one.ended) > requestLife })
	states := map[Fetch]FetchState{}
	for f, one := range r.all {
		switch {
		case one.ended.IsZero() && one.pause == firstPause:
			states[f] = FetchRunning
		case one.ended.IsZero():
			states[f] = FetchRetrying
		case time.Since(one.ended) < one.pause:
			states[f] = FetchPaused
		default:
			states[f] = FetchFailed
		}
	}
	return states
}

// begin records a request, unless it is running or paused.
func (r *requests) begin(f Fetch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, isKnown := r.all[f]
	if isKnown && (last.ended.IsZero() || time.Since(last.ended) < last.pause) {
		return false
	}
	if r.all == nil {
		r.all = map[Fetch]request{}
	}
	r.all[f] = request{pause: min(max(2*last.pause, firstPause), longestPause)}
	return true
}

func (r *requests) end(f Fetch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all[f] = request{ended: time.Now(), pause: r.all[f].pause}
}

// listFetches returns the copies that the queue needs.
func (n *Leader) listFetches(l *ledger.Ledger, facts Facts) []Fetch {
	switch {
	case !l.QueueHasInputs():
		return nil
	case time.Since(n.plannedBusy) < planBusyEvery:
		return PlanFetches(l, time.Now(), facts)
	}
	n.plannedBusy = time.Now()
	var seen Activities
	if latest := n.seen.Load(); latest != nil {
		seen = *latest
	}
	return PlanAllFetches(l, time.Now(), facts, seen)
}

// requestFetch asks a host for a copy in the background. The copy goes on if the queue empties, because the next job is likely to need it.
func (n *Leader) requestFetch(f Fetch) {
	if !n.requests.begin(f) {
		return
	}
	ctx, cancel := context.WithCancel(n.Life)
	n.Go(func() {
		defer cancel()
		for n.Cfg.Peers.Alive(f.Node) && clock.Sleep(ctx, host.LookEvery) {
		}
	})
	n.Go(func() {
		defer n.requests.end(f)
		defer cancel()
		if err := n.bring(ctx, f); err != nil && ctx.Err() == nil {
			n.Log.Warn("a host could not fetch the data of a queued container", "node", f.Node, "id", f.ID, "err", err)
		}
	})
}

func (n *Leader) bring(ctx context.Context, f Fetch) error {
	if !f.IsImage {
		return n.Cfg.BringDataset(ctx, f.Node, f.ID, disk.ForImage)
	}
	// With a name, the host discards its copy if the image is removed meanwhile.
	name := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.OldestName(f.ID).Name })
	if err := n.Cfg.Peers.Bring(ctx, f.Node, f.ID, name, disk.ForImage); err != nil {
		return err
	}
	return n.Cfg.Log.Read(ctx)
}
