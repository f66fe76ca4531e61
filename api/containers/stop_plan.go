package containers

import (
	"context"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// planStop is the plan of a stop or a kill. It is empty if the container neither runs nor is going to.
func (a *Containers) planStop(c *fleet.Call) (plan protocol.Plan, err error) {
	r := c.Container
	if r.Is(ledger.Lost) || !local.AsksToEnd(c.Request) {
		return plan, nil
	}

	ending := []ledger.Record{r}
	if r.Placement.Gang() != nil {
		ending = nil
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			for _, p := range l.Members(r.Placement.Job.Name) {
				ending = append(ending, l.Record(ledger.TargetOf(p)))
			}
		})
	}
	for _, r := range ending {
		plan.Add(a.describeStop(c.Context(), r)...)
	}
	return plan, nil
}

// prepareNotice returns the function that tells an owner of another user's stop, if that has succeeded. It comes after the stop,
// because a stop needs no leader.
func (a *Containers) prepareNotice(c *fleet.Call) (tell func()) {
	var impacts []ledger.Impact
	if owner := c.Container.Owner(); owner != "" && owner != c.Caller.Name {
		plan, _ := a.planStop(c) // it never fails
		impacts = plans.Impacts(c.Caller.Name, plan.Effects...)
	}

	return func() {
		if len(impacts) == 0 || c.Audit.Status() != http.StatusNoContent {
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), leaveTimeout)
		defer cancel()
		if _, err := a.Decide(ctx, ledger.Command{Notify: &ledger.Notify{}, Impacts: impacts}); err != nil {
			a.Log.Warn("could not tell an owner of a stop", "container", c.Container.Name, "err", err)
		}
	}
}

func (a *Containers) describeStop(ctx context.Context, r ledger.Record) []protocol.Effect {
	p := r.Placement
	change, isLive, isRemoved := protocol.ChangeStopped, true, p != nil && p.AutoRemove
	isStarting := p.Dispatched() && !p.IsMigrating()
	switch {
	case p.Waits():
		change = protocol.ChangeDequeued
	case isStarting, p.IsPausedByMove(), p.IsFailingOver():
	case p.IsDormant(), p.Presence() == ledger.PresenceReserved:
		isLive = false
	default:
		var in struct {
			State      struct{ Running bool } // also while it is paused or restarting
			HostConfig struct{ AutoRemove bool }
		}
		if err := a.Inspect(ctx, r.Node, r.Container, &in); err == nil {
			isLive, isRemoved = in.State.Running, in.HostConfig.AutoRemove
		} else {
			isLive = p != nil && mayRun(p) && wire.StatusFor(err) != http.StatusNotFound
		}
	}
	if !isLive {
		return nil
	}

	container := a.DescribeRun(ctx, r)
	effects := []protocol.Effect{container.As(change, "")}
	if isRemoved {
		effects = append(effects, container.As(protocol.ChangeRemoved, "with files, logs and anonymous volumes, because it has --rm"))
	}
	return effects
}

// dequeueAsApproved takes a waiting container out of the queue, unless its turn comes first. Any other stop would follow it
// into that run.
func (a *Containers) dequeueAsApproved(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	_, err := a.Decide(c.Context(), ledger.Command{Stop: &ledger.Stop{Placement: t.Placement.ID, Run: t.Placement.Run}})
	if ledger.RefusalIn(err) != nil {
		return fleet.RefuseChanged(t.Name)
	}
	if err != nil {
		return err
	}

	a.autoRemove(context.WithoutCancel(c.Context()), t)
	w.WriteHeader(http.StatusNoContent)
	return nil
}
