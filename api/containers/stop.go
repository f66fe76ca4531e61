package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/moby/sys/signal"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// stop stops a container, or sends it a signal. If it waits for capacity, it leaves the queue, also while its host is down.
func (a *Containers) stop(w http.ResponseWriter, c *fleet.Call) error {
	if c.Container.Is(ledger.Lost) {
		return a.stopLost(w, c, c.Container)
	}
	if !local.AsksToEnd(c.Request) {
		return a.holder(w, c)
	}
	defer a.prepareNotice(c)()

	t := c.Container.Target
	if p := t.Placement; p != nil && p.AutoRemove {
		return a.WhileAnnounced(c, ledger.KindContainer, p.ID, func() error { return a.stopTarget(w, c, t) })
	}
	return a.stopTarget(w, c, t)
}

// stopLost answers the stop of a lost container. On a removed host it may still run, or fail over.
func (a *Containers) stopLost(w http.ResponseWriter, c *fleet.Call, lost ledger.Record) error {
	isOfCompose := lost.Placement.Project != "" // compose removes a container only after its stop has found it
	if lost.Loss != ledger.HostRemoved && !isOfCompose {
		return a.RefuseLost(lost, c.Ref)
	}
	if lost.Loss != ledger.MissingFromEngine {
		return a.stopAbsent(w, c, lost.Placement, http.StatusNotModified)
	}
	w.WriteHeader(http.StatusNotModified)
	return nil
}

// stopTarget records the stop of a container that the cluster may start by itself, because its holder may be down or about to
// change. The holder records any other stop.
func (a *Containers) stopTarget(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	p := t.Placement
	if isMereSignal(c, p) {
		return a.signal(w, c, t)
	}

	if p != nil && a.MayGiveUpOn(c.Context(), p.Node) {
		if err := a.confirmPresent(c.Context(), p); err != nil {
			return err
		}

		// That may have waited until this host's own cable was back: see [fleet.Fleet.ConfirmAbsent].
		if a.MayGiveUpOn(c.Context(), p.Node) {
			return a.stopAbsent(w, c, p, http.StatusNoContent)
		}
	}

	if err := a.checkStop(c, t); err != nil {
		return err
	}
	if c.Expects.Plan != "" && p.Waits() && !p.IsMigrating() {
		return a.dequeueAsApproved(w, c, t)
	}
	if p.IsMigrating() {
		if done, err := a.stopMoving(w, c, t); done {
			return err
		}
	}
	switch {
	case p.Presence() == ledger.PresenceReserved: // its create may go on elsewhere, and would know of no stop
		return a.RefuseUnmade(t)
	case p.Gang() != nil:
		return a.stopMember(w, c, t)
	}
	left, err := a.LeaveQueue(c.Context(), t)
	switch {
	case err != nil && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRequeue(t.Placement) }):
		return a.stopUnrecorded(w, c, a.Refresh(t), err)
	case err != nil:
		return err
	case left && !a.runsUngranted(c.Context(), t):
		a.autoRemove(context.WithoutCancel(c.Context()), t)
		w.WriteHeader(http.StatusNoContent)
	default:
		return a.forwardStop(w, c, a.Refresh(t))
	}
	return nil
}

// checkStop refuses beforehand what the holder would refuse after the stop is recorded. The container would then run on, and
// count as stopped. One that is queued or frozen needs no holder for its stop.
func (a *Containers) checkStop(c *fleet.Call, t ledger.Target) error {
	query := c.URL.Query()
	if _, err := strconv.Atoi(cmp.Or(query.Get("t"), "0")); err != nil && c.Row.Path == fleet.PathStop {
		return wire.Invalid("%s", err) // Docker's own words, as is the next
	}
	if _, err := signal.ParseSignal(cmp.Or(query.Get("signal"), "TERM")); err != nil {
		return wire.Invalid("%s", err)
	}

	p := t.Placement
	isRecordedHere := p.HasQueueEntry() || p.IsMigrating() || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRequeue(p) })
	if !isRecordedHere || p.Waits() || p.IsFrozen() {
		return nil
	}
	return a.CheckHolder(c.Context(), t)
}

// isMereSignal reports whether a request sends a signal to a program that may outlive it. Only the holder finds out if that is
// a stop. A container in the queue has no program yet, so there Ctrl-C is a stop.
func isMereSignal(c *fleet.Call, p *ledger.Placement) bool {
	if p == nil || local.SignalOf(c.Request) == "KILL" {
		return false
	}
	return !p.HasQueueEntry() || isAboutToRun(p)
}

// isAboutToRun reports whether a move has paused a container, or its holder is starting it. It may run already.
func isAboutToRun(p *ledger.Placement) bool {
	if gang := p.Gang(); gang != nil && !gang.IsLaunched() {
		return false
	}
	return p.IsPausedByMove() || (p.Dispatched() && p.IsMade() && !p.IsMigrating())
}

// beginTimeout is how long a signal waits for the start of a container that is about to run.
const beginTimeout = 10 * time.Second

// signal sends such a signal. A program that a move is stopping still gets it. If the container is about to run, the signal is
// for the program that it starts.
func (a *Containers) signal(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	isEnding := t.Placement.IsMigrating() && t.Placement.Migration.Stage == ledger.MigrationStopping
	if isEnding && a.Hosts.Answers(t.Node) && a.askRun(c, t).Status == http.StatusNoContent {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	if _, err := a.AwaitPlacement(c.Context(), t.Placement.ID, func(p *ledger.Placement) bool { return !p.IsFrozen() || a.IsStalled(p) }); err != nil {
		return nil // the client has gone
	}
	ctx, cancel := context.WithTimeout(c.Context(), beginTimeout)
	defer cancel()
	// Without a leader this ends with an error, and the holder knows whether the container runs.
	a.AwaitPlacement(ctx, t.Placement.ID, func(p *ledger.Placement) bool { return !isAboutToRun(p) })
	if t = a.Refresh(t); t.Placement.Waits() { // its start has failed
		return a.stopTarget(w, c, t)
	}
	t, err := a.Reach(w, c, t)
	if err != nil {
		return err
	}
	return a.sendToRun(w, c, t)
}

// forwardStop sends a stop to the container's host.
func (a *Containers) forwardStop(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	if t.Placement == nil { // it may have got one back, and its name may be another container's by now
		now := a.FindRecord(c.Ref, ledger.Present).Target
		if now.Container == t.Container || now.Placement != nil && now.Placement.Had(t.Container) {
			t = now
		}
	}
	if t.Placement.IsFrozen() {
		if done, err := a.stopMoving(w, c, t); done {
			return err
		}
		t = a.Refresh(t)
	}
	t, err := a.Reach(w, c, t)
	if err != nil {
		return err
	}
	a.noteStop(c.Context(), t)
	return a.sendToRun(w, c, t)
}

// sendToRun sends a stop or a signal for the run that this replica shows, so that a request that arrives late does nothing. If
// the holder knows better, the client is still waiting, and the request begins again.
func (a *Containers) sendToRun(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	answer := a.askRun(c, t)
	if protocol.Kind(answer.Headers.Get(protocol.HeaderRefusal)) == protocol.KindConflict {
		next, found, behind := a.findNewer(c.Context(), t)
		if found {
			return a.stopTarget(w, c, next)
		}
		if behind { // without a leader only the holder knows the present run
			answer = a.askRun(c, ledger.Target{Node: t.Node, Container: t.Container})
		}
	}
	maps.Copy(w.Header(), answer.Headers)
	w.WriteHeader(cmp.Or(answer.Status, http.StatusBadGateway))
	w.Write(answer.Body.Bytes())
	return nil
}

// askRun sends the request to the holder, with the number of the run if t has a placement.
func (a *Containers) askRun(c *fleet.Call, t ledger.Target) *wire.Recorder {
	query := c.URL.Query()
	query.Del(local.QueryRun)
	if t.Placement != nil {
		query.Set(local.QueryRun, strconv.FormatUint(t.Placement.Run, 10))
	}
	answer := &wire.Recorder{Headers: http.Header{}}
	a.Send(answer, c.WithQuery(query), t.Node, t.Container)
	return answer
}

// findNewer returns the present container of t's placement if the placement has changed. It finds nothing if the owner has
// changed, because the call was allowed for the former owner, or if the container comes from a backup, because an earlier
// stop must not end a restore. Behind says that this replica could not catch up.
func (a *Containers) findNewer(ctx context.Context, t ledger.Target) (next ledger.Target, found, behind bool) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	behind = a.Cfg.Log.Read(ctx) != nil
	next = a.Refresh(t)
	if next.Placement.Same(t.Placement) || next.Placement.Owner != t.Placement.Owner || next.Placement.IsRestoring() {
		return t, false, behind
	}
	return next, !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsDisplaced(t.Container) }), behind
}

// stopUnrecorded ends a program that the cluster may start again although the cluster may not know of the stop, and answers with an error.
func (a *Containers) stopUnrecorded(w http.ResponseWriter, c *fleet.Call, t ledger.Target, why error) error {
	mayRun := t.Placement.IsMade() && !t.Placement.Rests() && a.Hosts.Answers(t.Node)
	if !mayRun || a.askRun(c, t).Status != http.StatusNoContent {
		return why
	}
	return wire.Refusef(http.StatusServiceUnavailable, "container %s has received the signal, but the cluster may start it again, so repeat this later: %s", t.Name, why)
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

// runsUngranted reports whether a container without resources runs nevertheless, because plain docker has started it.
func (a *Containers) runsUngranted(ctx context.Context, t ledger.Target) bool {
	if t = a.Refresh(t); !a.Hosts.Answers(t.Node) {
		return false
	}
	var in struct{ State struct{ Running bool } }
	body, err := a.Hosts.Get(ctx, t.Node, "/containers/"+t.Container+"/json", nil)
	runs := err == nil && json.Unmarshal(body, &in) == nil && in.State.Running
	return runs && a.Refresh(t).Placement.State() == ledger.StateResting
}

// autoRemove removes a container that has left the queue or was refused a start, if it was made with --rm. Its engine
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
