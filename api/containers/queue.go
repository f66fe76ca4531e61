package containers

import (
	"context"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// awaitPlace answers when a container that does not run has a place, and can be started at once.
func (a *Containers) awaitPlace(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.Reach(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	_, err = a.TakeTerms(c, t.Placement)
	if err == nil {
		_, err = a.Claim(c.Context(), t, true, ledger.StartDue)
	}
	if now := a.Refresh(t); err != nil && fleet.IsLate(now.Placement) {
		// This client sends no start after an error. If that cannot be recorded, the next start is refused once.
		_, _, _ = a.TakeStart(c.Context(), now)
	}
	if err != nil {
		return a.CallVolumes(c).InError(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// lookupToRetry returns the container of a call. It refuses a member that was stopped on a host that does not answer. Such a member counts as stopped and
// yet keeps its place, so an advice to stop or restart it would not help.
func (a *Containers) lookupToRetry(w http.ResponseWriter, c *fleet.Call) (ledger.Target, error) {
	t := c.Container.Target
	if p := t.Placement; p != nil && p.Job != nil && p.Stopped && !p.Rests() {
		return a.Reach(w, c, t)
	}
	return t, nil
}

// joinQueue puts a container that does not run in the queue, and answers at once.
func (a *Containers) joinQueue(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.lookupToRetry(w, c)
	if err != nil {
		return err
	}
	err = a.Cfg.Log.Read(c.Context()) // this replica may have missed that it has left the queue
	switch p := a.Refresh(t).Placement; {
	case err != nil, p.HasQueueEntry() && (p.Gang() == nil || p.Gang().Outcome == nil):
	case p.Rests():
		_, err = a.JoinQueue(c.Context(), p, ledger.StartArrived)
	default:
		err = &ledger.Refusal{Code: ledger.Conflict, Message: "container " + t.Name + ` already has its resources and does not need to be queued: run it again with "ddocker restart ` + t.Name + `"`}
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// giveCode gives a member that does not run another directory for its next starts.
func (a *Containers) giveCode(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.lookupToRetry(w, c)
	if err != nil {
		return err
	}
	image := c.URL.Query().Get("image")
	if t.Placement == nil || image == "" {
		return wire.Invalid("new code needs a member of a job, and the name of an image")
	}
	if err := a.checkRetry(c.Context(), t); err != nil {
		return err
	}

	if _, err := a.Decide(c.Context(), ledger.Command{Recode: &ledger.Recode{Placement: t.Placement.ID, Image: image}}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// checkRetry refuses new code to a member that has ended and could not be queued, so that a refused retry changes nothing.
func (a *Containers) checkRetry(ctx context.Context, t ledger.Target) error {
	a.ReadSoon(ctx)
	p := a.Refresh(t).Placement
	if !p.Rests() || p.HasQueueEntry() {
		return nil
	}

	if err := a.FindRefusal(ctx, ledger.TargetOf(p), ledger.OnQueue); err != nil {
		return err
	}
	refusal := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal {
		if now := l.Placement(p.ID); now != nil && now.Rests() {
			return l.CheckJoin(now)
		}
		return nil
	})
	if refusal != nil {
		return refusal
	}
	return nil
}

// compareCode answers with the files of a member's submitted directory, as they were sent and as the member has them.
func (a *Containers) compareCode(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.Reach(w, c, c.Container.Target)
	switch {
	case err != nil:
		return err
	case t.Placement == nil || !ledger.IsCodeName(t.Placement.Image):
		wire.Reply(w, http.StatusOK, struct{}{})
	case t.Node != a.Cfg.Self && !c.HandedOver:
		a.HandOver(w, c, t.Node)
	default:
		sent, err := a.Cfg.Images.CompareCode(c.Context(), t.Placement)
		if err != nil {
			return err
		}
		wire.Reply(w, http.StatusOK, sent)
	}
	return nil
}

// putFirst puts a container before the others of its owner. If an administrator asks for it, it comes
// before everybody's.
func (a *Containers) putFirst(w http.ResponseWriter, c *fleet.Call) error {
	t := c.Container.Target
	if t.Placement == nil || !t.Placement.Waits() {
		return wire.Refusef(http.StatusConflict, "container %s is not queued", t.Name)
	}
	if err := a.RefuseBlocked(t.Placement); err != nil {
		return err
	}
	first := &ledger.First{Placement: t.Placement.ID, All: a.Who(c).Admin() && t.Placement.Owner != a.Who(c).Name}
	if wire.ParseBool(c.URL.Query().Get("all")) {
		if !a.Who(c).Admin() {
			return wire.Forbidden("only an administrator can put a container ahead of other users in the queue")
		}
		first.All = true
	}
	if _, err := a.Decide(c.Context(), ledger.Command{First: first}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
