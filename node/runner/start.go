package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/node/objects"
	"ddocker/sched"
)

// What precedes every start, whether a user asks for it or the queue: a place, the restart policy, cores, GPUs and networks.

// findForStart returns the placement of a container that a user starts, or nil if it may start without one. Behind says why
// this replica may not show whether the placement still has its place.
func (n *Runners) findForStart(ctx context.Context, r *runner, container string) (p *ledger.Placement, behind, err error) {
	if n.recall(r).Examined {
		if err := n.KeepHere(ctx, container); err != nil {
			return nil, nil, err
		}
	}
	p = n.PlacementOf(container)
	mayLosePlace := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		isTooOld := l.Node(n.Cfg.ID) == nil // to have the settings
		isSpare := p != nil && p.Spare
		return l.Rests() || l.Settings().Limits != nil || isSpare || isTooOld
	})
	restsAlways := p != nil && (p.Job != nil || len(p.Data) > 0)
	if mayLosePlace || restsAlways {
		behind = n.CatchUp()
	}
	if err := n.CheckUnfrozen(container); err != nil {
		return nil, nil, err
	}
	if n.PlacementOf(container).IsStopping() {
		n.restNow(r) // its place is another container's
	}
	if p = n.PlacementOf(container); p != nil {
		return p, behind, nil
	}
	if p, err = n.findPlacement(container, behind); p != nil {
		return p, nil, nil
	}
	return nil, nil, cmp.Or(n.movedOn(container), err)
}

// findPlacement looks further for the placement of a container that this replica does not know. It returns
// neither a placement nor an error if the container may start as it is. Behind is the error of CatchUp.
func (n *Runners) findPlacement(container string, behind error) (*ledger.Placement, error) {
	made, err := n.Cfg.Engine.Origin(n.Life, container)
	if engine.IsNotFound(err) || err == nil && made.Placement == "" {
		return nil, nil
	}
	if err := cmp.Or(err, behind); err != nil {
		return nil, err
	}
	if stray, err := n.isStray(n.Life, container); err != nil {
		return nil, err
	} else if stray {
		return n.readyStray(container)
	}
	if p := n.PlacementOf(container); p != nil { // it was enlisted a moment ago
		return p, nil
	}
	if n.awaitsGPUs(&engine.Container{ID: container, Name: made.Name, Placement: made.Placement}) {
		n.Kick()
		return nil, n.refuseUnrecorded(made.Name)
	}
	reserved := func(l *ledger.Ledger) *ledger.Placement { return l.Placement(made.Placement) }
	holds := func(p *ledger.Placement) bool { return p.State() == ledger.StateHolding && p.Node == n.Cfg.ID }
	if p := ledger.See(n.Cfg.Log, reserved); p == nil && !made.Waits {
		return nil, nil
	} else if holds(p) && !p.HasScratch() { // only its confirmation is missing, without which it would get no layers
		return nil, n.checkUnused(p)
	}
	n.Current.Store(false)
	if err := n.CatchUp(); err != nil {
		return nil, err
	}
	if p := n.PlacementOf(container); p != nil {
		return p, nil
	}
	// One that waited in the queue when it was lost has GPUs that are not its own, until it is adopted and dispatched.
	if p := cmp.Or(ledger.See(n.Cfg.Log, reserved), n.findLostInQueue(container)); p != nil && !holds(p) && (p.Patient || p.HasQueueEntry()) && p.Name == made.Name {
		return nil, n.refuseUnrecorded(p.Name)
	}
	if p := ledger.See(n.Cfg.Log, reserved); p.HasScratch() && holds(p) {
		return nil, n.refuseUnrecorded(p.Name)
	}
	return nil, nil
}

func (n *Runners) refuseUnrecorded(name string) error {
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("the resources of container %s on host %s are not recorded yet: try again in a moment", name, n.Cfg.Name)}
}

// awaitsGPUs reports whether a container was lost with GPUs, and is not adopted yet. The ledger may have given them away.
func (n *Runners) awaitsGPUs(c *engine.Container) bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		lost := objects.FindLost(l, n.Cfg.Name)(c)
		return lost != nil && lost.Placement.WantsGPUs()
	})
}

// findLostInQueue returns the lost placement of a container if it has a queue entry, or nil.
func (n *Runners) findLostInQueue(container string) *ledger.Placement {
	lost := ledger.See(n.Cfg.Log, (*ledger.Ledger).LostInQueue)
	if at := slices.IndexFunc(lost, func(p *ledger.Placement) bool { return p.Container == container }); at >= 0 {
		return lost[at]
	}
	return nil
}

// readyForUser prepares the start that a user asks for, and returns the container to start.
func (n *Runners) readyForUser(ctx context.Context, r *runner, p *ledger.Placement, behind error) (id string, err error) {
	switch {
	case p.Rests():
		if id, err = n.wakeAndEquip(r, p); isFull(err) { // containers that have just ended may hold the capacity
			n.FreePlaces(ctx)
			id, err = n.wakeAndEquip(r, p)
		}
	case behind == nil:
		id, err = n.resumeAndEquip(r, p)
	case p.Occupies(), n.mayHaveOtherData(p):
		err = behind
	default:
		id = p.Container // it needs nothing that others may have
	}
	if err == nil {
		err = n.finishReady(r, p)
	}
	if err == nil {
		n.forgetStop(r)
	}
	return id, err
}

func isFull(err error) bool {
	refusal := ledger.RefusalIn(err)
	return refusal != nil && refusal.Code == ledger.Full
}

// finishReady prepares the datasets and networks of a container that has its place, and keeps it from resting before its start.
func (n *Runners) finishReady(r *runner, p *ledger.Placement) error {
	if err := n.readyData(p); err != nil {
		return err
	}
	if err := n.Objects.PrepareNetworks(p); err != nil {
		return err
	}
	n.remember(r, func(m *Memory) { m.Readied, m.Died, m.Ended = time.Now(), time.Time{}, time.Time{} })
	return nil
}

// resumeAndEquip prepares a container that has kept its place.
func (n *Runners) resumeAndEquip(r *runner, p *ledger.Placement) (id string, err error) {
	isHalted := p.IsMigrating() && !p.ShouldRun()
	isStopped := isHalted || ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayUndoStop(p) })
	if isStopped && n.recall(r).Stops == 0 { // during a stop's grace the engine starts nothing, and the stop goes on
		// A start needs no leader: the runner repeats this. But a move would leave the container stopped, and after a
		// refusal this replica may be too old to show that the container was given up.
		if err := n.undoStop(p); err != nil && (isHalted || ledger.RefusalIn(err) != nil) {
			return "", err
		}
	}
	if err := n.returnPolicy(p); err != nil {
		return "", err
	}
	return n.equip(r, p)
}

// wakeAndEquip gets a resting container a place, and prepares it.
func (n *Runners) wakeAndEquip(r *runner, p *ledger.Placement) (id string, err error) {
	n.Cfg.Crash.At(crash.WakeAsked)
	now, err := n.regain(p, false)
	switch {
	case ledger.RefusalIn(err) != nil, err != nil && p.Job != nil: // only the ledger knows whether a job may run
		return "", err
	case err != nil:
		return p.Container, n.wakeAlone(r, p, err)
	}
	n.Cfg.Crash.At(crash.WakeGranted)
	if taken := n.Ports.BusyPorts(now); taken != "" {
		err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s cannot start: port %s of host %s is in use by a process of the host", p.Name, taken, n.Cfg.Name)}
	} else if err = n.returnPolicy(now); err == nil {
		id, err = n.equip(r, now)
	}
	if err != nil {
		if kept := n.giveBack(now, p.Restart, nil); kept != nil {
			n.Log.Debug("resources of a container that did not start not released yet", "container", p.Name, "err", kept)
		}
		return "", err
	}
	return id, nil
}

// equip makes sure that a container that is about to start has the cores and GPUs of its grant.
// They may differ if it rested, also when the agent died in between.
func (n *Runners) equip(r *runner, p *ledger.Placement) (id string, err error) {
	isArchived := n.Cfg.Archive.Has(p.Container)
	if p.Grant.IsUnpinned() && len(p.Grant.GPUs) == 0 && len(p.Data) == 0 && !p.HasQueueEntry() && p.Job == nil && !isArchived && !p.WasGiven() {
		return p.Container, nil
	}
	has, err := n.Cfg.Engine.Details(n.Life, p.Container)
	if engine.IsNotFound(err) {
		return p.Container, nil // the engine says so
	}
	if err != nil {
		return "", err
	}
	n.noteDispatch(r, p, &has)
	if err := n.checkUnused(p); err != nil && !has.Running {
		return "", err
	}
	if !p.Grant.IsUnpinned() && !p.Woke.IsZero() { // others may have used its cores while it rested
		if err := n.Creator.MovePinned(n.Life); err != nil {
			return "", fmt.Errorf("free cores %s of %s: %w", p.Grant.Cores, n.Cfg.Name, err)
		}
		if !sched.CPUs(has.Cores...).Equal(p.Grant.Cores) && !isArchived {
			if err := n.Creator.SetCores(p.Container, p.Grant.Cores.List()); err != nil {
				return "", err
			}
		}
	}
	if err := n.relabelData(p, &has); err != nil {
		return "", err
	}
	again := false
	if !has.Running {
		if again, err = n.Creator.CheckSupply(p, has); err != nil {
			return "", err
		}
		hasOtherData, err := n.hasOtherData(p, &has)
		if err != nil {
			return "", err
		}
		again = again || isArchived || hasOtherData || create.HasOthersAlias(has, p) || create.HasOldSize(p, has.Resized) || has.Secrets.AreForeignTo(p.Owner)
	}
	fits := !again && hasGPUs(has, &p.Grant) && !engine.RulesOutdated(has.Rules, n.Creator.NumbersOf(p.Grant.GPUs))
	if has.Alias != "" && !again && (fits || !has.Running) {
		err := n.Creator.PointAlias(has.Alias, &p.Grant)
		if way, _ := n.GPUs.Access(0); err != nil && (engine.IsUnanswered(err) || way == engine.NoWay) {
			return "", err // a new container would not get its GPUs either
		}
		if fits = err == nil; !fits {
			n.Log.Warn("CDI does not work for a container", "container", p.Name, "err", err)
		}
	}
	hasPorts := publishes(has.Ports, p.Grant.Ports) || p.OnHostNetwork()
	if p.HasQueueEntry() && !has.Running { // it was created with what it might get
		fits = fits && hasPorts && n.Creator.HasLayout(p, &has)
	}
	if p.Job != nil && p.Job.PortsReleased { // a move out of the archive has created it with its old ports
		fits = fits && hasPorts
	}
	if !has.Running && !fits {
		return n.recreateBeside(r, p)
	}
	if !has.Running && p.Job != nil {
		return n.renew(r, p, &has)
	}
	return p.Container, nil
}

// publishes reports whether the container publishes the granted ports.
func publishes(has []engine.Port, granted []sched.Binding) bool {
	return !slices.ContainsFunc(granted, func(b sched.Binding) bool {
		return !slices.ContainsFunc(has, func(p engine.Port) bool {
			return p.Host == b.Host && p.Container == b.Container && p.Proto == b.Proto
		})
	})
}

// regain asks the ledger for a place for a resting placement. Runs says that its container runs.
func (n *Runners) regain(p *ledger.Placement, runs bool) (*ledger.Placement, error) {
	result, err := n.Record(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: n.Cfg.ID, Runs: runs}})
	if refusal := ledger.RefusalIn(err); refusal != nil {
		return nil, refusal
	}
	if err != nil {
		return nil, fmt.Errorf("start %s: reserve its resources on %s: %w", p.Name, n.Cfg.Name, err)
	}
	return result.Placement, nil
}

// hasGPUs reports whether a container was made with the granted GPUs.
func hasGPUs(has engine.Details, g *sched.Grant) bool {
	uuids := slices.DeleteFunc(slices.Clone(has.GPUs), engine.GPUFile.MatchString)
	return len(g.GPUs) == 0 || slices.Equal(slices.Sorted(slices.Values(g.GPUs)), uuids)
}

// RepeatStarts starts the containers with a restart policy that their engine has failed to start for a reason that the agent cures.
// The alias of their GPUs is missing after a reboot, and while NVIDIA's specification has a fault. The binds of their datasets lead
// nowhere after the engine's directory has moved, and those of scratch mounts after a reboot.
func (n *Runners) RepeatStarts(list []engine.Container, aliasesWritten bool) {
	for _, c := range list {
		if c.Running {
			continue
		}
		p := n.PlacementOf(c.ID)
		mayBeCured := p != nil && len(p.Data) > 0
		if c.Alias != "" {
			mayBeCured = aliasesWritten
		}
		if !mayBeCured {
			continue
		}

		isLeftBehind := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { // a restart policy moves no volume
			return slices.ContainsFunc(l.VolumesAway(p), func(o *ledger.Object) bool { return o.Destination() != n.Cfg.ID })
		})
		if p != nil && (p.Job != nil || isLeftBehind || n.GPUs.SupplyOf(p.Place().GPUs).Withheld != "") {
			continue
		}
		if c.Restart != "" || (p != nil && p.Restart != "") {
			n.Go(func() { n.repeatStart(&c) })
		}
	}
}

func (n *Runners) repeatStart(c *engine.Container) {
	has, err := n.Cfg.Engine.Details(n.Life, c.ID)
	if err != nil {
		return
	}
	lackedAlias := c.Alias != "" && strings.Contains(has.Failure, cdi.Prefix+c.Alias)
	if p := n.PlacementOf(c.ID); !lackedAlias && !n.hasFailedOnOldBind(p, &has) && !hasFailedWithoutLayer(p, &has) {
		return
	}

	r := n.use(n.keyOf(c.ID))
	defer n.leave(r)
	isDue := false
	n.remember(r, func(m *Memory) { // a start that is refused causes a reconciliation, which would try again at once
		if isDue = time.Since(m.StartRepeated) >= host.ReconcileEvery; isDue {
			m.StartRepeated = time.Now()
		}
	})
	if !isDue {
		return
	}
	var failed error
	err = n.StartContainer(n.Life, c.ID, ledger.OnPolicy, func() error { return nil }, func(id string) { failed = n.startEngine(id) })
	if err := cmp.Or(err, failed); err != nil {
		n.Log.Warn("container with a restart policy not started", "container", c.Name, "err", err)
	}
}

// launch is the only way to start a container: it calls send if the owner's rules allow that now. The caller must have the turn.
func (n *Runners) launch(container string, cause ledger.Occasion, send func(id string)) error {
	if !cause.Starts() {
		return fmt.Errorf("start container %s: unknown cause %q", ledger.Short(container), cause)
	}
	if err := n.Cfg.CheckStart(n.Life, container, cause); err != nil {
		return err
	}
	if err := n.checkSecrets(container, cause); err != nil {
		return err
	}
	if err := n.Creator.MoveBeforeStart(n.Life, container); err != nil {
		return err
	}
	if p := n.PlacementOf(container); p.HasScratch() {
		defer n.SweepLayers() // for the former layers, and for the new ones if the start fails
		if err := n.renewLayers(p, container); err != nil {
			return err
		}
	}

	send(container)
	return nil
}

// checkSecrets refuses to start a container that equip could not rid of a former owner's secrets. The new owner may have changed
// its programs.
func (n *Runners) checkSecrets(container string, cause ledger.Occasion) error {
	p := n.PlacementOf(container)
	if !p.WasGiven() {
		return nil
	}
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if engine.IsNotFound(err) {
		return nil // the engine says so
	}

	startsNothing := has.Running && cause != ledger.OnRestart
	if err != nil || startsNothing || !has.Secrets.AreForeignTo(p.Owner) {
		return err
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`container %s has the secrets of its former owner, and host %s cannot `+
		`recreate it without them, because it has --rm or the host reaches no leader: "ddocker commit" saves its files`, p.Name, n.Cfg.Name)}
}

// startEngine is what launch sends for a start without a client.
func (n *Runners) startEngine(container string) error {
	done, err := n.Cfg.PrepareStart(n.Life, container)
	if err != nil {
		return err
	}
	defer done()
	err = n.Cfg.Engine.Start(n.Life, container)
	if err == nil || engine.IsUnanswered(err) || engine.IsNotFound(err) {
		return err
	}
	return fmt.Errorf("%s (on host %s)", engine.MessageOf(err), n.Cfg.Name)
}
