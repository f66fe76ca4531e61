package containers

import (
	"context"
	"fmt"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// stopMoving records the stop of a container that is moving, so that the move does not start it again. Unless it is done
// with the request, the container is stopped like any other.
func (a *Containers) stopMoving(w http.ResponseWriter, c *fleet.Call, t ledger.Target) (done bool, err error) {
	ctx, p := c.Context(), t.Placement
	briefly, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err = a.RecordStop(briefly, p, nil)
	now := a.Refresh(t).Placement
	switch {
	case err != nil && (now.IsFrozen() || p.HasQueueEntry()):
		if ledger.RefusalIn(err) == nil {
			err = fmt.Errorf(`container %s is moving, and the cluster's leader has not confirmed its stop: see "ddocker nodes", and repeat this later: %w`, p.Name, err)
		}
		return true, err
	case !now.IsFrozen() && !p.Waits():
		return false, nil // without a leader the move does not go on either
	case c.Row.Path == fleet.PathKill && now.IsFrozen() && now.Migration.Stage == ledger.MigrationStopping:
		a.askRun(c, a.Refresh(t)) // cuts its grace short; it may have ended
	}
	now, err = a.AwaitPlacement(ctx, p.ID, func(p *ledger.Placement) bool { return !p.IsFrozen() || a.IsStalled(p) })
	if err != nil {
		return true, err
	}
	if now.IsFrozen() {
		wire.Warn(w.Header(), fmt.Sprintf("host %s does not answer, so the move of %s cannot end yet: it will not start the container again", a.Hosts.Name(now.Target()), p.Name))
	}
	w.WriteHeader(http.StatusNoContent)
	return true, nil
}

// pause pauses a container, unless a move is about to stop it.
func (a *Containers) pause(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.ReachSettled(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	a.Send(w, c, t.Node, t.Container)
	return nil
}

// IsStalled reports whether a placement's move can neither go on nor give up until a host is back. P may be nil.
func (a *Containers) IsStalled(p *ledger.Placement) bool {
	if !p.IsMigrating() || !a.Gone(p.Target()) {
		return false
	}
	return a.Gone(p.Source()) || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsCommitted(p) })
}
