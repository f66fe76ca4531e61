package fleet

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
)

// Gone reports whether gossip takes the node for dead.
func (a *Fleet) Gone(node string) bool { return node != a.Cfg.Self && !a.Cfg.Alive(node) }

// Reachable reports whether the last attempt to connect to the node succeeded. Gossip needs seconds
// to notice that a node is cut off.
func (a *Fleet) Reachable(id string) bool {
	a.Hosts.Mu.Lock()
	defer a.Hosts.Mu.Unlock()
	return !a.Hosts.cut[id]
}

// Unschedulable reports whether the ledger says that the node cannot accept anything at the moment.
func (a *Fleet) Unschedulable(node string) (closed bool) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		n := l.Node(node)
		closed = n != nil && n.Observed.Unschedulable != ""
	})
	return closed
}

// Silent reports whether a node does not answer. It asks only nodes that did not answer before, or
// that are unschedulable, and waits that long at most. It waits only as long as a list does if the node is
// unschedulable, or if not even its agent answers.
func (a *Fleet) Silent(ctx context.Context, node string, wait time.Duration) bool {
	closed := a.Unschedulable(node)
	if a.Hosts.Answers(node) && !closed {
		return false
	}
	if len(a.Hosts.All()) == 1 {
		wait = PingLateness // no other node can do it instead
	}
	if closed || wait > Patience && a.Hosts.CheckAlive(ctx, node) != nil {
		wait = Patience
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	_, err := a.Hosts.Do(ctx, http.MethodGet, node, "/_ping", nil)
	if err == nil {
		a.Hosts.restore(node)
	}
	return err != nil
}

// Hangs reports whether the agent of a node answers and its engine does not, before the cluster has noticed
// that. A request that must not be sent twice would wait there until the engine is back. Another node that has
// answered within a second is not asked.
func (a *Fleet) Hangs(ctx context.Context, node string) bool {
	a.Hosts.Mu.Lock()
	lately := node != a.Cfg.Self && time.Since(a.Hosts.Heard[node]) < time.Second
	a.Hosts.Mu.Unlock()
	if lately || !a.Hosts.Answers(node) || ledger.See(a.Cfg.Log, (*ledger.Ledger).NodeCount) == 1 {
		return false
	}
	if a.Hosts.CheckAlive(ctx, node) != nil {
		a.Hosts.Unreached(node)
		return false
	}
	return !a.pings(ctx, node)
}

// whileActive returns a context that ends early if a request takes a while and the node's engine then answers no
// ping. The caller calls done at the end of the request.
func (a *Fleet) whileActive(ctx context.Context, node string) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	look := time.AfterFunc(Patience, func() {
		soon, end := context.WithTimeout(ctx, PingLateness)
		defer end()
		if _, err := a.Hosts.Do(soon, http.MethodGet, node, "/_ping", nil); err != nil && ctx.Err() == nil {
			a.Hosts.NoteSilent(node)
			cancel()
		}
	})
	return ctx, func() {
		look.Stop()
		cancel()
	}
}

// KeepActive returns an error if the node's engine is known not to answer.
func (a *Fleet) KeepActive(ctx context.Context, node string) error {
	switch {
	case a.Gone(node):
		return fmt.Errorf("host %s does not answer: see \"ddocker nodes\"", a.Hosts.Name(node))
	case a.Silent(ctx, node, PingLateness) && ctx.Err() == nil:
		return a.NoEngine(node)
	}
	return nil
}

// NoEngine returns the error for a node whose engine does not answer.
func (a *Fleet) NoEngine(node string) error {
	return fmt.Errorf("the Docker Engine of host %s does not answer: see \"ddocker nodes\"", a.Hosts.Name(node))
}

// CheckHolder refuses a request whose container's host or engine does not answer now. Unlike [Fleet.Reach] it always asks, because
// it precedes an entry in the log that a later refusal would leave behind.
func (a *Fleet) CheckHolder(ctx context.Context, t ledger.Target) error {
	if a.Gone(t.Node) || a.IsMachineSilent(t.Node) || a.Silent(ctx, t.Node, PingLateness) {
		return a.refuseSilent(ctx, t)
	}

	soon, cancel := context.WithTimeout(ctx, PingLateness)
	defer cancel()
	if _, err := a.Hosts.Do(soon, http.MethodGet, t.Node, "/_ping", nil); err != nil {
		return a.refuseSilent(ctx, t)
	}
	return nil
}

// refuseSilent returns the refusal of a request for a container whose host or engine does not answer.
func (a *Fleet) refuseSilent(ctx context.Context, t ledger.Target) error {
	host := a.Hosts.Name(t.Node)
	if a.Gone(t.Node) || a.IsMachineSilent(t.Node) || a.Hosts.CheckAlive(ctx, t.Node) != nil {
		return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf(
			"container %s is on host %s, which does not answer: see \"ddocker nodes\"%s%s", t.Name, host, a.AdviseCopy(t.Name), a.AdviseGiveUp(t))}
	}
	return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf(
		"container %s is on host %s, whose Docker Engine does not answer: see \"ddocker nodes\"%s%s", t.Name, host, a.AdviseCopy(t.Name), a.AdviseGiveUp(t))}
}

// CopyHosts returns which hosts serve and accept copies now. It does not know how long a host has been silent, so callers rely
// only on copies that are [copyplan.Plan.Safe].
func (a *Fleet) CopyHosts(l *ledger.Ledger) copyplan.Hosts {
	return copyplan.Hosts{Ledger: l, Alive: func(node string) bool { return node == a.Cfg.Self || a.Cfg.Alive(node) }}
}
