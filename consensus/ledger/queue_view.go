package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ddocker/sched"
)

// Position returns where the placement waits in the queue, from 1; 0 if it does not.
func (l *Ledger) Position(p *Placement, now time.Time) int {
	entry := l.EntryOf(p)
	return 1 + slices.IndexFunc(l.Queue(now), func(w *Placement) bool { return w.ID == entry.ID })
}

// HasQueue reports whether any container waits in the queue.
func (l *Ledger) HasQueue() bool { return len(l.waiting) > 0 }

// Unfinished returns the placements that no prune may take: those that move, those that the cluster is about to start or may retry,
// and the members that have not succeeded in a job that has such placements: without those it would seem a success.
// It also returns the members of the jobs in [Ledger.Awaiting] or with an uncollected output,
// and the other containers that the cluster has stopped, and were neither started nor stopped since.
func (l *Ledger) Unfinished() (unfinished []*Placement) {
	active := map[string]bool{}
	for _, p := range l.placements {
		if p.Job != nil && p.State() != StateResting {
			active[p.Job.Name] = true
		}
	}
	awaiting := l.Awaiting()

	candidates := slices.Collect(maps.Values(l.placements))
	for job := range awaiting {
		candidates = append(candidates, l.Members(job.Name)...)
	}
	for _, d := range l.PendingOutputs() {
		candidates = append(candidates, l.Members(d.Output.Job)...)
	}

	for _, p := range sortByID(candidates) {
		isNeeded := (p.IsStopping() || p.WasPreempted() || p.PresentExcess().IsStop()) && !p.Stopped
		if p.Job != nil {
			isNeeded = active[p.Job.Name] && !p.Succeeded() || len(awaiting[JobKey{p.Job.Name, p.Owner}]) > 0 || l.HasUncollectedOutput(p)
		}
		if p.HasQueueEntry() || p.IsMigrating() || isNeeded {
			unfinished = append(unfinished, p)
		}
	}
	return unfinished
}

// SelectOn returns the node's placements for which wanted is true, in no order. It leaves out the dormant ones.
func (l *Ledger) SelectOn(node string, wanted func(*Placement) bool) (list []*Placement) {
	if n := l.nodes[node]; n != nil {
		for _, p := range n.held {
			if !p.IsDormant() && wanted(p) {
				list = append(list, p)
			}
		}
	}
	return list
}

// FitsAt returns when a queued container should have capacity on a node, if others end when their owners
// said. It returns false if no such time is known.
func (l *Ledger) FitsAt(p *Placement, node string, now time.Time) (time.Time, bool) {
	r := p.next(node)
	return l.WhenFits(&r, node, now)
}

// WhenFits returns when a request should fit a node: see FitsAt.
func (l *Ledger) WhenFits(r *sched.Request, node string, now time.Time) (time.Time, bool) {
	n := l.nodes[node]
	outside := l.heldOutside(n)
	l.addOtherSides(&outside, node, "")
	var ends []sched.End
	for _, p := range l.Live(node) {
		if p.Rests() {
			p.addTo(&outside)
			continue
		}
		end := p.EndsAt()
		if !end.IsZero() && end.Before(now) {
			end = time.Time{} // it is over its time: nothing is known any more
		}
		ends = append(ends, sched.End{At: end, Grant: &p.Grant})
	}
	return sched.When(n.host, &outside, ends, r)
}

// EndsAt returns when the container ends, as its owner says, or zero.
func (p *Placement) EndsAt() time.Time {
	if p.Time == 0 {
		return time.Time{}
	}
	return p.HeldSince().Add(p.Time)
}

// FindHostFor returns the node on which a reservation would get a place now, or "". Only the given nodes
// are considered.
func (l *Ledger) FindHostFor(c *Reserve, now time.Time, nodes []string) string {
	eligible, refusal := l.EligibilityOfNew(c)
	if refusal != nil || c.InUse {
		return ""
	}
	asks := *c
	asks.Candidates = nodes
	list, _, _ := l.siftCandidates(&asks, eligible)
	if on, _, grant, _ := l.allocate(c, list, &sched.NoFit{}, now); grant != nil {
		return on.Node
	}
	return ""
}

// CheckHardLimitOf returns the refusal of a reservation that has no capacity on the nodes because of the hard limit, or nil.
func (l *Ledger) CheckHardLimitOf(c *Reserve, now time.Time, nodes []string) *Refusal {
	var list []*Node
	for _, id := range nodes {
		list = append(list, l.nodes[id])
	}
	_, _, _, overLimit := l.allocate(c, list, &sched.NoFit{}, now)
	return cmp.Or(overLimit, l.Gate().CheckHardLimit(c.Draft()))
}

// FindHostAgain is FindHostFor for a resting placement, if it asked for the resources and the time of c.
func (l *Ledger) FindHostAgain(p *Placement, c *Reserve, now time.Time, nodes []string) string {
	asks := *p
	asks.Request, asks.Time, asks.QueueEntry = c.Request, c.Time, cmp.Or(p.QueueEntry, &QueueEntry{Stays: true, Rank: now})
	return l.settle(&asks, l.aheadOf(p.ID, now), l.ReservedHosts(), now, func(node string) bool { return slices.Contains(nodes, node) })
}

// Ahead returns, by node, the queued containers that are about to get a place there, before the given one
// or before a new one.
func (l *Ledger) Ahead(placement string, now time.Time) map[string][]*Placement {
	who := map[string][]*Placement{}
	for node, at := range l.aheadOf(placement, now) {
		who[node] = at.who
	}
	return who
}

// LeftBehind returns the containers that the node still has although they exist on another one by now.
func (l *Ledger) LeftBehind(node string) (ids []string) {
	n := l.nodes[node]
	for i := 0; n != nil && i < len(n.Observed.Containers); i++ {
		id := n.Observed.Containers[i].ID
		if p := l.PlacementOf(id); p.IsMade() && p.Container != id {
			ids = append(ids, id)
		}
	}
	return ids
}
