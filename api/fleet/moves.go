package fleet

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A move stops a container, and starts another one in its place. To clients that is a pause of one container.

// IsCopiedAhead reports whether a migration copies a container that runs on until its host's evacuation is due.
func IsCopiedAhead(p *ledger.Placement, e *ledger.Evacuation, now time.Time) bool {
	return p.Migration.Early && !p.IsFrozen() && !e.IsDue(now)
}

// ListCopiesOn returns the containers and volumes, also the lost ones, of which the node has a copy.
func ListCopiesOn(l *ledger.Ledger, node string) (list []ledger.Subject) {
	for _, p := range l.KeptOn(node) {
		list = append(list, p)
	}
	for _, o := range l.VolumesKeptOn(node) {
		list = append(list, o)
	}
	return slices.DeleteFunc(list, func(s ledger.Subject) bool { return l.CopyOn(s, node) == nil })
}

// AwaitResumed returns a container when no move has it frozen or paused, or when ctx ends.
func (a *Fleet) AwaitResumed(ctx context.Context, t ledger.Target) ledger.Target {
	over := func(p *ledger.Placement) bool { return !p.IsFrozen() && !p.IsPausedByMove() }
	if over(t.Placement) {
		return t
	}
	if p, _ := a.AwaitPlacement(ctx, t.Placement.ID, over); p != nil { // after an error it is as it was last seen
		return ledger.TargetOf(p)
	}
	return t
}

// failoverPatience is how long a call waits while a standby creates its container. No user has asked for that, or could know of it.
const failoverPatience = 10 * time.Second

// reachFrozen returns the container that serves a call while a move has it frozen. Only calls that read get one.
func (a *Fleet) reachFrozen(c *Call, t ledger.Target) (ledger.Target, error) {
	if t.Placement.IsFailingOver() && a.Hosts.Answers(t.Node) {
		ctx, cancel := context.WithTimeout(c.Context(), failoverPatience)
		defer cancel()
		if p, _ := a.AwaitPlacement(ctx, t.Placement.ID, func(p *ledger.Placement) bool { return !p.IsFailingOver() }); p != nil && !p.IsFrozen() {
			return a.followMove(c, ledger.TargetOf(p))
		}
	}
	switch p, reads := t.Placement, c.Method == wire.Get || c.Method == wire.Head || c.Row.Path == PathWait; {
	case reads && p.IsMade():
	case reads && !p.IsRestoring():
		t.Node, t.Container = p.Source(), p.Migration.Other.Container
	default:
		return t, a.refuseMoving(p)
	}
	return t, nil
}

func (a *Fleet) refuseMoving(p *ledger.Placement) error {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.RefuseMigrating(p) })
}

// ReachSettled is [Fleet.Reach] for a change that a move would lose or stumble over at any of its stages. A
// failover would lose it, too, if this host is cut off.
func (a *Fleet) ReachSettled(w http.ResponseWriter, c *Call, t ledger.Target) (ledger.Target, error) {
	t, err := a.Reach(w, c, t)
	if err != nil {
		return t, err
	}
	if t.Placement.IsMigrating() {
		return t, a.refuseMoving(t.Placement)
	}
	if t.Placement.FailsOver() {
		if err := a.Cfg.Log.Read(c.Context()); err != nil {
			return t, fmt.Errorf("container %s was not changed, because its standby host may start it again as it was, so repeat this later or on another host: %w", t.Name, err)
		}
	}
	return t, nil
}
