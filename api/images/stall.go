package images

import (
	"context"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/internal/clock"
)

// A busy engine stalls, and one late answer takes its host out of lists or closes it to new containers. Work
// on images waits for such a host. The host counts as dead only when gossip says so, or after StallLimit.

const (
	// StallLimit is how long an engine may give no answer.
	StallLimit = 30 * time.Second
	// PublishTimeout bounds all the steps that record a finished image in the cluster. Each question to the
	// engine or the leader has a limit of its own, so only a slow engine that keeps answering gets this much.
	PublishTimeout = 5 * time.Minute
	// askAgain is the pause before the next attempt.
	askAgain = time.Second
)

// stalls has the time since when each host has been late or unschedulable.
type stalls struct {
	mu    sync.Mutex
	since map[string]time.Time // by node
}

// WatchStalls records the hosts that are late or unschedulable, until ctx ends. So a request does not begin a new wait
// for an engine that has been dead for long.
func (a *Images) WatchStalls(ctx context.Context) {
	var last map[string]time.Time
	for clock.Tick(ctx, local.Heartbeat) {
		since := map[string]time.Time{}
		for _, h := range a.Hosts.All() {
			if a.isWell(h.ID) {
				continue
			}
			if since[h.ID] = last[h.ID]; since[h.ID].IsZero() {
				since[h.ID] = time.Now()
			}
		}
		a.stalls.mu.Lock()
		a.stalls.since, last = since, since
		a.stalls.mu.Unlock()
	}
}

// isWell reports whether the node is neither late nor unschedulable.
func (a *Images) isWell(node string) bool { return a.Hosts.Answers(node) && !a.Unschedulable(node) }

// patienceLeft returns how much longer a wait that began at this time may last for the node.
func (a *Images) patienceLeft(node string, began time.Time) time.Duration {
	if a.Gone(node) {
		return 0
	}
	a.stalls.mu.Lock()
	defer a.stalls.mu.Unlock()
	if since, ok := a.stalls.since[node]; ok && since.Before(began) {
		began = since
	}
	return StallLimit - time.Since(began)
}

// awaitEngine returns when the engine of one of the nodes is expected to answer. It returns an error if all of
// them are dead.
func (a *Images) awaitEngine(ctx context.Context, nodes ...string) (err error) {
	for began := time.Now(); ; {
		for _, node := range nodes {
			if err = a.KeepActive(ctx, node); err == nil {
				return nil
			}
		}
		hopeful := slices.ContainsFunc(nodes, func(node string) bool { return a.patienceLeft(node, began) > 0 })
		if !hopeful || !clock.Sleep(ctx, askAgain) {
			return err
		}
	}
}

// AwaitSource waits while all hosts with the image have stalled. Until one of them is open again, a container
// can neither go there nor get the image from there.
func (a *Images) AwaitSource(ctx context.Context, id string) {
	on, began := a.Holders(id), time.Now()
	hopeful := func(node string) bool { return a.patienceLeft(node, began) > 0 }
	if slices.ContainsFunc(on, a.isWell) || !slices.ContainsFunc(on, hopeful) || a.awaitEngine(ctx, on...) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fleet.PingLateness) // a host may be unschedulable for another reason
	defer cancel()
	for !slices.ContainsFunc(on, a.isWell) && clock.Sleep(ctx, askAgain/4) {
	}
}

// SettleOn makes one node report its images, and waits for that if its engine stalls. It reports whether the
// node did so.
func (a *Images) SettleOn(ctx context.Context, node string) bool {
	for began := time.Now(); a.awaitEngine(ctx, node) == nil; {
		if _, settled := a.Settle(ctx, []string{node}, 0)[node]; settled {
			return true
		}
		if a.isWell(node) || a.patienceLeft(node, began) <= 0 || !clock.Sleep(ctx, askAgain) {
			break
		}
	}
	return false
}

// publishing returns the context in which a finished image is recorded. It outlasts the client.
func publishing(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), PublishTimeout)
}
