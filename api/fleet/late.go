package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A client's attach, wait and start may arrive after the cluster has started its container, or after a user has taken
// that out of the queue: see ledger.ClientStart.

// LateFor is how long a late request gets the answer that it would have got in time. One that comes after that is
// more likely a person's, who wants another run.
const LateFor = time.Minute

// IsLate reports whether a placement, which may be nil, has left the queue before its client's start has arrived.
func IsLate(p *ledger.Placement) bool { return p.IsStartDue() && !p.HasQueueEntry() }

// TakeStart records that a start has arrived, and reports whether it was due. It returns the container as it is then.
func (a *Fleet) TakeStart(ctx context.Context, t ledger.Target) (now ledger.Target, due bool, err error) {
	if !t.Placement.IsStartDue() {
		return t, false, nil
	}
	p, err := a.change(ctx, ledger.Command{TakeStart: &ledger.TakeStart{Placement: t.Placement.ID}})
	if err != nil || p == nil {
		return t, false, err
	}
	return ledger.TargetOf(p), true, nil
}

// countTimeout bounds the proposal of a [ledger.CountClient].
const countTimeout = 10 * time.Second

// AwaitDispatchToStart is [Fleet.AwaitDispatch] for a client that sends its start when it has the answer.
func (a *Fleet) AwaitDispatchToStart(ctx context.Context, t ledger.Target) (ledger.Target, error) {
	if !t.Placement.HoldsClientsBack() {
		return a.AwaitDispatch(ctx, t)
	}
	count := func(gone bool) (counted bool) { // the client goes on waiting without a leader
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), countTimeout)
		defer cancel()
		_, err := a.change(ctx, ledger.Command{CountClient: &ledger.CountClient{Placement: t.Placement.ID, Gone: gone}})
		return err == nil
	}
	counted := count(false)
	now, err := a.AwaitDispatch(ctx, t)
	hasGone := ctx.Err() != nil || err != nil && a.Refresh(t).Placement.Waits()
	if counted && hasGone {
		count(true)
	}
	return now, err
}

// CheckLate returns an error unless a container that has left the queue runs, or has ended a moment ago.
func (a *Fleet) CheckLate(ctx context.Context, p *ledger.Placement) (runs bool, err error) {
	var in struct {
		State struct {
			Running    bool
			Status     string
			FinishedAt time.Time
		}
	}
	body, err := a.Hosts.Do(ctx, wire.Get, p.Node, "/containers/"+p.Container+"/json", nil)
	if err == nil {
		err = json.Unmarshal(body, &in)
	}
	switch {
	case err != nil:
		return false, fmt.Errorf("find out whether container %s has run on host %s: %w", p.Name, a.Hosts.Name(p.Node), err)
	case in.State.Running:
		return true, nil
	case p.Stopped || p.Why != "" || in.State.Status == "created":
		return false, leftQueue(p.Name, p)
	case time.Since(in.State.FinishedAt) > LateFor:
		return false, &ledger.Refusal{Code: ledger.Conflict, Message: "container " + p.Name + " was already started from the queue and has ended: start it again if you want another run"}
	}
	return false, nil
}
