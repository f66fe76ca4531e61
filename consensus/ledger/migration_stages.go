package ledger

import (
	"cmp"
	"slices"
)

// Proceed takes a migration from one stage to the next. Only the node whose turn it is sends it. It changes nothing if
// the migration has ended, or is at another stage.
type Proceed struct {
	Placement string         `json:"placement"`
	Migration uint64         `json:"migration"`
	Node      string         `json:"node"`
	To        MigrationStage `json:"to"`
	// Ran and Restart come with MigrationStopping, Started with MigrationStopped: see Migration and Placement.
	Ran     bool   `json:"ran,omitempty"`
	Restart string `json:"restart,omitempty"`
	Started string `json:"started,omitempty"`
	// Container is the new one, with MigrationArrived.
	Container string `json:"container,omitempty"`
}

// Abort ends a migration that has not arrived, and gives the container back to its source. Any node may propose it.
type Abort struct {
	Placement string `json:"placement"`
	Migration uint64 `json:"migration"`
	Why       string `json:"why"`
	// Cancel says that a user asks for it, so that an [Evacuation] does not try again.
	Cancel bool `json:"cancel,omitempty"`
}

// migrationOf returns the placement if it has that migration, or nil.
func (l *Ledger) migrationOf(placement string, id uint64) *Placement {
	if p := l.placements[placement]; p.IsMigrating() && p.Migration.ID == id {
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
		return refuse(Invalid, "node %s cannot take the move of container %s to the stage %s", l.nodeName(c.Node), old.Name, c.To)
	}
	if why := l.whyObstructed(old, c.To); why != "" {
		l.abort(old, why)
		return Result{}
	}
	p, m := old.withMigration()
	switch m.Stage = c.To; c.To {
	case MigrationStopping:
		m.Ran, p.Restart = c.Ran, cmp.Or(c.Restart, p.Restart)
	case MigrationStopped:
		m.Started = c.Started
	case MigrationSwitched:
		p.Was = append(slices.Clone(p.Was), Instance{Node: p.Node, ID: p.Container})
		l.swapSides(p)
		l.giveBlocks(p)
		return Result{}
	case MigrationArrived:
		p.Container, p.Written, m.Other.Holds = c.Container, p.Written || m.Started != "", false
	case MigrationDone:
		if m.Revival != nil {
			l.displace(p)
		} else {
			l.addRemnant(Remnant{Node: m.Other.Node, Container: m.Other.Container, Started: m.Started}, p)
		}
		l.forgetOldest(p)
		l.endMigration(p, m.Ran || m.Start, "")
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
		ports = p.Grant.Ports
	}
	if p.Migration.Drain && next == MigrationStopping && n.Drained != "" {
		return "host " + n.Name + " is " + n.Closed()
	}
	if why := cmp.Or(l.ruleOut(p, n), l.findTakenPort(n, p, ports)); why != "" {
		return "host " + n.Name + " cannot take it any more: " + why
	}
	return ""
}

// recount computes what nodes hold anew. They may have left.
func (l *Ledger) recount(nodes ...string) {
	for _, id := range nodes {
		if n := l.nodes[id]; n != nil {
			l.putNode(n)
		}
	}
}

// swapSides replaces a placement by p, a copy from withMigration, on the other side of its migration.
func (l *Ledger) swapSides(p *Placement) {
	old, to := l.placements[p.ID], p.Migration.Other
	p.Migration.Other = Side{Node: old.Node, Container: old.Container, Type: old.Type, Request: old.Request, Place: *old.Place(), Holds: !old.Rests()}
	p.Node, p.Container, p.Type, p.Request, p.Grant, p.Last = to.Node, to.Container, to.Type, to.Request, to.Place, nil
	if !to.Holds {
		*p = *p.resting()
	} else if !p.HasTurn() {
		p.Preemption = nil
	}
	l.publish(old)
	l.uses.add(old, -1)
	delete(l.nodes[old.Node].held, old.ID)
	delete(l.containers, old.Container)
	l.addPlacement(l.nodes[p.Node], p)
	l.recount(old.Node, p.Node)
	l.moveHomes(p, old.Node)
}

// forgetOldest cuts the former containers of a placement's copy to maxWas. The first one stays: its ID is the one that
// the user was given.
func (l *Ledger) forgetOldest(p *Placement) {
	for len(p.Was) > maxWas {
		delete(l.containers, p.Was[1].ID)
		p.Was = slices.Delete(slices.Clone(p.Was), 1, 2)
	}
}

func (l *Ledger) abortAsked(c *Abort) Result {
	p := l.migrationOf(c.Placement, c.Migration)
	if p.HasReached(MigrationArrived) {
		return refuse(Conflict, "container %s has arrived on host %s already", p.Name, l.nodeName(p.Node))
	}
	if p != nil {
		l.abort(p, cmp.Or(c.Why, "it was cancelled"))
		if c.Cancel && p.Migration.Drain {
			l.noteCancelled(p.ID)
		}
	}
	return Result{}
}

// abort ends a migration that has not arrived.
func (l *Ledger) abort(old *Placement, why string) {
	if old.IsReviving() {
		l.abortRevival(old, why)
		return
	}
	p, m := old.withMigration()
	if old.HasReached(MigrationSwitched) {
		l.addRemnant(Remnant{Node: p.Node}, p)
		if !l.GaveUp(p.ID, p.Node) { // its engine may make the container late
			l.expired = newest(append(l.expired, p.ID+"@"+p.Node))
		}
		m.Stage, p.Was = MigrationStopped, slices.Clone(p.Was[:len(p.Was)-1])
		l.swapSides(p)
		p, m = p.withMigration()
		p.Endpoints = l.keptEndpoints(p)
		l.uses.add(l.placements[p.ID], -1)
		l.uses.add(p, 1)
		l.giveBlocks(p)
	}
	p.noteTry(m.Other.Node, l.at)
	l.endMigration(p, m.Ran, why)
}

// endMigration replaces a placement by p, a copy from withMigration, without its migration. A container that was frozen
// is called if it should run, and rests otherwise.
func (l *Ledger) endMigration(p *Placement, start bool, why string) {
	m, frozen, now := p.Migration, p.IsFrozen(), l.at.UTC()
	p.Migrated = &Migrated{ID: m.ID, From: l.nodeName(p.Source()), To: l.nodeName(p.Target()), By: m.By, At: now, Why: why}
	p.Migration = nil
	l.noteEvacuated(p, m, why)
	switch {
	case !frozen, p.Rests():
	case start && !m.Halted:
		turn := Turn{Since: now, Rank: now, Stays: true}
		if p.HasTurn() {
			turn.Since, turn.Rank = p.Turn.Since, p.Turn.Rank
		}
		p.Turn, p.Woke, p.Start = &turn, now, cmp.Or(p.Start, StartArrived) // no client is waited for
		p.Why, p.Stopped = "", false
	case l.Rests() || p.Restart != "" || p.Job != nil || p.HasTurn():
		l.publish(p)
		if p = p.resting(); m.Halted {
			p.Turn = nil
		}
	}
	l.replace(p)
	l.recount(p.Node, m.Other.Node)
}

// abortAround ends the migrations from and to a node that is being removed.
func (l *Ledger) abortAround(n *Node) {
	for _, p := range l.Migrating() {
		if (p.Source() == n.Node || p.Target() == n.Node) && !p.HasReached(MigrationArrived) {
			l.abort(p, "host "+n.Name+" was removed from the cluster")
		}
	}
	l.remnants = except(l.remnants, func(r *Remnant) bool { return r.Node == n.Node })
}

// restMigrating is what a Rest does to the migration of its placement. It reports whether the rest must not go on.
func (l *Ledger) restMigrating(old *Placement, c *Rest) (done bool) {
	if !old.IsMigrating() {
		return false
	}
	if c.Quit {
		p, m := old.withMigration()
		m.Halted = true
		p.Stopped = p.Stopped || c.Stop && (p.HasTurn() || l.MayRequeue(p))
		if p.Turn = nil; old.Called() {
			p.Preemption = nil
		}
		l.replace(p)
	}
	return c.Quit || old.IsFrozen()
}

// wakeMigrating is what a Wake does to the migration of its placement. A container may get a place on its source if it has one on
// its target. One that runs without that stays where it is.
func (l *Ledger) wakeMigrating(old *Placement, c *Wake) *Refusal {
	switch {
	case !old.IsMigrating():
	case old.IsFrozen() && !c.Runs, !old.Migration.Other.Holds && !c.Runs && !c.Wait, old.HasReached(MigrationSwitched):
		return l.RefuseMigrating(old)
	case c.Runs && old.Rests():
		l.abort(old, "it was started on host "+l.nodeName(old.Node)+" with plain docker")
	default:
		p, m := old.withMigration()
		m.Halted = false
		l.replace(p)
	}
	return nil
}
