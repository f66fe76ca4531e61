package drain

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// A host may have years of archived members, and each move makes a container. So they stay, unless the order takes them along.

const (
	// maxEnded is how many ended members move like other containers. More are a backlog, which counts as archived.
	maxEnded = 50
	// Archived members wait while a host has maxArrived moved members in its engine. A member counts for arrivalPatience,
	// because the host may never archive it.
	maxArrived      = 30
	arrivalPatience = 5 * time.Minute
	// maxStuck is how many of the archived members that cannot move are listed with their reasons.
	maxStuck = 50
)

// backlog has the members that a node has yet to archive, such as after an upgrade, by their placements' IDs.
type backlog map[string]*ledger.Placement

func findBacklog(l *ledger.Ledger, node string) backlog {
	ended := l.SelectOn(node, l.MayArchive)
	if len(ended) <= maxEnded {
		return nil
	}

	b := make(backlog, len(ended))
	for _, p := range ended {
		b[p.ID] = p
	}
	return b
}

func (b backlog) has(p *ledger.Placement) bool { return b[p.ID] != nil }

// listUnarchived returns the placements that every drain moves from a node.
func listUnarchived(l *ledger.Ledger, node string) []*ledger.Placement {
	return slices.DeleteFunc(l.Live(node), findBacklog(l, node).has)
}

// listArchived returns the IDs of a node's other placements, in the order of their moves.
func listArchived(l *ledger.Ledger, node string) []string {
	return append(l.DormantIDs(node), slices.Sorted(maps.Keys(findBacklog(l, node)))...)
}

// findHeldVolumes returns a function that reports whether a volume is mounted by a container that the drain should move.
func findHeldVolumes(l *ledger.Ledger, node string) func(*ledger.Object) bool {
	if n := l.Node(node); n != nil && n.Evacuation != nil && n.Evacuation.Archived {
		return func(o *ledger.Object) bool { return l.UsedOn(o, node) }
	}

	isHeld := map[string]bool{}
	for _, p := range listUnarchived(l, node) {
		for _, name := range p.Volumes {
			isHeld[name] = true
		}
	}
	return func(o *ledger.Object) bool { return isHeld[o.Name] }
}

// findArchivedImages returns the IDs of the images that a node has for its archived members. They travel with the members.
func findArchivedImages(l *ledger.Ledger, node string) map[string]bool {
	ids := map[string]bool{}
	for _, id := range l.ArchiveBases(node) {
		ids[id] = !slices.ContainsFunc(l.ImageNames(id), func(name string) bool { return !ledger.IsBaseName(name) })
	}
	for _, p := range findBacklog(l, node) {
		ids[p.ImageID] = ledger.IsCodeName(p.Image)
	}
	return ids
}

// planArchived returns the moves of the next few archived members. A member that was refused waits for the next round.
func (r *round) planArchived() (tasks []task) {
	now := time.Now()
	if len(r.unvisited) == 0 && !now.Before(r.nextVisit) {
		r.Cfg.Log.View(func(l *ledger.Ledger) { r.unvisited = listArchived(l, r.Cfg.Self) })
		r.nextVisit = now.Add(planLife + time.Duration(len(r.unvisited))*planLifeEach)
	}
	if len(r.unvisited) == 0 || ledger.See(r.Cfg.Log, hasCrowdedEngine) {
		return nil
	}

	for ; len(r.unvisited) > 0 && len(tasks) < 2*atOnce; r.unvisited = r.unvisited[1:] {
		if member := r.readArchived(r.unvisited[0], r.Cfg.Self, r.order); member != nil && !member.blocker.Stays() {
			member.last = r.attempts[member.ID]
			tasks = append(tasks, plan(r.order, []resident{*member}, now)...)
		}
	}
	return tasks
}

// readArchived returns nil if the member has left the node, or is in use again.
func (a *Drains) readArchived(id, node string, e *ledger.Evacuation) *resident {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *resident {
		p := l.Placement(id)
		if p.State() != ledger.StateResting || p.Node != node {
			return nil
		}
		return &resident{Placement: p, blocker: l.DrainBlockerOf(p).In(e)}
	})
}

// hasCrowdedEngine reports whether drains bring members to a host faster than the host archives them.
func hasCrowdedEngine(l *ledger.Ledger) bool {
	hasArrived := func(p *ledger.Placement) bool {
		m := p.Migrated
		return p.Job != nil && p.State() == ledger.StateResting && m != nil && m.Drain && m.Why == "" && time.Since(m.At) < arrivalPatience
	}
	return slices.ContainsFunc(l.NodeIDs(), func(node string) bool { return len(l.SelectOn(node, hasArrived)) >= maxArrived })
}

// describeArchived returns the entries for a node's count archived members. IsBusy says that the drain has other work left.
func (a *Drains) describeArchived(n *ledger.Node, count int, isBusy bool) []protocol.Evacuee {
	all := protocol.Evacuee{Name: ledger.CountArchived(count), State: protocol.EvacueeNext, Archived: count}
	switch {
	case count == 0:
		return nil
	case !n.Evacuation.Archived:
		all.State, all.Old = protocol.EvacueeStays, true
		all.Why = fmt.Sprintf(`only "ddocker node drain %s --move --archived" moves archived members`, n.Name)
		return []protocol.Evacuee{all}
	case isBusy:
		return []protocol.Evacuee{all}
	}

	// The last member moves last, so until the end only one is decoded.
	var stuck []protocol.Evacuee
	for _, id := range slices.Backward(ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return listArchived(l, n.Node) })) {
		member := a.readArchived(id, n.Node, n.Evacuation)
		if member == nil || !member.blocker.Stays() {
			break
		}
		stuck = append(stuck, protocol.Evacuee{Name: member.Name, User: member.Owner, State: protocol.EvacueeStays, Why: member.blocker.Why.String()})
	}
	if len(stuck) != count {
		return []protocol.Evacuee{all}
	}

	if more := count - maxStuck; more > 0 {
		why := `too many to list: "ddocker move NAME" gives the reason for each`
		stuck = append(stuck[:maxStuck], protocol.Evacuee{Name: ledger.CountArchived(more), State: protocol.EvacueeStays, Why: why, Archived: more})
	}
	return stuck
}
