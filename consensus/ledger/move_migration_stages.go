package ledger

import (
	"cmp"
	"slices"

	"ddocker/sched"
)

// Proceed takes a migration from one stage to the next. Only the node whose turn it is sends it. It changes nothing if
// the migration has ended, or is at another stage.
type Proceed struct {
	Placement string         `json:"placement"`
	Migration uint64         `json:"migration"`
	Node      string         `json:"node"`
	To        MigrationStage `json:"to"`
	// Ran and Restart come with MigrationStopping, End with MigrationStopped, and Started with both: see Migration and Placement.
	Ran     bool   `json:"ran,omitempty"`
	Restart string `json:"restart,omitempty"`
	Started string `json:"started,omitempty"`
	End     *End   `json:"end,omitempty"`
	// Container is the new one, with MigrationArrived.
	Container string `json:"container,omitempty"`
	// Linked comes with MigrationDone. It says that the container has got the very files of the node's restore points.
	Linked bool `json:"linked,omitempty"`
}

// Abort ends a migration, and gives the container back to its source. Once the container has arrived, only a failure can do
// that, not a user. Any node may propose it.
type Abort struct {
	Placement string `json:"placement"`
	Migration uint64 `json:"migration"`
	Why       string `json:"why"`
	// Cancel says that a user asks for it, so that neither an [Evacuation] nor the queue tries again.
	Cancel bool `json:"cancel,omitempty"`
}

// migrationOf returns the placement if it has that migration, or nil.
func (l *Ledger) migrationOf(placement string, id uint64) *Placement {
	if p := l.Placement(placement); p.IsMigrating() && p.Migration.ID == id {
		return p
	}
	return nil
}

// withMigration returns a copy of the placement with a copy of its Migration, both to be changed.
func (p *Placement) withMigration() (*Placement, *Migration) {
	now, m := *p, *p.Migration
	now.Migration = &m
	return &now, &m
}

func (l *Ledger) proceed(c *Proceed) Result {
	old := l.migrationOf(c.Placement, c.Migration)
	if old == nil || c.To.order() != old.Migration.Stage.order()+1 {
		return Result{}
	}
	sender := old.Target()
	if c.To == MigrationStopping || c.To == MigrationStopped {
		sender = old.Source()
	}
	if c.Node != sender || c.To == MigrationArrived && c.Container == "" {
		return refuse(Invalid, "node %s cannot take the move of container %s to the stage %s", l.NodeName(c.Node), old.Name, c.To)
	}
	p, m := old.withMigration()
	if c.To == MigrationStopping && p.Rests() && !p.WillRun() { // it may have ended meanwhile, and then stays as it is
		m.Other.Holds, m.Other.Kept = false, p.Grant.Ports
	}
	if why := l.whyObstructed(p, c.To); why != "" {
		l.abort(old, why)
		return Result{}
	}
	switch m.Stage = c.To; c.To {
	case MigrationStopping:
		m.Ran, p.Restart = c.Ran, cmp.Or(c.Restart, p.Restart)
		// In old logs, the last start before a move was not recorded.
		if !l.replaysBelow(17) {
			m.Started = c.Started
		}
	case MigrationStopped:
		if m.Started, m.End = c.Started, c.End; m.Ran {
			p.spend(c.End)
			l.endAttempt(p, c.End, causeMove)
		}
	case MigrationSwitched:
		p.Was = append(slices.Clone(p.Was), Instance{Node: p.Node, ID: p.Container})
		l.switchVolumes(p)
		l.swapSides(p)
		l.giveBlocks(p)
		return Result{}
	case MigrationArrived:
		p.Container, p.Written = c.Container, p.Written || m.Started != ""
	case MigrationDone:
		if m.Restore != nil {
			if m.Restore.Point == nil {
				l.keepUnusedCopy(p)
			}
			l.displace(p)
			l.setAliases(m.Restore.Aliases)
			if l.endFailover(p); !m.Restore.Failover { // its client starts it next
				l.setSettling(p, settleTime)
			}
		} else {
			l.addRemnant(Remnant{Node: m.Other.Node, Container: m.Other.Container, Started: m.Started}, p)
		}
		l.forgetOldest(p)
		if p.Waits() && p.QueueEntry.Relocation != nil && m.Restore == nil { // its terms were for the old container
			entry := *p.QueueEntry
			entry.Relocation, p.QueueEntry = nil, &entry
		}
		if m.Start && !m.Ran && !p.HasQueueEntry() {
			p.changeJob((*Job).beginAgain) // as by a Wake
		}
		l.endMigration(p, m.Ran || m.Start, "")
		if m.Restore != nil {
			l.passRestoredNames(p, m.Restore, c.Linked)
			return Result{}
		}
		l.swapBackupHost(l.Placement(p.ID), old.Source())
		for _, v := range m.Volumes {
			l.swapBackupHost(l.Object(Volume, v.Name), old.Source())
		}
		return Result{}
	}
	l.replace(p)
	l.recount(p.Node, m.Other.Node)
	return Result{}
}

// whyObstructed says what has come in the way of a migration since it began. That is asked before the container is
// stopped, and again before the switch.
func (l *Ledger) whyObstructed(p *Placement, next MigrationStage) string {
	if next != MigrationStopping && next != MigrationSwitched {
		return ""
	}
	to := &p.Migration.Other
	n, ports := l.nodes[to.Node], to.Place.Ports
	if !to.Holds {
		ports = to.Kept
	}
	if p.Migration.Drain && next == MigrationStopping && n.Drained != "" {
		return "host " + n.Name + " is " + n.Unschedulable()
	}
	if d := n.DrainUnder(&to.Place); d != nil && to.Holds && next == MigrationStopping {
		return n.DescribeDrain(d)
	}
	why := cmp.Or(l.findTakenPort(n, p, ports), l.findTakenName(p.Migration))
	if x, isOut := l.Eligibility(p, ForMove).AtLeast(Lasting).RulesOut(n); isOut {
		why = x.Reason()
	}
	if why != "" {
		return "host " + n.Name + " cannot take it any more: " + why
	}
	return ""
}

// recount recomputes what nodes hold. They may have left.
func (l *Ledger) recount(nodes ...string) {
	for _, id := range nodes {
		if n := l.nodes[id]; n != nil {
			l.putNode(n)
		}
	}
}

// swapSides replaces a placement by p, a copy from withMigration, on the other side of its migration.
func (l *Ledger) swapSides(p *Placement) {
	old, to := l.Placement(p.ID), p.Migration.Other
	p.Migration.Other = Side{Node: old.Node, Container: old.Container, Type: old.Type, Request: old.Request, Place: *old.Place(), Holds: !old.Rests()}
	if old.Rests() {
		p.Migration.Other.Kept = old.Grant.Ports
	}
	p.Node, p.Container, p.Type, p.Request, p.Grant, p.Last = to.Node, to.Container, to.Type, to.Request, to.Place, nil
	p.Archive = nil
	if !to.Holds {
		p.Grant, p.Last = sched.Grant{Ports: to.Kept}, &to.Place
	} else if !p.HasQueueEntry() {
		p.Preemption = nil
	}
	l.lift(old)
	l.addPlacement(l.nodes[p.Node], p)
	l.recount(old.Node, p.Node)
	l.moveHomes(p, old.Node)
}

// lift takes a placement off its node. The caller must put it on another one.
func (l *Ledger) lift(p *Placement) {
	l.unpack(p.ID)
	l.publish(p)
	l.uses.add(p, -1)
	delete(l.nodes[p.Node].held, p.ID)
	delete(l.containers, p.Container)
}

// forgetOldest cuts the former containers of a placement's copy to maxWas. The first one stays: its ID is the one that
// the user was given.
func (l *Ledger) forgetOldest(p *Placement) {
	for len(p.Was) > maxWas {
		l.unpack(p.ID)
		delete(l.containers, p.Was[1].ID)
		p.Was = slices.Delete(slices.Clone(p.Was), 1, 2)
	}
}

func (l *Ledger) abortAsked(c *Abort) Result {
	p := l.migrationOf(c.Placement, c.Migration)
	if l.IsCommitted(p) || (c.Cancel && p.HasReached(MigrationArrived)) {
		return refuse(Conflict, "container %s has arrived on host %s already", p.Name, l.NodeName(p.Node))
	}
	if now := l.Placement(c.Placement); c.Cancel && now != nil && now.Migrated != nil && now.Migrated.ID == c.Migration && now.Migrated.Why == "" {
		return refuse(Conflict, "container %s has arrived on host %s already", now.Name, now.Migrated.To)
	}
	if p != nil {
		l.abort(p, cmp.Or(c.Why, "it was cancelled"))
		if c.Cancel && p.Migration.Drain {
			l.noteCancelled(p.ID)
		}
		if c.Cancel { // otherwise it would be dispatched away again
			// In old logs, no job moved unasked, so there was nothing to decline.
			l.changeQueueEntry(p.ID, func(t *QueueEntry) { t.Relocation, t.Declined = nil, !l.replaysBelow(21) })
		}
	}
	return Result{}
}

// abort ends a migration, and gives the container back to its source: see mayGoBack.
func (l *Ledger) abort(old *Placement, why string) {
	if old.IsRestoring() {
		l.abortContainerRestore(old, why)
		return
	}
	p, m := old.withMigration()
	if old.HasReached(MigrationSwitched) {
		l.addRemnant(Remnant{Node: p.Node}, p)
		if !l.GaveUp(p.ID, p.Node) { // its engine may make the container late
			l.expired = newest(append(l.expired, p.ID+"@"+p.Node))
		}
		m.Stage, p.Was = MigrationStopped, slices.Clone(p.Was[:len(p.Was)-1])
		added := m.revertVolumes(p)
		l.swapSides(p)
		l.dropUnused(added)
		p, m = p.withMigration()
		p.Endpoints = l.keptEndpoints(p)
		l.uses.add(l.Placement(p.ID), -1)
		l.uses.add(p, 1)
		l.giveBlocks(p)
	}
	p.noteTry(m.Other.Node, l.at)
	l.endMigration(p, m.Ran, why)
	if old.RelocatesUnasked() {
		l.returnVictims(old.ID)
	}
}

// endMigration replaces a placement by p, a copy from withMigration, without its migration. A container that was frozen
// is dispatched if it should run, and rests otherwise.
func (l *Ledger) endMigration(p *Placement, start bool, why string) {
	m, frozen, now := p.Migration, p.IsFrozen(), l.at.UTC()
	p.Migrated = &Migrated{ID: m.ID, From: l.NodeName(p.Source()), To: l.NodeName(p.Target()), By: m.By, At: now, End: p.EndBeforeMove(), Why: why}
	// In old logs, the last start before a move was not recorded.
	if !l.replaysBelow(17) {
		p.Migrated.Started = m.Started
	}
	if why == "" {
		l.leaveOriginals(p)
	}
	start = start && p.ShouldRun()
	p.Migration = nil
	l.noteEvacuated(p, m, why)
	switch {
	case !frozen, p.Rests():
	case start:
		entry := QueueEntry{Since: now, Rank: now, Stays: true}
		if p.HasQueueEntry() {
			entry.Since, entry.Rank = p.QueueEntry.Since, p.QueueEntry.Rank
		}
		p.QueueEntry, p.Woke, p.Start = &entry, now, cmp.Or(p.Start, StartArrived) // no client is waited for
		p.Why, p.Stopped, p.Waited = "", false, now.Sub(entry.Since)
	case l.Rests() || p.Restart != "" || p.Job != nil || p.HasQueueEntry():
		l.publish(p)
		if p = p.resting(); m.Halted {
			p.QueueEntry = nil
		}
	}
	l.replace(p)
	l.recount(p.Node, m.Other.Node)
}

// IsCommitted reports whether the move of a placement, which may be nil, can only be finished. A new container that has arrived
// is not started before the move is done, so the old one can still take over, if there is one.
func (l *Ledger) IsCommitted(p *Placement) bool {
	if !p.HasReached(MigrationArrived) {
		return false
	}
	// In old logs, a move that had arrived could not be aborted.
	return l.replaysBelow(17) || p.IsRestoring() || !l.mayGoBack(p)
}

// mayGoBack reports whether the old container of a migration can still be the placement's.
func (l *Ledger) mayGoBack(p *Placement) bool {
	return l.nodes[p.Source()] != nil || p.IsRestoring() && p.Migration.Restore.Lost
}

// fallBack aborts a migration that has switched, because the new container is not there. It reports whether it did.
func (l *Ledger) fallBack(p *Placement) bool {
	if !p.HasReached(MigrationSwitched) || !l.mayGoBack(p) {
		return false
	}
	l.abort(p, "the new container on host "+l.NodeName(p.Node)+" was removed, or could not be made")
	return true
}

// endLost ends the migration, if any, of a placement whose container is about to be lost, and returns the placement. One that
// was stopped for the migration waits in the queue if it comes back, and keeps its restart policy.
func (l *Ledger) endLost(p *Placement, why string) *Placement {
	if !p.IsMigrating() {
		return p
	}
	if l.mayGoBack(p) {
		l.abort(p, why)
	} else {
		now, m := p.withMigration()
		l.endMigration(now, m.Ran || m.Start, "")
	}
	if p = l.Placement(p.ID); p.Dispatched() {
		l.publish(p)
		p = l.replace(p.resting()).Placement
		l.recount(p.Node)
	}
	return p
}

// abortAround ends the migrations from and to a node that is being removed. A container that has arrived needs no source.
func (l *Ledger) abortAround(n *Node) {
	for _, p := range l.Migrating() {
		why := "host " + n.Name + " was removed from the cluster"
		switch source, target := p.Source(), p.Target(); {
		case target == n.Node && source != target && l.mayGoBack(p):
			l.abort(p, why)
		case target == n.Node, source == n.Node && !p.HasReached(MigrationArrived):
			l.endLost(p, why)
		}
	}
	l.remnants = except(l.remnants, func(r *Remnant) bool { return r.Node == n.Node })
}

// restMigrating is what a Rest does to the migration of its placement. It reports whether the rest must not go on.
func (l *Ledger) restMigrating(old *Placement, c *Rest) (done bool) {
	if !old.IsMigrating() {
		return false
	}
	if c.Quit && (c.Stop || old.HasQueueEntry()) {
		p, m := old.withMigration()
		m.Halted, p.QueueEntry = true, nil
		p.Stopped = p.Stopped || c.Stop && (old.HasQueueEntry() || l.MayRequeue(old) && !old.Rests())
		if old.HasQueueEntry() {
			p.Why = c.Why
		}
		if old.Dispatched() {
			p.Preemption = nil
		}
		l.replace(p)
	}
	return c.Quit || old.IsFrozen()
}

// wakeMigrating returns the placement with which a Wake goes on, or the refusal. A container may get a place on its source if
// it has one on its target. One that runs without that stays where it is.
func (l *Ledger) wakeMigrating(old *Placement, c *Wake) (*Placement, *Refusal) {
	if c.Relocation != nil {
		if err := c.Relocation.Request.Check(); err != nil {
			return nil, refuse(Invalid, "invalid request for container %s: %v", old.Name, err).Refusal
		}
	}
	switch {
	case !old.IsMigrating():
		return old, nil
	case old.IsFrozen() && !c.Runs, !old.Migration.Other.Holds && !c.Runs && !c.Wait, old.HasReached(MigrationSwitched):
		return nil, l.RefuseMigrating(old)
	case c.Runs && old.Rests():
		l.abort(old, "it was started on host "+l.NodeName(old.Node)+" with plain docker")
		return l.Placement(old.ID), nil
	}
	p, m := old.withMigration()
	if m.Halted = false; !p.Rests() { // otherwise only if the Wake is granted
		l.replace(p)
	}
	return p, nil
}
