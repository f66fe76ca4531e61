package runner

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// The leader dispatches containers from the queue, and their holders start them. The member of a gang is first made ready, and
// starts when the ledger has launched the round.

// carryDispatched creates the container of a placement that was dispatched here from another host.
func (n *Runners) carryDispatched(p *ledger.Placement) error {
	n.Cfg.Crash.At(crash.QueueDispatched)
	if n.hasUnconfirmed(p) {
		n.Kick()
		return errors.New("the container is not confirmed yet")
	}
	if err := n.carry(p); err != nil {
		return n.sendBack(p, err, n.mustWaitForDisk(p) || !isHopeless(err) || n.Creator.TryStarts(n.Life))
	}
	n.Cfg.Crash.At(crash.QueueCarried)
	return nil
}

// hasUnconfirmed reports whether this host has a container of the placement that is not confirmed yet.
func (n *Runners) hasUnconfirmed(p *ledger.Placement) bool {
	list, err := n.Cfg.Engine.ContainersOf(n.Life, p.ID)
	return err == nil && slices.ContainsFunc(list, func(c engine.Container) bool { return c.Name == p.Name })
}

// readyDispatched does all that can fail before the start of a dispatched container, and returns the container to start.
func (n *Runners) readyDispatched(r *runner, p *ledger.Placement) (id string, err error) {
	n.Cfg.Crash.At(crash.QueueDispatched)
	// Ahead of launch, so that a refused member keeps its container, and the rest of its gang does not start.
	if err := n.Cfg.CheckStart(n.Life, p.Container, p.DispatchCause()); err != nil {
		return "", err
	}
	if n.recall(r).Examined {
		if err := n.KeepHere(n.Life, p.Container); err != nil {
			return "", err
		}
	}
	if taken := n.Ports.BusyPorts(p); taken != "" {
		return "", fmt.Errorf("port %s of host %s is in use by a process of the host", taken, n.Cfg.Name)
	}
	if why := n.describeDrainUnder(p); why != "" { // since the dispatch
		return "", host.Busy("%s", why)
	}
	n.GPUs.AwaitMemory(n.Life, p.Grant.GPUs)
	if slices.ContainsFunc(p.Grant.GPUs, n.GPUs.HasLeak) {
		n.GPUs.Report(n.Life) // so that the queue chooses another GPU
		return "", host.Busy(`a GPU of host %s has leaked memory: see "ddocker doctor"`, n.Cfg.Name)
	}
	if err := n.returnPolicy(p); err != nil {
		return "", err
	}
	if id, err = n.equip(r, p); err != nil {
		return "", err
	}
	return id, n.finishReady(r, p)
}

// noteDispatch notes when a dispatched container was last started, before this runner or a client starts it: see [Look.wasStarted].
func (n *Runners) noteDispatch(r *runner, p *ledger.Placement, has *engine.Details) {
	l := &Look{Placement: p, Container: has, Memory: n.recall(r)}
	needsNote := p.Dispatched() && p.QueueEntry.Stays && p.Gang() == nil && !l.Memory.Dispatch.isOf(p)
	if needsNote && !l.wasStarted() {
		n.note(r, func(notes *Notes) { notes.Dispatch = &Dispatch{Run: p.Run, Woke: p.Woke, Started: has.Started} })
	}
}

// startDispatched starts a dispatched container, and records that.
func (n *Runners) startDispatched(r *runner, p *ledger.Placement, c *engine.Details) error {
	id, err := n.readyDispatched(r, p)
	if err == nil && c.AutoRemove && n.Creator.TryStarts(n.Life) { // a failed start would leave nothing to queue again
		err = errors.New(cmp.Or(n.Creator.UnschedulableForStarts(), "the disk of host "+n.Cfg.Name+` is full: see "ddocker system df -v"`))
	}
	if err != nil {
		return n.notStarted(p, c, err)
	}
	if now := n.Placement(p.ID); !isSameRun(p, now) || !now.Dispatched() || !now.ShouldRun() || now.NeedsRemount() {
		return nil // the preparation may have taken minutes
	}
	done, err := n.holdVolumes(id)
	if errors.Is(err, errVolumesAway) {
		n.beside(r, Fetching, func() { n.fetchDispatched(p, id) })
		return nil
	}
	if err == nil {
		refused := n.launch(id, p.DispatchCause(), func(id string) { err = n.startEngine(id) })
		err = cmp.Or(refused, err)
		done()
	}
	if err != nil {
		return n.notStarted(p, c, err)
	}
	n.Log.Info("queued container started", "container", p.Name)
	return n.begin(p) // at once: with --rm the next look may find no container
}

// begin records that a dispatched container has been started.
func (n *Runners) begin(p *ledger.Placement) error {
	n.Cfg.Crash.At(crash.QueueStarted)
	_, err := n.Record(ledger.Command{Begin: &ledger.Begin{Placement: p.ID, Node: n.Cfg.ID, Run: p.Run}})
	return err
}

// errUnprepared marks a failure that is not the fault of the container: its next round gets another network.
var errUnprepared = errors.New("its network is not on the host")

// readyMember prepares the member of a gang, and records that.
func (n *Runners) readyMember(r *runner, p *ledger.Placement, c *engine.Details) error {
	started, err := n.prepareMember(r, p)
	if err != nil {
		return n.notStarted(p, c, err)
	}
	ready := &ledger.Ready{Placement: p.ID, Node: n.Cfg.ID, Run: p.Run, Woke: p.Woke, Started: started}
	if _, err := n.Record(ledger.Command{Ready: ready}); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.QueueCarried)
	return nil
}

// prepareMember returns when the container was last started.
func (n *Runners) prepareMember(r *runner, p *ledger.Placement) (started string, err error) {
	if err := n.Objects.Prepare(&ledger.Placement{Networks: p.Networks}); err != nil {
		return "", fmt.Errorf("%w: %w", errUnprepared, err)
	}
	id, err := n.readyDispatched(r, p)
	if err != nil {
		return "", err
	}
	if e := p.Endpoint(ledger.JobNetwork(p.Job.Name)); e != nil {
		// The container may remember the network of an earlier round, which had another ID and subnet.
		endpoint, _ := json.Marshal(map[string]any{"Aliases": e.Aliases}) // strings always encode
		if endpoint, err = engine.WithAddresses(endpoint, e.Addresses); err == nil {
			err = n.Cfg.Engine.Reconnect(n.Life, id, e.Network, endpoint)
		}
		if err != nil {
			return "", err
		}
	}
	has, err := n.Cfg.Engine.Details(n.Life, id)
	return has.Started, err
}

// notStarted frees the place of a dispatched container after a failed start, unless the container has run all the same or may
// still start. Then the next look decides. Before is the container before the try.
func (n *Runners) notStarted(p *ledger.Placement, before *engine.Details, why error) error {
	if now := n.Placement(p.ID); now != nil {
		if !isSameRun(p, now) || now.Rests() {
			return why // the round of its gang has been called off
		}
		p = now // the container may have been recreated
	}
	has, err := n.Cfg.Engine.Details(n.Life, p.Container)
	isGone := engine.IsNotFound(err)
	switch {
	case engine.IsUnanswered(why), err != nil && !isGone:
		return why
	case has.Running, has.Started != "" && has.Started != before.Started:
		return why
	case isGone && (p.Job != nil || engine.IsNotFound(why)):
		return why // a reconciliation finds out whether the engine has started without its data
	}
	// These are not the container's fault: see checkUnused. A host that did not give the GPUs has made them unavailable by
	// now, or gives them in another way. That takes a recreate, which would fail again on a full disk.
	refusal := ledger.RefusalIn(why)
	isBusy := refusal != nil && refusal.Code == ledger.Busy
	again := isBusy || errors.Is(why, errUnprepared) || (!isGone && !n.IsDiskFull() && n.Creator.LacksSupply(p))
	again = again || n.hasLostData(p)
	if again {
		clock.Sleep(n.Life, host.RetryEvery) // it may be dispatched to the same place at once
	}
	again = again || n.mustWaitForDisk(p)
	if !again && n.Creator.TryStarts(n.Life) {
		// Only a host that now keeps the container off lets it wait. Otherwise it would be dispatched here again and again.
		again = n.Creator.StartFault() != "" || n.mustWaitForDisk(p)
	}
	defer n.Kick() // finds the container that uses its GPUs
	return n.sendBack(p, why, again)
}

// sendBack takes the place from a container that could not be started. Again says that it waits in the queue as before.
func (n *Runners) sendBack(p *ledger.Placement, why error, again bool) error {
	now := n.Placement(p.ID)
	if p.Gang() != nil && now != nil {
		isCalledOff := now.Rests() && !now.WasTried(n.Cfg.ID)
		if isCalledOff || !isSameRun(p, now) {
			return why
		}
	}
	n.Log.Warn("queued container not started", "container", p.Name, "cause", p.DispatchCause(), "again", again, "err", why)
	rest := &ledger.Rest{Placement: p.ID, Why: why.Error(), Quit: true} // it is back on its former host
	hasPreempted := p.QueueEntry != nil && !p.QueueEntry.Freed.IsZero()
	switch {
	case now != nil && now.Node == n.Cfg.ID && !now.Rests():
		rest = nameRun(&ledger.Rest{Placement: p.ID, Node: n.Cfg.ID, Container: now.Container, Restart: p.Restart, Why: why.Error(), Again: again}, p)
	case again:
		return why
	case now == nil && !hasPreempted: // --rm has removed the container, and no victims need to return
		return why
	}
	if _, err := n.Record(ledger.Command{Rest: rest}); err != nil {
		n.Log.Warn("the resources of a container are not released yet", "container", p.Name, "err", err)
	}
	return why
}
