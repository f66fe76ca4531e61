package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

// Claim makes a container ready that is about to start. If it rests, it gets a place again, and may then
// be another container. If there is no free capacity and wait is set, it waits in the queue. Start says whether the request is
// the client's start. If so, a container from the queue has been started when Claim returns.
func (a *Fleet) Claim(ctx context.Context, t ledger.Target, wait bool, start ledger.ClientStart) (ledger.Target, error) {
	t, err := a.claimVolumes(ctx, t, wait, start)
	if err != nil {
		return t, err
	}
	if p := t.Placement; p.State() == ledger.StateResting {
		ready, err := a.Readied(ctx, p)
		full := wire.StatusOf(&ledger.Refusal{Code: ledger.Full})
		if refused, ok := errors.AsType[*wire.StatusError](err); !ok || refused.Status != full || !wait && !p.Patient {
			return ready, err
		}
		if t, err = a.JoinQueue(ctx, p, start); err != nil {
			return t, err
		}
	}
	if start == ledger.StartArrived && t.Placement.HasQueueEntry() {
		return a.AwaitStart(ctx, t)
	}
	return a.AwaitDispatchToStart(ctx, t)
}

// JoinQueue puts a resting container in the queue.
func (a *Fleet) JoinQueue(ctx context.Context, p *ledger.Placement, start ledger.ClientStart) (ledger.Target, error) {
	if err := a.FindRefusal(ctx, ledger.TargetOf(p), ledger.OnQueue); err != nil {
		return ledger.TargetOf(p), err
	}
	status, failure := a.readState(ctx, p)
	wake := &ledger.Wake{Placement: p.ID, Node: p.Node, Wait: true, Fresh: status == "created", Start: start}
	hasFailed := p.Job != nil && p.Why != "" || len(p.Volumes) > 0 && failure != ""
	if hasFailed {
		wake.Fresh = false // a failed start leaves files in the container, and then only a move takes it to another host
	}
	now, err := a.change(ctx, ledger.Command{Wake: wake})
	if err != nil {
		return ledger.TargetOf(p), a.addUnschedulableReason(p.Node, err)
	}
	return ledger.TargetOf(cmp.Or(now, p)), nil
}

// change is Decide for a command whose result is a placement, or nil if it has changed nothing.
func (a *Fleet) change(ctx context.Context, c ledger.Command) (*ledger.Placement, error) {
	result, index, err := a.Cfg.Log.Propose(ctx, c)
	if err == nil {
		err = a.Cfg.Log.Wait(ctx, index)
	}
	return result.Placement, err
}

// addUnschedulableReason adds to the refusal of a place in the queue that the host is unschedulable, if it is. The ledger names
// only what a plain start lacks.
func (a *Fleet) addUnschedulableReason(node string, err error) error {
	if !wire.IsRefused(err, ledger.Full) {
		return err
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if h := l.Host(node); h != nil && h.Unschedulable != "" {
			err = ledger.RefusalIn(err).Between("", fmt.Sprintf("; it cannot be queued while %s is %s", h.Name, h.Unschedulable))
		}
	})
	return err
}

// LeaveQueue takes a container out of the queue, and reports whether it has left it without a start. If its turn has
// just come, that is known only when its holder has acted. It may then be another container: see [Fleet.Refresh].
// A job or a spare container is marked as stopped in any state, so that the cluster does not start it again.
func (a *Fleet) LeaveQueue(ctx context.Context, t ledger.Target) (left bool, err error) {
	if t.Placement == nil {
		if t.Placement, err = a.stopReturned(ctx, t.Container); t.Placement == nil {
			return false, err
		}
	}
	told, requeues := false, ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRequeue(t.Placement) })
	err = a.watch(ctx, t.Placement.ID, func(p *ledger.Placement) (done bool, err error) {
		switch {
		case !p.HasQueueEntry() && (told || !requeues):
			left = told && p.State() == ledger.StateResting && p.End == nil
			return true, nil
		case told && p.Dispatched() && !a.Hosts.Answers(p.Node):
			return true, &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf(
				`container %s is being started on host %s, which does not answer: see "ddocker nodes", and try again`, p.Name, a.Hosts.Name(p.Node))}
		case told && p.Dispatched():
			return false, nil
		}
		left, err = a.RecordStop(ctx, cmp.Or(p, t.Placement), nil)
		told = true
		return left, err
	})
	return left, err
}

// RecordStop records a user's stop of a placement's present run, and reports whether that has taken the container out of the
// queue. Grace is as in [ledger.Stop].
func (a *Fleet) RecordStop(ctx context.Context, p *ledger.Placement, grace *int) (left bool, err error) {
	for {
		stop := ledger.Stop{Placement: p.ID, Run: p.Run, Grace: grace}
		result, index, err := a.Cfg.Log.Propose(ctx, ledger.Command{Stop: &stop})
		if ledger.ExceptRefusal(err) != nil {
			return false, err
		}
		if err := a.Cfg.Log.Wait(ctx, index); err != nil {
			return false, err
		}
		if err == nil {
			return result.Placement != nil, nil
		}
		// The cluster has begun another run meanwhile, or this replica was behind. The user is still waiting, and means that run.
		now := a.Refresh(ledger.TargetOf(p)).Placement
		if now.Run == p.Run || now.IsRestoring() {
			return false, err
		}
		p = now
	}
}

// stopReturned records the stop of a lost container that is back, and counts as made outside until it is adopted.
// It returns the container's placement if it has one by now.
func (a *Fleet) stopReturned(ctx context.Context, container string) (now *ledger.Placement, err error) {
	for _, lost := range a.Records(ledger.Lost | ledger.Removed) {
		if p := lost.Placement; p.Container == container && (p.HasQueueEntry() || p.Job != nil && !p.Rests()) {
			_, err = a.RecordStop(ctx, p, nil)
		}
	}
	if err != nil {
		return nil, err
	}
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement {
		t, _ := l.Resolve(container)
		return t.Placement
	}), nil
}

// watch calls look with the placement, or with nil if there is none, until look is done or fails. It does so
// whenever the ledger changes, and at least once a second.
func (a *Fleet) watch(ctx context.Context, placement string, look func(*ledger.Placement) (done bool, err error)) error {
	for {
		var p *ledger.Placement
		var index uint64
		a.Cfg.Log.View(func(l *ledger.Ledger) { p, index = l.Placement(placement), l.Index() })
		if done, err := look(p); done || err != nil {
			return err
		}
		soon, cancel := context.WithTimeout(ctx, time.Second)
		a.Cfg.Log.Wait(soon, index+1) // after an error the next look comes all the same
		cancel()
		if !clock.Sleep(ctx, watchPause) {
			return ctx.Err()
		}
	}
}

// AwaitPlacement waits until done is true for a placement, and returns it. It is nil when it has been released.
func (a *Fleet) AwaitPlacement(ctx context.Context, id string, done func(*ledger.Placement) bool) (last *ledger.Placement, err error) {
	err = a.watch(ctx, id, func(p *ledger.Placement) (bool, error) {
		last = p
		return done(p), nil
	})
	return last, err
}

// AwaitVolume waits until look is done with a volume, or fails. The volume is nil when it is lost or removed.
func (a *Fleet) AwaitVolume(ctx context.Context, name string, look func(*ledger.Object) (done bool, err error)) error {
	return a.watch(ctx, "", func(*ledger.Placement) (bool, error) {
		return look(ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, name) }))
	})
}

// AwaitLedger waits until done is true.
func (a *Fleet) AwaitLedger(ctx context.Context, done func(*ledger.Ledger) bool) error {
	return a.watch(ctx, "", func(*ledger.Placement) (bool, error) { return ledger.See(a.Cfg.Log, done), nil })
}

// AwaitPeers waits until done is true for all members of a placement's gang.
func (a *Fleet) AwaitPeers(ctx context.Context, p *ledger.Placement, done func(*ledger.Placement) bool) error {
	return a.watch(ctx, p.ID, func(*ledger.Placement) (bool, error) {
		peers := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Peers(p) })
		return !slices.ContainsFunc(peers, func(m *ledger.Placement) bool { return !done(m) }), nil
	})
}

// watchPause is the shortest time between two looks of watch.
const watchPause = 10 * time.Millisecond

// Refresh returns the container that has the target's placement now, or the target if there is none.
func (a *Fleet) Refresh(t ledger.Target) ledger.Target {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if t.Placement != nil && l.Placement(t.Placement.ID) != nil {
			t = ledger.TargetOf(l.Placement(t.Placement.ID))
		}
	})
	return t
}

// StateOf returns the state of the placement's container, or "" if it is not known.
func (a *Fleet) StateOf(ctx context.Context, p *ledger.Placement) string {
	status, _ := a.readState(ctx, p)
	return status
}

// readState is StateOf, and also returns the engine's error of the container's last start.
func (a *Fleet) readState(ctx context.Context, p *ledger.Placement) (status, failure string) {
	var in struct {
		State struct{ Status, Error string }
	}
	body, err := a.Hosts.Get(ctx, p.Node, "/containers/"+p.Container+"/json", nil)
	if err != nil || json.Unmarshal(body, &in) != nil {
		return "", ""
	}
	return in.State.Status, in.State.Error
}

// AwaitDispatch waits while a container waits in the queue, and returns it as it is when it has its place: it
// may then be another one, also on another host. Containers that do not wait in the queue are returned
// unchanged. The error says why the container has left the queue.
func (a *Fleet) AwaitDispatch(ctx context.Context, t ledger.Target) (ledger.Target, error) {
	was := t.Placement
	if !was.HasQueueEntry() {
		return t, nil
	}
	err := a.watch(ctx, was.ID, func(p *ledger.Placement) (done bool, err error) {
		switch {
		case hasRun(was, p):
			t = ledger.TargetOf(p)
		case p == nil || p.State() == ledger.StateResting:
			err = leftQueue(t.Name, p)
		case p.Dispatched() && !p.HoldsClientsBack():
			t, err = a.Readied(ctx, p)
		default:
			return false, a.RefuseBlocked(p)
		}
		return true, err
	})
	return t, err
}

// RefuseBlocked returns an error if the placement is a queued member of a job that cannot start without a user's help.
func (a *Fleet) RefuseBlocked(p *ledger.Placement) error {
	b := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *protocol.Blocked {
		return l.Progress(time.Now(), a.IsMachineSilent).Blocked(l.Placement(p.ID))
	})
	if b == nil {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: "job " + b.Explain(p.Job.Name)}
}

// hasRun reports whether a container that had a queue entry has been started since. It may have ended, too.
func hasRun(was, now *ledger.Placement) bool {
	return now.State() == ledger.StateHolding || now.State() == ledger.StateResting && now.End != nil && (was.Dispatched() || !now.Woke.Equal(was.Woke))
}

// leftQueue says why a container has left the queue without a start. P is nil if it was removed.
func leftQueue(name string, p *ledger.Placement) error {
	switch {
	case p == nil:
		return &ledger.Refusal{Code: ledger.Unknown, Message: "No such container: " + name + " was removed while it was queued"}
	case p.Why == "":
		return &ledger.Refusal{Code: ledger.Conflict, Message: "container " + p.Name + " was removed from the queue: start it again if you still want it to run"}
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s left the queue but could not start: %s", p.Name, p.Why)}
}

// AwaitStart waits until the holder has started a container that has a queue entry, and returns the container as it is then.
func (a *Fleet) AwaitStart(ctx context.Context, t ledger.Target) (ledger.Target, error) {
	err := a.watch(ctx, t.Placement.ID, func(p *ledger.Placement) (done bool, err error) {
		was := t.Placement
		switch {
		case p == nil && !was.Waits():
			return true, nil // it has ended, and was removed
		case p == nil || p.State() == ledger.StateResting && !hasRun(was, p) && (was.Waits() || p.Why != "" || p.Stopped):
			return true, leftQueue(t.Name, p)
		}
		t = ledger.TargetOf(p)
		return !p.HasQueueEntry(), a.RefuseBlocked(p)
	})
	return t, err
}

// Readied asks the holder to give the container what it was granted, and returns the container that
// will run.
func (a *Fleet) Readied(ctx context.Context, p *ledger.Placement) (ledger.Target, error) {
	t := ledger.TargetOf(p)
	request := a.Request
	if len(p.Data) > 0 { // the holder may fetch them first, and gives up when that makes no progress
		request = a.requestPatiently
	}
	answer, err := request(ctx, wire.Post, p.Node, local.PathReady, url.Values{"container": {p.Container}}, nil)
	if err != nil {
		return t, err
	}
	var made struct{ ID string }
	if answer.Status != http.StatusOK || json.Unmarshal(answer.Body.Bytes(), &made) != nil {
		return t, wire.ReadError(answer.Response(nil))
	}
	if t.Container = made.ID; made.ID != p.Container {
		a.ReadSoon(ctx) // the client's next request has the old ID
	}
	return t, nil
}
