package runner

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// What wakes runners: events of the engine, changes of the ledger, and reconciliations.

// NoteEvent tells a runner what has happened to its container.
func (n *Runners) NoteEvent(e engine.Event) {
	if e.Container != "" || e.Kind == "container" && slices.Contains([]string{"update", "pause", "unpause"}, e.Action) {
		if p := n.PlacementOf(cmp.Or(e.Container, e.ID)); p.FailsOver() { // its state report may have changed
			n.tell(p.ID, func(*Memory) {})
		}
	}
	if e.Kind == "container" && e.Action == "destroy" { // its placement may have gone before its end was reported
		n.SweepLayers()
	}
	if e.Kind != "container" || !slices.Contains([]string{"kill", "oom", "die", "start"}, e.Action) {
		return
	}
	p := n.PlacementOf(e.ID)
	if p == nil {
		p = n.findUnconfirmed(e.Name)
	}
	if p == nil {
		return
	}
	if e.Action == "die" {
		n.sweepLayers(p.ID)
	}
	if e.Action == "oom" {
		n.InBackground("starved "+p.ID, func() error { n.reportStarved(p); return nil })
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.find(p.ID)
	switch m := &r.memory; e.Action {
	case "kill":
		m.Killed = true
		if e.Signal == "15" {
			m.Terminated = time.Now()
		}
	case "oom":
		m.Starved = time.Now()
	case "die":
		m.Died = time.Now()
		n.wake(r)
	case "start":
		m.Died, m.Ended, m.Readied, m.Terminated, m.Starved = time.Time{}, time.Time{}, time.Time{}, time.Time{}, time.Time{}
		m.Killed, m.Preempting, m.Examined = false, false, false
		lacksFiles := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return lacksVolumes(l, p) })
		if p.Rests() || p.Stopped || p.IsFrozen() || lacksFiles { // the cluster has not started it
			m.RepairFailed = false
			n.wake(r)
		}
		if p.FailsOver() || p.Excess != nil || p.HasScratch() {
			n.wake(r)
		}
	}
}

// findUnconfirmed returns this host's placement of this name if the replica does not show its container yet, or nil.
func (n *Runners) findUnconfirmed(name string) (p *ledger.Placement) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if t, refusal := l.Resolve(n.Cfg.ID + "/" + name); refusal == nil && t.Container == "" {
			p = t.Placement
		}
	})
	return p
}

// needsRunner reports whether the ledger alone shows that something may be due for a placement of this host.
func needsRunner(p *ledger.Placement) bool {
	if isOwed := p.StopOwed || p.NeedsRemount() || p.IsOwedName(); isOwed || p.Rests() {
		return isOwed || p.IsAboveShare() // it may have ended while its host was out of the cluster
	}
	return p.Dispatched() || p.IsStopping() || p.Gang() != nil || p.Restart != "" || p.TimeLimit() > 0 || p.Excess != nil
}

// FollowLedger wakes the runners whose placements have changed, and watches the other hosts of their gangs, moves and
// preemptions. One goroutine calls it after each change of the ledger, and every [host.LookEvery].
func (n *Runners) FollowLedger() {
	var busy, moving []*ledger.Placement
	var remnants []ledger.Remnant
	var hasQueue, holdsStopped bool
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		busy = l.SelectOn(n.Cfg.ID, func(p *ledger.Placement) bool {
			return needsRunner(p) || l.MayUndoStop(p) || p.Seen.Runs || p.Bare != nil
		})
		moving = slices.DeleteFunc(l.Migrating(), func(p *ledger.Placement) bool { return !n.takesPart(p) })
		remnants, hasQueue, holdsStopped = l.Remnants(n.Cfg.ID), l.HasQueue(), !l.Rests()
	})
	if hasQueue && !n.hadQueue {
		n.WakeWaiting() // ended containers rest at once now
	}
	if n.heldStopped && !holdsStopped {
		n.Kick() // finds the containers that have ended while the setting was "hold"
	}
	n.hadQueue, n.heldStopped = hasQueue, holdsStopped
	n.mu.Lock()
	for _, p := range slices.Concat(busy, moving) {
		if r := n.find(p.ID); r.seen != p {
			r.seen = p
			n.wake(r)
		}
	}
	for _, remnant := range remnants {
		if r := n.find(remnant.Placement); r.users == 0 {
			n.wake(r)
		}
	}
	n.mu.Unlock()
	n.watchMoves(moving)
	n.watchRounds()
	n.watchNotices()
	n.watchStandbys()
	n.announceSuccessors()
}

// WakeWaiting wakes the runners that wait for a time.
func (n *Runners) WakeWaiting() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.all {
		if r.looping {
			n.wake(r)
		}
	}
}

// Review wakes the runners for which a reconciliation's lists show something that events may have missed.
func (n *Runners) Review(placed []*ledger.Placement, list []engine.Container) {
	byID := make(map[string]*engine.Container, len(list))
	for i := range list {
		byID[list[i].ID] = &list[i]
	}
	var due []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range placed {
			if c := byID[p.Container]; needsRunner(p) || (c != nil && differs(l, p, c)) {
				due = append(due, p.ID)
			}
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loadNotes()
	for _, r := range n.all {
		if r.memory.RepairFailed || r.memory.Notes != (Notes{}) {
			r.memory.RepairFailed = false
			n.wake(r)
		}
		n.dropIfUnused(r)
	}
	for _, id := range due {
		if r := n.find(id); !r.looping { // otherwise it waits for a time, and knows
			n.wake(r)
		}
	}
}

// differs reports whether a listed container is not as its placement will stay.
func differs(l *ledger.Ledger, p *ledger.Placement, c *engine.Container) bool {
	switch {
	case c.Name == host.AsideName(p, c.ID), p.FailsOver() && c.Running != p.Seen.Runs:
		return true
	case c.Running:
		return p.Rests() || p.Stopped || lacksVolumes(l, p)
	case p.Rests():
		return c.Restart != "" || (p.LacksEnd() && !c.Fresh)
	}
	return l.MayRest(p)
}

// NoteLeftover makes a runner remove a container that an interrupted recreation has left.
func (n *Runners) NoteLeftover(placement, container string) {
	n.tell(placement, func(m *Memory) { m.Leftover = container })
}

// NoteDisplaced makes the runner of a container retire it, because it was given up or started elsewhere.
func (n *Runners) NoteDisplaced(container string) { n.tell(container, func(*Memory) {}) }

// Changing returns the placements whose containers may have been recreated since they were read from the ledger, or are
// moving. A list from that time may have the old container, the new one, both or none.
func (n *Runners) Changing(placed []*ledger.Placement) map[string]bool {
	ids := map[string]bool{}
	n.mu.Lock()
	for key, r := range n.all { // first: a recreation ends after this replica shows it
		if r.memory.Recreating {
			ids[key] = true
		}
	}
	n.mu.Unlock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range placed {
			now := l.Placement(p.ID)
			isReplaced := p.IsMade() && now != nil && now.Container != p.Container
			if isReplaced || p.IsFrozen() || now.IsFrozen() {
				ids[p.ID] = true
			}
		}
	})
	return ids
}
