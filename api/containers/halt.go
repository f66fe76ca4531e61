package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// halt stops a container, or sends it a signal. If it waits for room, it leaves the line, also while its host is down.
func (a *Containers) halt(w http.ResponseWriter, c *fleet.Call) {
	if c.Row.Path == fleet.PathKill && !asksToEnd(c.URL.Query().Get("signal")) {
		a.holder(w, c)
		return
	}
	lost := a.LostNamed(c.Ref)
	if c.Lost != "" || (lost != nil && c.Row.Takes(lost) && a.FindLost(c) != nil) { // it does not run
		w.WriteHeader(http.StatusNotModified)
		return
	}
	if t, ok := a.Lookup(w, c, c.Ref); ok {
		a.haltTarget(w, c, t)
	}
}

func (a *Containers) haltTarget(w http.ResponseWriter, c *fleet.Call, t ledger.Target) {
	if t.Placement.IsMigrating() && a.haltMoving(w, c, t) {
		return
	}
	if t.Placement.Presence() == ledger.PresenceReserved { // its create may go on elsewhere, and would know of no stop
		a.RefuseUnmade(w, t)
		return
	}
	if t.Placement.Gang() != nil {
		a.haltMember(w, c, t)
		return
	}
	left, err := a.LeaveLine(c.Context(), c, t)
	switch {
	case err != nil && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRequeue(t.Placement) }):
		a.haltUnrecorded(w, c, a.Refresh(t), err)
	case err != nil:
		wire.FailWith(w, err)
	case left:
		a.autoRemove(context.WithoutCancel(c.Context()), t)
		w.WriteHeader(http.StatusNoContent)
	default:
		a.forwardHalt(w, c, a.Refresh(t))
	}
}

// forwardHalt sends a stop to the container's host. A move may overtake it before that, or on its way.
func (a *Containers) forwardHalt(w http.ResponseWriter, c *fleet.Call, t ledger.Target) {
	if t.Placement == nil { // it may have got one back, and its name may be another container's by now
		now, ok := a.Lookup(w, c, c.Ref)
		if !ok {
			return
		}
		if now.Container == t.Container || now.Placement != nil && now.Placement.Had(t.Container) {
			t = now
		}
	}
	if t.Placement.IsFrozen() {
		if a.haltMoving(w, c, t) {
			return
		}
		t = a.Refresh(t)
	}
	t, ok := a.Reach(w, c, t)
	if !ok {
		return
	}
	a.noteStop(c.Context(), t)
	answer := &wire.Recorder{Headers: http.Header{}}
	a.Send(answer, c, t.Node, t.Container)
	if protocol.Kind(answer.Headers.Get(protocol.HeaderRefusal)) == protocol.KindConflict {
		if next, found := a.findSuccessor(c.Context(), t); found {
			a.haltTarget(w, c, next)
			return
		}
	}
	maps.Copy(w.Header(), answer.Headers)
	w.WriteHeader(cmp.Or(answer.Status, http.StatusBadGateway))
	w.Write(answer.Body.Bytes())
}

// findSuccessor returns the container that has replaced t, if it has the owner for whom the call was allowed.
func (a *Containers) findSuccessor(ctx context.Context, t ledger.Target) (next ledger.Target, found bool) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	a.Cfg.Log.Read(ctx) // after an error the replica must do
	next = a.Refresh(t)
	return next, next.Container != t.Container && next.Placement.Owner == t.Placement.Owner
}

// haltUnrecorded ends the program of a job or a spare container although the cluster may not know of the stop, and answers with an error.
func (a *Containers) haltUnrecorded(w http.ResponseWriter, c *fleet.Call, t ledger.Target, why error) {
	answer := &wire.Recorder{Headers: http.Header{}}
	if t.Placement.IsMade() && !t.Placement.Rests() && a.Hosts.Answers(t.Node) {
		a.Send(answer, c, t.Node, t.Container)
	}
	if answer.Status != http.StatusNoContent {
		wire.FailWith(w, why)
		return
	}
	wire.Fail(w, http.StatusServiceUnavailable, "container %s has got its signal, but the cluster may start it again, so repeat this later: %s", t.Name, why)
}

// asksToEnd reports whether a signal is meant to end a program. Docker's command passes on others, too, such as that
// of a resized terminal.
func asksToEnd(signal string) bool {
	ending := []string{"", "HUP", "1", "INT", "2", "QUIT", "3", "KILL", "9", "TERM", "15"}
	return slices.Contains(ending, strings.TrimPrefix(strings.ToUpper(signal), "SIG"))
}

// noteStop records that a user stops a container that the cluster has started: the next start is a new one. The stop
// goes on without a leader, too.
func (a *Containers) noteStop(ctx context.Context, t ledger.Target) {
	if t.Placement.State() != ledger.StateHolding {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if _, _, err := a.TakeStart(ctx, t); err != nil {
		a.Log.Warn("could not record that a container is stopped", "container", t.Name, "err", err)
	}
}

// autoRemove removes a container that has left the line or was refused a start, if it was made with --rm. Its engine
// would do that only after a start of its own.
func (a *Containers) autoRemove(ctx context.Context, t ledger.Target) {
	t = a.Refresh(t)
	if t.Placement == nil || t.Placement.Job != nil || !a.Hosts.Answers(t.Node) {
		return
	}
	var in struct{ HostConfig struct{ AutoRemove bool } }
	body, err := a.Hosts.Get(ctx, t.Node, "/containers/"+t.Container+"/json", nil)
	if err == nil && json.Unmarshal(body, &in) == nil && in.HostConfig.AutoRemove {
		_, err = a.Request(ctx, wire.Del, t.Node, "/containers/"+t.Container, url.Values{"v": {"1"}}, nil)
	}
	if err != nil {
		a.Log.Debug("container with --rm has not run, and stays", "container", t.Name, "err", err)
	}
}
