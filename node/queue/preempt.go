package queue

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

const (
	// calmFor is how long no further container is stopped for a queue entry after one has ended for it: a GPU
	// needs a moment until it is free.
	calmFor = time.Minute
	// killWithin is how long a stop may outlast the longest grace until capacity is sought on other hosts.
	killWithin = 5 * time.Minute
	// maxSought is for how many different queue entries capacity is sought at a time.
	maxSought = 256
)

// Activities has what hosts have said about their running containers: by node, and then by container. A node that
// has not answered is missing.
type Activities map[string]map[string]protocol.Activity

// NeedsActivities reports whether [PlanPreemption] has any use for them.
func NeedsActivities(l *ledger.Ledger, now time.Time) bool {
	quotas, gate := l.Quotas(), l.GateAt(now)
	return l.UsesPreemption() && slices.ContainsFunc(l.Queue(now), func(w *ledger.Placement) bool {
		return (quotas.Covers(w) || quotas.Of(w.CountsFor()).Idle > 0 && quotas.CoversAfter(w, quotas.Holders(w.CountsFor()))) && gate.Blocker(w) == ledger.QueueBlockerNone
	})
}

// planner is one look at the queue.
type planner struct {
	Facts
	l      *ledger.Ledger
	now    time.Time
	seen   Activities
	quotas *ledger.Quotas
	gate   *ledger.Gate
	// dispatching has the nodes to which a queue entry is about to be dispatched.
	dispatching map[string]bool
	// stuck has the nodes with a container that does not end although it was killed.
	stuck map[string]bool
	// idlers has the answers of findIdle.
	idlers map[string][]*ledger.Placement
	// hopeful has the answers of findHopeful.
	hopeful map[sched.Demand]map[string]bool
}

func newPlanner(l *ledger.Ledger, now time.Time, hosts Facts, seen Activities) *planner {
	p := &planner{Facts: hosts, l: l, now: now, seen: seen, quotas: l.Quotas(), gate: l.GateAt(now), dispatching: map[string]bool{}, hopeful: map[sched.Demand]map[string]bool{}}
	p.stuck, p.idlers = map[string]bool{}, map[string][]*ledger.Placement{}
	for _, v := range l.Leaving() {
		if v.IsStopping() && now.Sub(v.Preemption.At) > p.quotas.LongestGrace(v)+killWithin {
			p.stuck[v.Node] = true
		}
	}
	return p
}

// PlanPreemption returns the next command that the leader should propose so that containers are preempted, and false if all
// is as it should be. The caller asks again when the ledger shows that command.
func PlanPreemption(l *ledger.Ledger, now time.Time, hosts Facts, seen Activities) (ledger.Command, bool) {
	p := newPlanner(l, now, hosts, seen)
	queue, nodes := l.Next(now, func(w *ledger.Placement, node string) bool { return hosts.mayDispatch(l, w, node) })
	var unplaced []*ledger.Placement
	for i, w := range queue {
		if nodes[i] == "" {
			unplaced = append(unplaced, w)
		} else if w.IsMade() {
			p.dispatching[nodes[i]] = true
		}
	}
	for _, w := range slices.Backward(unplaced) { // where two cannot both have capacity, the later one gives up
		if w.IsEarmarked() && !p.isSound(w) {
			if other := p.findCapacity(w); other != nil {
				return ledger.Command{Preempt: other}, true
			}
			return ledger.Command{Preempt: &ledger.Preempt{For: w.ID}}, true
		}
	}
	seated := hosts.planFetches(l, queue, nodes, now).seated
	if first := p.findCapacityForNext(unplaced, seated); first != nil {
		return ledger.Command{Preempt: first}, true
	}
	for _, v := range l.Leaving() {
		if v.IsNoticed() && l.WaiterOf(v) == nil {
			return ledger.Command{Reprieve: &ledger.Reprieve{Placement: v.ID}}, true
		}
	}
	return ledger.Command{}, false
}

// findCapacityForNext returns how to free capacity for the first queue entry for which that is possible, or nil. Seated is as in
// fetchPlan.
func (p *planner) findCapacityForNext(queue []*ledger.Placement, seated map[string]bool) *ledger.Preempt {
	type kind struct { // the members of a sweep are alike
		name, node                          string
		demand                              sched.Demand
		stays, stopped, follows, awaitsCopy bool
	}
	sought := map[kind]bool{}
	for _, w := range queue {
		// A copy to a free host stops no work, so it gets as long as a notice would take.
		awaitsCopy := seated[w.ID] && p.now.Sub(w.QueueEntry.Since) < p.quotas.Of(w.CountsFor()).Notice
		k := kind{w.ID, w.Node, w.Request.Demand(), w.QueueEntry.Stays && !w.RelocatesUnasked(), w.WasPreempted(), w.QueueEntry.Follows, awaitsCopy}
		if w.Job != nil {
			k.name = w.Job.Name
		}
		if w.IsEarmarked() || sought[k] || len(sought) == maxSought || !p.mayGetCapacity(w) {
			continue
		}
		if nodes := p.findHopeful(w); len(nodes) < len(p.l.Entrants(w)) || k.stays && !nodes[w.Node] {
			continue
		}
		if found := p.findCapacity(w); found != nil && (!awaitsCopy || slices.ContainsFunc(found.Victims, needsNotice)) {
			return found
		}
		sought[k] = true
	}
	return nil
}

func needsNotice(v ledger.Victim) bool { return v.Reason.NeedsNotice() }

// findHopeful returns the nodes on which a queue entry without an earmark would have capacity, ports aside, if all
// went that may be preempted for anyone. In a full cluster those are few, and the same for many entries.
func (p *planner) findHopeful(w *ledger.Placement) map[string]bool {
	demand := w.Request.Demand()
	if nodes, known := p.hopeful[demand]; known || len(p.hopeful) == maxSought {
		return nodes
	}
	nodes, bare := map[string]bool{}, *w
	bare.Request.Ports, bare.Account = nil, settings.Everybody
	for _, h := range p.l.Hosts() {
		if p.l.WidestVacancy(h.ID, w).FitsByPreemption(&bare, p.quotas, func(v *ledger.Placement) bool {
			return v.IsNoticed() || len(p.quotas.Reasons(v, p.seen[v.Node][v.Container].Idle, p.now)) > 0
		}) {
			nodes[h.ID] = true
		}
	}
	p.hopeful[demand] = nodes
	return nodes
}

// mayGetCapacity reports whether others should be preempted for a queue entry.
func (p *planner) mayGetCapacity(w *ledger.Placement) bool {
	return p.l.UsesPreemption() && (p.quotas.Covers(w) || p.quotas.CoversAfter(w, p.findIdle(w.CountsFor()))) && p.gate.Blocker(w) == ledger.QueueBlockerNone && w.IsMade() && !p.isServed(w) &&
		!w.HasFailedAfterStop(p.now)
}

// findIdle returns the containers that count for a user's quota and have been idle long enough to be preempted.
func (p *planner) findIdle(user string) []*ledger.Placement {
	if _, known := p.idlers[user]; !known {
		p.idlers[user] = slices.DeleteFunc(slices.Clone(p.quotas.Holders(user)), func(v *ledger.Placement) bool {
			return !p.quotas.Applies(ledger.ReasonIdle, v, p.seen[v.Node][v.Container].Idle, p.now)
		})
	}
	return p.idlers[user]
}

// isServed reports whether containers are being stopped for a queue entry, or have just ended for it.
func (p *planner) isServed(w *ledger.Placement) bool {
	return p.now.Sub(w.QueueEntry.Freed).Abs() < calmFor && !p.hasLostRoom(w) ||
		slices.ContainsFunc(p.l.LeavingFor(w.ID), func(v *ledger.Placement) bool { return v.IsStopping() && p.isOpen(v.Node) })
}

// hasLostRoom reports whether an entry would lack capacity even if all that has ended for it were free by now. Its earmark
// may have ended, or a stop on which it had counted may have been called off.
func (p *planner) hasLostRoom(w *ledger.Placement) bool {
	mayLinger := func(node string) bool {
		h := p.l.Host(node)
		return h == nil || slices.ContainsFunc(h.GPUs, func(g sched.GPU) bool { return !g.Unavailable.IsZero() && g.Unavailable.Fault != sched.GPUDrained })
	}
	nodes := w.QueueEntry.Earmarked
	if len(nodes) == 0 {
		return true
	}
	if len(w.Request.Ports) > 0 || slices.ContainsFunc(nodes, mayLinger) {
		return false
	}
	return !p.l.FitsAfter(w, nodes, nil)
}

// isSound reports whether the earmark of an entry, and its notices, should stay as they are.
func (p *planner) isSound(w *ledger.Placement) bool {
	nodes, entrants := w.QueueEntry.Earmarked, p.l.Entrants(w)
	if len(nodes) != len(entrants) {
		return false
	}
	for rank, node := range nodes {
		if !p.mayDispatch(p.l, entrants[rank], node) || !p.isOpen(node) {
			return false
		}
	}
	if p.isServed(w) {
		return true
	}
	noticed := p.l.NoticedFor(w.ID)
	return p.mayGetCapacity(w) && p.quotas.Covers(w) && p.l.HasJustEnoughCapacity(w) && p.quotas.NoticesLeaveQuotas(w) &&
		(len(noticed) > 0 || slices.ContainsFunc(nodes, func(node string) bool { return p.isVacating(node, w) })) &&
		!slices.ContainsFunc(noticed, func(v *ledger.Placement) bool { return !p.isStillDue(w, v) })
}

// isOpen reports whether capacity can be freed on a node. A container that is stopped there must be able to return.
func (p *planner) isOpen(node string) bool {
	return p.Alive(node) && p.l.Host(node).Unschedulable == "" && !p.l.HasFullDisk(node) && !p.stuck[node]
}

// isStillDue reports whether a notice should run on. One answer that is missing does not end it: the holder looks
// itself before it stops anything.
func (p *planner) isStillDue(w, v *ledger.Placement) bool {
	idle, reason := p.quotas.Of(v.CountsFor()).Idle, v.Preemption.Reason
	if running, answered := p.seen[v.Node]; answered {
		activity, runs := running[v.Container]
		if idle = activity.Idle; !runs {
			return false
		}
	}
	return p.isOpen(v.Node) && !hasOutcome(v) && p.quotas.Allows(w, v, reason, idle, p.now)
}

func hasOutcome(p *ledger.Placement) bool { return p.Gang() != nil && p.Gang().Outcome != nil }

// isVacating reports whether a container leaves a node in any case, or for another queue entry than w.
func (p *planner) isVacating(node string, w *ledger.Placement) bool {
	leaves := p.l.Vacancy(node, w).Leaves
	return p.Alive(node) && slices.ContainsFunc(p.l.Live(node), leaves)
}
