package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Resolve finds a container by its name, its ID or the prefix of one. Only the newest state of the
// ledger may say that there is none, or that it is not made yet.
func (a *Fleet) Resolve(ctx context.Context, ref string) (ledger.Target, *ledger.Refusal) {
	type key struct{ ref string }
	t, err := Once(ctx, key{ref}, func() (ledger.Target, error) {
		if t, refusal := a.resolve(ctx, ref); refusal != nil {
			return t, refusal
		} else {
			return t, nil
		}
	})
	return t, ledger.RefusalIn(err)
}

// freshTimeout is how long a request waits for the newest ledger if an older one will probably do.
const freshTimeout = time.Second

// ReadSoon makes this replica show the newest state, unless that takes long or there is no leader.
func (a *Fleet) ReadSoon(ctx context.Context) (isCurrent bool) {
	ctx, cancel := context.WithTimeout(ctx, freshTimeout)
	defer cancel()
	return a.Cfg.Log.Read(ctx) == nil
}

func (a *Fleet) resolve(ctx context.Context, ref string) (t ledger.Target, refusal *ledger.Refusal) {
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.GangNamed(ref) != nil }) { // a name such as e2e may begin an ID
		return t, ledger.NoSuchContainer(ref)
	}
	look := func(l *ledger.Ledger) {
		var r ledger.Record
		r, refusal = l.Find(ref, ledger.Present)
		t = r.Target
	}
	a.Cfg.Log.View(look)
	if p := t.Placement; p != nil && (p.QueueEntry != nil || p.Job != nil || p.IsMigrating() || p.Rests() && len(p.Last.GPUs) > 0) {
		// It may be another container by now, also on another host.
		a.ReadSoon(ctx)
		a.Cfg.Log.View(look)
	}
	if refusal == nil && t.Container != "" || refusal != nil && refusal.Code != ledger.Unknown {
		return t, refusal
	}
	if a.Cfg.Log.Read(ctx) == nil {
		a.Cfg.Log.View(look)
	}
	if t.Placement.HasQueueEntry() && t.Placement.Presence() == ledger.PresenceReserved {
		a.awaitCreate(ctx, t.Placement)
		a.Cfg.Log.View(look)
	}
	if refusal == nil {
		return t, nil
	}
	return a.searchHosts(ctx, ref, refusal)
}

// searchHosts asks all hosts for a container that the ledger does not know yet, or cannot know
// without a quorum. If no host has it, it returns the ledger's refusal.
func (a *Fleet) searchHosts(ctx context.Context, ref string, refusal *ledger.Refusal) (ledger.Target, *ledger.Refusal) {
	if !wire.Reference.MatchString(ref) {
		return ledger.Target{}, refusal
	}
	for _, one := range a.Hosts.Each(ctx, "/containers/"+ref+"/json", nil) {
		var found struct {
			ID, Name string
			Config   struct{ Labels map[string]string }
		}
		if one.Err == nil && json.Unmarshal(one.Body, &found) == nil && found.ID != "" {
			t := ledger.Target{Node: one.ID, Container: found.ID, Name: strings.TrimPrefix(found.Name, "/")}
			if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsMistaken(ref, t) }) {
				continue
			}
			if a.Record(t).Past.Name == ref {
				continue // its host has not renamed it yet
			}
			a.Cfg.Log.View(func(l *ledger.Ledger) {
				if known, refusal := l.Resolve(found.ID); refusal == nil && known.Node == one.ID {
					t = known // ref may be the name of a link, which only the host knows
				} else if p := l.Placement(found.Config.Labels[engine.LabelPlacement]); p != nil && p.Node == one.ID && p.Container == "" {
					t.Placement = p
				}
			})
			return t, nil
		}
	}
	return ledger.Target{}, refusal
}

// changesState matches the routes that work without a leader, although the other hosts may have given the container up. A
// host cannot tell whether it is cut off, or most voters are down.
var changesState = regexp.MustCompile(`/(start|restart|stop|kill|pause|unpause|update)$`)

// Reach makes sure that the host of a container can serve a request. It waits for a container that is being carried from the
// queue, and refuses to change a container that a move has frozen.
func (a *Fleet) Reach(w http.ResponseWriter, c *Call, t ledger.Target) (ledger.Target, error) {
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return t.Placement != nil && !l.IsDisplaced(t.Container) }) {
		c.Header.Set(local.HeaderInService, "1")
	}
	t, err := a.followMove(c, t)
	switch {
	case err != nil:
	case a.Gone(t.Node) || a.IsMachineSilent(t.Node) || a.Silent(c.Context(), t.Node, PingLateness):
		err = a.refuseSilent(c.Context(), t)
	case t.Container == "":
		err = a.RefuseUnmade(t)
	case changesState.MatchString(c.Row.Path) && a.Cfg.Raft.Status().Leader == "":
		wire.Warn(w.Header(), fmt.Sprintf(`host %s reaches no leader, so it does not know whether container %s was stopped, removed or replaced meanwhile: check "ddocker ps -a" when the leader is back`, a.Hosts.Name(a.Cfg.Self), t.Name))
	}
	return t, err
}

// followMove returns the container that serves a call while it moves. The error is a refusal.
func (a *Fleet) followMove(c *Call, t ledger.Target) (ledger.Target, error) {
	if t.Placement.IsFrozen() {
		return a.reachFrozen(c, t)
	}
	if t.Placement.Dispatched() && t.Placement.Presence() == ledger.PresenceMoving {
		t = a.awaitArrival(c, t)
	}
	return t, nil
}

// RefuseUnmade returns the refusal of a request about a container whose create is under way.
func (a *Fleet) RefuseUnmade(t ledger.Target) error {
	return &wire.StatusError{Status: http.StatusConflict, Message: fmt.Sprintf(
		"container %s is still being created on host %s: try again in a moment", t.Name, a.Hosts.Name(t.Node))}
}

// readPatience is how long a request that only reads waits for a container that is being carried. The new host may have
// to fetch its image first.
const readPatience = 2 * time.Second

// awaitArrival returns a container that is being carried when it has arrived, or has gone back. If that takes long, a
// request that only reads gets the container on the former host.
func (a *Fleet) awaitArrival(c *Call, t ledger.Target) ledger.Target {
	began, reads := time.Now(), c.Method == wire.Get || c.Method == wire.Head
	a.watch(c.Context(), t.Placement.ID, func(p *ledger.Placement) (done bool, err error) { // its error is a client that has gone
		if p != nil {
			t = ledger.TargetOf(p)
		}
		if p.Presence() != ledger.PresenceMoving {
			return true, nil
		}
		if was := p.Was[len(p.Was)-1]; reads && time.Since(began) >= readPatience && a.Hosts.Answers(was.Node) {
			t.Node, t.Container = was.Node, was.ID
			return true, nil
		}
		return !a.Cfg.Alive(p.Node) && p.Node != a.Cfg.Self, nil
	})
	return t
}

// FindNode returns the node whose name or ID is in the path.
func (a *Fleet) FindNode(c *Call) (*ledger.Node, error) {
	n := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(c.Ref) })
	if n == nil {
		return nil, wire.Refusef(http.StatusNotFound, "No such node: %s: see \"ddocker nodes\"", c.Ref)
	}
	return n, nil
}

// DrainReason returns the reason that a request gives for a drain, or nil if the drain keeps its reason.
func (c *Call) DrainReason() *string {
	query := c.URL.Query()
	if !query.Has(protocol.QueryReason) {
		return nil
	}
	return new(strings.TrimSpace(query.Get(protocol.QueryReason)))
}
