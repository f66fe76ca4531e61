package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A user's request is one action of the container's runner. The caller sends the request itself, in a function that gets the
// container's present ID, so the user gets the engine's own answer.

// take returns the runner of a container with its turn, and the container's ID, which is another one if the runner has
// recreated the container meanwhile. The caller must call release.
func (n *Runners) take(ctx context.Context, container string) (r *runner, id string, err error) {
	for {
		was, key := n.PlacementOf(container), n.keyOf(container)
		r = n.use(key)
		if err := r.turn.Acquire(ctx); err != nil {
			n.leave(r)
			return nil, "", err
		}
		if now := n.recreatedAs(container); was != nil && now != "" {
			container = now
		}
		if n.keyOf(container) == key { // otherwise the container has been confirmed or enlisted
			return r, container, nil
		}
		n.release(r)
	}
}

// release gives the turn back. The request may have made something due.
func (n *Runners) release(r *runner) {
	r.turn.Release()
	n.mu.Lock()
	defer n.mu.Unlock()
	r.users--
	n.wake(r)
}

func (n *Runners) keyOf(container string) string {
	if p := n.PlacementOf(container); p != nil {
		return p.ID
	}
	return container
}

// recreatedAs returns the container that has taken the place of this one on this host, or "".
func (n *Runners) recreatedAs(container string) string {
	if p := n.resolvePlacement(container); p != nil && p.Node == n.Cfg.ID && p.Had(container) {
		return p.Container
	}
	return ""
}

// resolvePlacement returns the placement that has a container or has had it, or nil.
func (n *Runners) resolvePlacement(container string) (p *ledger.Placement) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		t, _ := l.Resolve(container) // an unknown container has no placement
		p = t.Placement
	})
	return p
}

// recallOf returns the memory of a container's runner.
func (n *Runners) recallOf(container string) Memory {
	r := n.use(n.keyOf(container))
	defer n.leave(r)
	return n.recall(r)
}

// StartContainer prepares a container for a start or a restart, and calls send when the files of its volumes are here. Admit
// may refuse the start. Send is not called if another request has started the container while this one waited for the files.
func (n *Runners) StartContainer(ctx context.Context, container string, cause ledger.Occasion, admit func() error, send func(id string)) error {
	if err := n.provideData(ctx, container); err != nil {
		return err
	}
	err := n.startWithVolumes(ctx, container, cause, admit, send)
	if errors.Is(err, errVolumesAway) {
		return n.startAfterFetch(container, cause, admit, send)
	}
	return err
}

// startWithVolumes is StartContainer, but returns errVolumesAway instead of waiting. No volume is sealed before send has returned.
func (n *Runners) startWithVolumes(ctx context.Context, container string, cause ledger.Occasion, admit func() error, send func(id string)) error {
	done, err := n.holdVolumes(cmp.Or(n.recreatedAs(container), container))
	if err != nil {
		return err
	}
	defer done()

	var refused error
	err = n.prepareAndSend(ctx, container, cause == ledger.OnRestart, admit, func(id string) { refused = n.launch(id, cause, send) })
	return cmp.Or(err, refused)
}

// errHasRun keeps a member from being recreated for a start that has happened, and may not come again.
var errHasRun = errors.New("the member has been started")

// ReadyContainer prepares a container for a start that comes in another request, and returns the container that will run. It
// asks for the volumes that are away, but does not wait for them.
func (n *Runners) ReadyContainer(ctx context.Context, container string) (id string, err error) {
	if err := n.provideData(ctx, container); err != nil {
		return "", err
	}
	admit := func() error {
		if p := n.resolvePlacement(container); n.hasRunOnPlace(ctx, p) {
			id = p.Container
			return errHasRun
		}
		return nil
	}
	if err := n.prepareAndSend(ctx, container, false, admit, func(now string) { id = now }); errors.Is(err, errHasRun) {
		return id, nil
	} else if err != nil {
		return "", err
	}
	if p := n.PlacementOf(id); p.State() == ledger.StateHolding { // the runner does it for a dispatched container
		if err = n.askForVolumes(p, n.listAway(id)); err != nil {
			n.GiveUpPlace(n.Life, id)
		}
	}
	return id, err
}

// prepareAndSend calls send in the runner's turn. A container that rests gets a place again before, and is recreated if it
// cannot get its new GPUs otherwise. Admit may refuse that before anything is changed.
func (n *Runners) prepareAndSend(ctx context.Context, container string, restart bool, admit func() error, send func(id string)) error {
	if p := n.PlacementOf(container); !restart && n.describeDrainUnder(p) != "" {
		n.settle(ctx, p.ID, true) // so that it asks for other GPUs, if it has ended
	}

	for again := true; again; {
		r, id, err := n.take(ctx, container)
		if err != nil {
			return err
		}
		if container, again, err = n.startInTurn(ctx, r, id, restart, admit, send); err != nil {
			return err
		}
	}
	return nil
}

// startInTurn is prepareAndSend for a runner whose turn it releases. Again says that the start must be repeated for the
// container id.
func (n *Runners) startInTurn(ctx context.Context, r *runner, container string, restart bool, admit func() error, send func(string)) (id string, again bool, err error) {
	if stopped := n.findClusterStop(r); stopped != nil { // afterwards the container has to ask for a place
		n.release(r)
		select {
		case <-stopped:
			return container, true, nil
		case <-ctx.Done():
			return "", false, ctx.Err()
		}
	}
	defer n.release(r)
	p, behind, err := n.findForStart(ctx, r, container)
	switch now := n.recreatedAs(container); {
	case now != "" && !n.resolvePlacement(container).IsFrozen():
		return now, true, nil
	case err != nil:
		return "", false, err
	case p != nil && p.ID != r.key:
		return container, true, nil
	}
	if err := admit(); err != nil {
		return "", false, err
	}
	if p.NeedsRemount() {
		if err = n.remount(r); err == nil && n.Placement(p.ID).NeedsRemount() {
			err = p.RefuseUntilRemounted()
		}
		return container, true, err
	}
	if !restart {
		if err := n.checkUndrained(p); err != nil {
			return "", false, err
		}
	}
	var outsideGPUs []string
	if p != nil {
		container, err = n.readyForUser(ctx, r, p, behind)
	} else {
		outsideGPUs, err = n.admitUnmanaged(ctx, container, restart)
	}
	if err != nil {
		return "", false, err
	}
	n.remember(r, func(m *Memory) { m.Restarting, m.StopAsked = restart, false })
	defer n.remember(r, func(m *Memory) { m.Restarting = false })
	send(container)
	if len(outsideGPUs) > 0 {
		n.reportUnmanaged(container, outsideGPUs)
	}
	return container, false, nil
}

// findClusterStop returns a channel that is closed at the end of the cluster's stop of a container, or nil if none is under way.
func (n *Runners) findClusterStop(r *runner) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !r.memory.Tasks.has(Stopping) {
		return nil
	}
	return r.stopped
}

// RenameContainer calls send, unless the container's files are moving. The ledger has the new name already.
func (n *Runners) RenameContainer(ctx context.Context, container string, send func(id string)) error {
	r, id, err := n.take(ctx, container)
	if err != nil {
		return err
	}
	defer n.release(r)
	if err := n.CheckUnfrozen(id); err != nil {
		return err
	}
	send(id)
	return nil
}

// RemoveContainer calls send, unless a move needs the container, or the success of a job would be lost.
func (n *Runners) RemoveContainer(ctx context.Context, container string, force bool, send func(id string)) error {
	if force && n.recallOf(container).Restarting { // see interruptRestart
		send(container)
		return nil
	}
	if p := n.PlacementOf(container); p != nil && p.Job != nil {
		n.settle(ctx, p.ID, true)
	}
	r, id, err := n.take(ctx, container)
	if err != nil {
		return err
	}
	defer n.release(r)
	check := n.checkUnpaused
	if force {
		check = n.CheckUnfrozen
	}
	if err := check(id); err != nil {
		return err
	}
	if err := n.checkEndRecorded(r, id); err != nil {
		return err
	}
	if err := n.preventFailover(id, force); err != nil {
		return err
	}
	send(id)
	return nil
}

// checkEndRecorded refuses the removal of a job whose success the ledger does not have. Other jobs may wait for it.
func (n *Runners) checkEndRecorded(r *runner, container string) error {
	p := n.PlacementOf(container)
	if p == nil || p.Job == nil || p.Rests() || p.Stopped {
		return nil
	}
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if engine.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	l := &Look{Placement: p, Container: &has, Memory: n.recall(r)}
	if !l.isOver() || has.ExitCode != 0 {
		return nil
	}
	if n.restNow(r); !n.Placement(p.ID).Rests() { // it may have ended while the request waited for its turn
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			`container %s has succeeded, and host %s could not tell the cluster's leader yet: see "ddocker nodes", and try again`, p.Name, n.Cfg.Name)}
	}
	return nil
}

// CheckUnfrozen returns an error if a container of this engine must not be started or changed, because its files are
// travelling or may have travelled.
func (n *Runners) CheckUnfrozen(container string) error {
	if !n.Current.Load() && n.isAside(container) {
		if err := n.CatchUp(); err != nil {
			return err
		}
	}
	if p := n.resolvePlacement(container); p.IsFrozen() {
		return n.refuseMigrating(p)
	}
	return nil
}

func (n *Runners) refuseMigrating(p *ledger.Placement) error {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) error { return l.RefuseMigrating(p) })
}

// isAside reports whether a container has the name that it gets while it is being replaced.
func (n *Runners) isAside(container string) bool {
	has, err := n.Cfg.Engine.Details(n.Life, container)
	_, aside := ledger.CutAside(has.Name, container)
	return err == nil && aside
}

// leaderPatience is how long a request waits for a leader if it also works without one.
const leaderPatience = time.Second

// checkUnpaused is [Runners.CheckUnfrozen] for a removal without force. It also refuses a container that a move has
// stopped and will start again: to its engine, that container is only stopped.
func (n *Runners) checkUnpaused(container string) error {
	if !n.Current.Load() {
		ctx, cancel := context.WithTimeout(n.Life, leaderPatience)
		defer cancel()
		if err := n.Cfg.Log.Read(ctx); err != nil && n.isNotedAsPaused(container) {
			return fmt.Errorf("find out whether container %s on host %s restarts after its move: %w", ledger.Short(container), n.Cfg.Name, err)
		}
	}
	if err := n.CheckUnfrozen(container); err != nil {
		return err
	}
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) error { return l.CheckUnpaused(container) })
}

// isNotedAsPaused searches all notes: the replica may not know the container's placement.
func (n *Runners) isNotedAsPaused(container string) bool {
	has, err := n.Cfg.Engine.Details(n.Life, container)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.all {
		if paused := r.memory.Paused; err == nil && paused != nil && *paused == (Instance{container, has.Started}) {
			return true
		}
	}
	return false
}
