package runner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/sched"
)

// A container that has ended rests: others may have its cores, memory, cards and the ports that it
// named. Before it starts again, its host asks the ledger for a place.

const (
	// RestAfter is how long a container must have ended before its place is free, so that a restart
	// or a container that crashes again and again costs the log nothing.
	RestAfter = 10 * time.Second
	// StartWithin is how long a container that was never started keeps its place.
	StartWithin = 10 * time.Minute
)

// RestLoop makes containers rest that have ended, until ctx ends.
func (n *Runners) RestLoop(ctx context.Context) {
	since := map[string]time.Time{}
	for {
		var wait time.Duration
		since, wait = n.restEnded(ctx, since)
		due := time.NewTimer(wait)
		select {
		case <-n.ended:
			clock.Sleep(ctx, time.Second) // engines tell that a container ends before they list it as ended
		case <-due.C:
		case <-ctx.Done():
		}
		due.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// restEnded makes the containers rest whose time has come. Since says when each container that does
// not run was first seen so, by ID. RestEnded returns this map anew, and how long to wait for the
// next container.
func (n *Runners) restEnded(ctx context.Context, since map[string]time.Time) (map[string]time.Time, time.Duration) {
	now, next, died := time.Now(), host.ReconcileEvery, n.RecentDeaths()
	seen := map[string]time.Time{}
	placed := n.mayRest()
	if len(placed) == 0 {
		return seen, RestAfter // the setting may change
	}
	list, err := n.Cfg.Engine.ContainersByID(ctx, slices.Collect(maps.Keys(placed))...)
	if err != nil {
		return since, host.ObserveEvery
	}
	for _, c := range list {
		p := placed[c.ID]
		if p == nil {
			continue
		}
		at, ended := died[c.ID]
		if c.Running {
			if ended { // a busy engine lists it as running for a while
				next = min(next, max(at.Add(RestAfter).Sub(now), time.Second))
			}
			continue
		}
		if !ended {
			at = cmp.Or(since[c.ID], now)
		}
		seen[c.ID] = at
		wait := at.Add(RestAfter).Sub(now)
		if !ended && !since[c.ID].Equal(at) {
			n.RestSoon(c.ID) // its event was missed
		}
		if c.Fresh && p.Job == nil {
			wait = max(wait, c.Created.Add(StartWithin).Sub(now))
		}
		if wait <= 0 {
			if n.restOne(c.ID) {
				n.forgetDeath(c.ID, at)
				delete(seen, c.ID) // it may get a place again before the next look
				continue
			}
			wait = host.RetryEvery
		}
		if wait > 0 {
			next = min(next, wait)
		}
	}
	return seen, next
}

// NoteEvent records since when a container has not run, by an event of the engine.
func (n *Runners) NoteEvent(e engine.Event) {
	switch e.Action {
	case "kill":
		n.changeRun(e.ID, func(run *lastRun) { run.killed, run.terminated = true, run.terminated || e.Signal == "15" })
	case "oom":
		n.changeRun(e.ID, func(run *lastRun) { run.starved = true })
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	switch e.Action {
	case "die":
		n.died[e.ID] = time.Now()
	case "start", "destroy":
		delete(n.died, e.ID)
		delete(n.runs, e.ID)
	}
}

// LookForEnded makes RestLoop look soon.
func (n *Runners) LookForEnded() {
	select {
	case n.ended <- struct{}{}:
	default:
	}
}

// forgetDeath forgets the end of a container at that time, but not a later one.
func (n *Runners) forgetDeath(container string, at time.Time) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.died[container].Equal(at) {
		delete(n.died, container)
	}
}

// RecentDeaths returns when containers have ended that have not started since, by ID. It forgets those that
// ended long ago: the event of their start may have been lost.
func (n *Runners) RecentDeaths() map[string]time.Time {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	maps.DeleteFunc(n.died, func(_ string, at time.Time) bool { return time.Since(at) > host.ReconcileEvery })
	return maps.Clone(n.died)
}

// mayRest returns the placements of this node that hold something for their containers and may give
// it back, by container.
func (n *Runners) mayRest() map[string]*ledger.Placement {
	placed := map[string]*ledger.Placement{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.Placed(n.Cfg.ID) {
			if l.MayRest(p) {
				placed[p.Container] = p
			}
		}
	})
	return placed
}

// restOne frees the place of a container unless it has been started meanwhile. It reports whether
// nothing is left to do.
func (n *Runners) restOne(container string) bool {
	if _, ok := n.tryLockContainer(container); !ok {
		return false // it is being started or changed
	}
	defer n.unlockContainer(container)
	return n.restLocked(container, func(has *engine.Fixed) bool { return !has.Running })
}

// restLocked is restOne for a locked container. Ended reports whether it has ended.
func (n *Runners) restLocked(container string, ended func(*engine.Fixed) bool) bool {
	p := n.PlacementOf(container)
	if !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRest(p) }) {
		return true
	}
	has, err := n.Cfg.Engine.Fixed(n.Life, container)
	if err != nil || !ended(&has) {
		return engine.IsNotFound(err) || err == nil
	}
	if p.IsStopping() {
		n.auditPreemption(p) // it may have ended before its signal
	}
	if err = n.recordHalt(p); err == nil {
		err = n.giveBack(p, has.Restart, endOf(p, &has, n.runOf(container), n.Cfg.Machine.GPUs()))
	}
	if err != nil {
		n.Log.Debug("place of an ended container not free yet", "container", p.Name, "err", err)
		return false
	}
	n.Log.Info("container rests: its place is free", "container", p.Name)
	if p.Job == nil || !p.Grant.Shares() { // a reconciliation lists all containers, which is too much for each member of a sweep
		n.Kick() // others may use its cores
	}
	return true
}

// giveBack frees a placement's place in the ledger, and then takes the restart policy from the
// container: the engine must not start it without a place. End is nil if it has not run on this place.
func (n *Runners) giveBack(p *ledger.Placement, policy string, end *ledger.End) error {
	rest := &ledger.Rest{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, Restart: policy}
	if end != nil {
		rest.End, rest.Woke = end, p.Woke
	}
	if _, err := n.Record(ledger.Command{Rest: rest}); err != nil {
		return err
	}
	n.forgetAlone(p)
	n.Cfg.Crash.At(crash.RestFreed)
	// The ledger ignores a rest that a stale replica has proposed. Then only the engine has the policy.
	if now := n.Placement(p.ID); policy == "" || now == nil || now.Restart == "" {
		return nil
	}
	return n.setRestart(p.Container, "")
}

// SettleResting repairs what a crash or a start outside the cluster has left: a resting container
// with a restart policy, one that runs, or a job whose end is not recorded.
func (n *Runners) SettleResting(placed []*ledger.Placement, list []engine.Container) {
	for _, p := range placed {
		at := slices.IndexFunc(list, func(c engine.Container) bool { return c.ID == p.Container })
		if !p.Rests() || at < 0 {
			continue
		}
		if _, ok := n.tryLockContainer(p.Container); !ok {
			continue
		}
		var err error
		switch c := &list[at]; {
		case c.Running:
			if err = n.adopt(p); err == nil {
				n.forgetAlone(p)
			}
		case p.LacksEnd() && !c.Fresh:
			n.recordLateEnd(p)
		case c.Restart != "" && n.PlacementOf(p.Container) == p:
			err = n.takePolicy(p, c.Restart)
			n.forgetAlone(p)
		default:
			n.forgetAlone(p)
		}
		n.unlockContainer(p.Container)
		if err != nil {
			n.Log.Warn("container runs, but its place was given away", "container", p.Name, "err", err)
		}
	}
}

// takePolicy takes the restart policy from a resting container. The ledger must have it first.
func (n *Runners) takePolicy(p *ledger.Placement, policy string) error {
	if p.Restart == "" {
		ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
		defer cancel()
		keep := &ledger.Rest{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, Restart: policy}
		if _, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Rest: keep}); err != nil {
			return err
		}
	}
	return n.setRestart(p.Container, "")
}

// Ready prepares a container of this node that is about to start. If it rests, it gets a place
// again. Ready returns the ID of the container to start, which is a new one if its cards have
// changed. The caller must call done when the engine has answered the start.
func (n *Runners) Ready(ctx context.Context, container string) (id string, done func(), err error) {
	if err := n.lockContainer(ctx, container); err != nil {
		return "", nil, err
	}
	if n.runOf(container).examined {
		if err := n.KeepHere(ctx, container); err != nil {
			n.unlockContainer(container)
			return "", nil, err
		}
	}
	// A replica that is older than this node's entry may also be older than the setting.
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.Rests() || l.Settings().Limits != nil || l.Node(n.Cfg.ID) == nil }) || n.IsJob(container) {
		err = n.CatchUp()
	}
	if frozen := n.CheckUnfrozen(container); frozen != nil {
		n.unlockContainer(container)
		return "", nil, frozen
	}
	p := n.PlacementOf(container)
	if p == nil {
		p, err = n.findPlacement(container, err)
	}
	if now := n.madeAnew(container); now != "" {
		n.unlockContainer(container)
		return n.Ready(ctx, now)
	}
	switch {
	case p == nil:
		id, err = container, cmp.Or(n.movedOn(container), err)
	case err != nil && !p.Occupies() && !p.Rests():
		id, err = container, nil // it needs nothing that others may have
	case err == nil || p.Rests():
		id, err = n.ready(p)
	}
	if err == nil && p != nil {
		err = n.Objects.PrepareNetworks(p)
	}
	if err != nil {
		n.unlockContainer(container)
		return "", nil, err
	}
	n.changeRun(id, func(run *lastRun) { run.readied = time.Now() })
	return id, func() { n.unlockContainer(container) }, nil
}

// IsJob reports whether a container of this node is a member of a job.
func (n *Runners) IsJob(container string) bool {
	p := n.PlacementOf(container)
	return p != nil && p.Job != nil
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
	reserved := func(l *ledger.Ledger) *ledger.Placement { return l.Placement(made.Placement) }
	holds := func(p *ledger.Placement) bool { return p.State() == ledger.StateHolding && p.Node == n.Cfg.ID }
	if p := ledger.See(n.Cfg.Log, reserved); p == nil && !made.Waits {
		return nil, nil
	} else if holds(p) { // only its confirmation is missing
		return nil, n.checkUnused(p)
	}
	n.Current.Store(false)
	if err := n.CatchUp(); err != nil {
		return nil, err
	}
	if p := n.PlacementOf(container); p != nil {
		return p, nil
	}
	// One that stood in line when it was lost has cards that are not its own, until it is adopted and called.
	if p := cmp.Or(ledger.See(n.Cfg.Log, reserved), n.findLostInLine(container)); p != nil && !holds(p) && (p.Patient || p.HasTurn()) && p.Name == made.Name {
		return nil, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s has no place on host %s yet: try again in a moment", p.Name, n.Cfg.Name)}
	}
	return nil, nil
}

// findLostInLine returns the lost placement of a container if it has a turn, or nil.
func (n *Runners) findLostInLine(container string) *ledger.Placement {
	lost := ledger.See(n.Cfg.Log, (*ledger.Ledger).LostInLine)
	if at := slices.IndexFunc(lost, func(p *ledger.Placement) bool { return p.Container == container }); at >= 0 {
		return lost[at]
	}
	return nil
}

// madeAnew returns the container that has taken the place of this one on this host, or "".
func (n *Runners) madeAnew(container string) (now string) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		t, refusal := l.Resolve(container)
		if refusal == nil && t.Placement != nil && t.Node == n.Cfg.ID && t.Container != container && t.Placement.Had(container) {
			now = t.Container
		}
	})
	return now
}

func (n *Runners) ready(p *ledger.Placement) (id string, err error) {
	n.takeNameBack(p)
	if p.IsStoppedInPlace() {
		if _, err := n.regain(p, false); err != nil { // it needs no leader to start
			n.Log.Warn("container starts, but will not return by itself if it makes way", "container", p.Name, "err", err)
		}
	}
	if !p.Rests() {
		if p.IsMigrating() && p.Migration.Halted { // it shall run on its target again
			if _, err := n.regain(p, false); err != nil {
				return "", err
			}
		}
		return n.equip(p)
	}
	// First the restart policy: afterwards the ledger does not have it any more.
	if p.Restart != "" {
		if err := n.setRestart(p.Container, p.Restart); err != nil {
			return "", err
		}
	}
	n.Cfg.Crash.At(crash.WakeAsked)
	now, err := n.regain(p, false)
	if ledger.RefusalIn(err) != nil || err != nil && p.Job != nil { // only the ledger knows whether a job may run
		n.Kick() // takes the policy back
		return "", err
	}
	if err != nil {
		return p.Container, n.wakeAlone(p, err)
	}
	n.Cfg.Crash.At(crash.WakeGranted)
	if taken := n.Ports.BusyPorts(now); taken != "" {
		err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s cannot start: port %s of host %s is in use by a process of the host", p.Name, taken, n.Cfg.Name)}
	} else {
		id, err = n.equip(now)
	}
	if err != nil {
		if kept := n.giveBack(now, p.Restart, nil); kept != nil {
			n.Log.Debug("place of a container that did not start not free yet", "container", p.Name, "err", kept)
		}
		return "", err
	}
	return id, nil
}

// equip makes sure that a container that is about to start has the cores and cards of its grant.
// They may differ if it rested, also when the agent died in between.
func (n *Runners) equip(p *ledger.Placement) (id string, err error) {
	if p.Grant.Shares() && len(p.Grant.GPUs) == 0 && !p.HasTurn() {
		return p.Container, nil
	}
	has, err := n.Cfg.Engine.Fixed(n.Life, p.Container)
	if engine.IsNotFound(err) {
		return p.Container, nil // the engine says so
	}
	if err != nil {
		return "", err
	}
	n.noteCall(p, &has)
	if err := n.checkUnused(p); err != nil && !has.Running {
		return "", err
	}
	if !p.Grant.Shares() && !p.Woke.IsZero() { // others may have used its cores while it rested
		if err := n.Creator.MovePinned(n.Life); err != nil {
			return "", fmt.Errorf("free cores %s of %s: %w", p.Grant.Cores, n.Cfg.Name, err)
		}
		if !sched.CPUs(has.Cores...).Equal(p.Grant.Cores) {
			if err := n.Creator.SetCores(p.Container, p.Grant.Cores.List()); err != nil {
				return "", err
			}
		}
	}
	anew := false
	if !has.Running {
		if anew, err = n.Creator.CheckSupply(p, has); err != nil {
			return "", err
		}
		anew = anew || create.HasOthersAlias(has, p)
	}
	fits := !anew && hasCards(has, &p.Grant) && !engine.RulesOutdated(has.Rules, n.Creator.NumbersOf(p.Grant.GPUs))
	if has.Alias != "" && !anew && (fits || !has.Running) {
		err := n.Creator.PointAlias(has.Alias, p.Grant.GPUs)
		if way, _ := n.Cards.Access(0); err != nil && (engine.IsUnanswered(err) || way == engine.NoWay) {
			return "", err // a new container would not get its cards either
		}
		if fits = err == nil; !fits {
			n.Log.Warn("CDI does not work for a container", "container", p.Name, "err", err)
		}
	}
	if !has.Running && (!fits || p.HasTurn() && (!publishes(has.Ports, p.Grant.Ports) && !p.OnHostNetwork() || !n.Creator.HasLayout(p, &has))) {
		return n.remake(p)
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
		return nil, fmt.Errorf("start %s: ask for its place on %s: %w", p.Name, n.Cfg.Name, err)
	}
	return result.Placement, nil
}

// hasCards reports whether a container was made with the granted cards.
func hasCards(has engine.Fixed, g *sched.Grant) bool {
	uuids := slices.DeleteFunc(slices.Clone(has.GPUs), engine.CardFile.MatchString)
	return len(g.GPUs) == 0 || slices.Equal(slices.Sorted(slices.Values(g.GPUs)), uuids)
}

// setRestart changes the restart policy of a container that may be running.
func (n *Runners) setRestart(container, policy string) error {
	if err := n.Creator.KeepCards(n.Life, container); err != nil {
		return err
	}
	return n.Cfg.Engine.SetRestart(n.Life, container, policy)
}
