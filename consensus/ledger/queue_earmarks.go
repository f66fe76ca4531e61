package ledger

import (
	"cmp"
	"maps"
	"slices"

	"ddocker/sched"
)

// The capacity that containers leave for one in the queue is earmarked for it, with the free capacity that it needs besides.
// So no other container takes the first GPU while the second one is still held.

// IsEarmarked reports whether the placement is a queue entry for which capacity is being freed.
func (p *Placement) IsEarmarked() bool { return p.isInQueue() && len(p.QueueEntry.Earmarked) > 0 }

// Earmarked returns the queue entries for which capacity is being freed, sorted by ID.
func (l *Ledger) Earmarked() []*Placement { return l.listIndexed(l.earmarks) }

func (l *Ledger) listIndexed(index map[string]bool) (list []*Placement) {
	for _, id := range slices.Sorted(maps.Keys(index)) {
		list = append(list, l.Placement(id))
	}
	return list
}

// Entrants returns the placements that get a place when a queue entry is dispatched, by rank.
func (l *Ledger) Entrants(w *Placement) []*Placement {
	if w.Gang() == nil {
		return []*Placement{w}
	}
	return l.Peers(w)
}

// layout is a node without some containers that leave, and with other queue entries in their capacity.
type layout struct {
	ledger *Ledger
	node   *Node
	leaves func(*Placement) bool
	took   []sched.Grant
	closed *sched.Grant // GPUs that are reserved for another entry; they need no core
	seated []*Placement // the entries that find capacity
}

// layOut returns a node as it will be for a queue entry. With noticed, all notices for other entries count
// as carried out; otherwise only the stops that are decided. Beside, which may be nil, is held as well.
func (l *Ledger) layOut(n *Node, entry string, noticed bool, beside *sched.Grant) *layout {
	v := &layout{ledger: l, node: n, leaves: func(p *Placement) bool {
		return p.IsStopping() || noticed && l.WaiterOf(p) != nil && p.Preemption.For != entry
	}}
	if beside != nil {
		v.took = append(v.took, *beside)
	}
	var host *sched.Host
	for _, w := range l.listUnder(&l.earmarkedOn, n.Node) {
		rank, entrants := slices.Index(w.QueueEntry.Earmarked, n.Node), l.Entrants(w)
		if w.ID == entry || rank >= len(entrants) || !entrants[rank].Rests() || !noticed && (w.QueueEntry.Freed.IsZero() || len(l.NoticedFor(w.ID)) > 0) {
			continue
		}
		if host == nil {
			host = v.without(noPlacement)
		}
		r := entrants[rank].next(n.Node)
		if g, _, ok := sched.Allocate(host, &r, l.settings.StartPort, nil); ok {
			host.Held.Add(g)
			v.took, v.seated = append(v.took, *g), append(v.seated, w)
		}
	}
	return v
}

func noPlacement(*Placement) bool { return false }

func (v *layout) without(gone func(*Placement) bool) *sched.Host {
	h := *v.node.host
	h.Held = v.ledger.heldOutside(v.node)
	v.ledger.addOtherSides(&h.Held, v.node.Node, "")
	goes := func(p *Placement) bool { return !p.Rests() && (v.leaves(p) || gone(p)) }
	for _, p := range v.node.held {
		if goes(p) {
			if p.IsAboveShare() {
				h.GPUs = v.ledger.gpusWithout(v.node, "", goes)
			}
			p = p.resting()
		}
		p.addTo(&h.Held)
	}
	for i := range v.took {
		h.Held.Add(&v.took[i])
	}
	if v.closed != nil {
		h.Held.AddOutside(v.closed)
	}
	return &h
}

func (v *layout) fits(p *Placement, gone func(*Placement) bool) bool {
	r := p.next(v.node.Node)
	if _, fits := sched.Fit(v.without(gone), &r); !fits || len(r.Ports) == 0 {
		return fits
	}
	_, forwards := v.ledger.forwardersOf(p)[v.node.Node]
	return !forwards
}

// FitsWithout reports whether a waiting placement would have capacity on a node without some containers, earmarks aside.
func (l *Ledger) FitsWithout(p *Placement, node string, gone func(*Placement) bool) bool {
	return (&layout{ledger: l, node: l.nodes[node], leaves: noPlacement}).fits(p, gone)
}

// Vacancy is the capacity that a node will have for a queue entry. It is valid as long as its ledger does not change.
type Vacancy struct {
	// end is the node when all notices are carried out, and sure if none of them is.
	end, sure *layout
}

// WidestVacancy is [Ledger.Vacancy] as if the node were reserved for no entry.
func (l *Ledger) WidestVacancy(node string, w *Placement) Vacancy {
	n := l.nodes[node]
	return Vacancy{l.layOut(n, w.ID, true, nil), l.layOut(n, w.ID, false, nil)}
}

// Vacancy returns the Vacancy of a node, which must exist, for the entry w. The free GPUs of a host that is reserved
// against w are not a part of it.
func (l *Ledger) Vacancy(node string, w *Placement) Vacancy {
	n, v := l.nodes[node], l.WidestVacancy(node, w)
	if slices.ContainsFunc(l.listUnder(&l.keptOn, node), func(k *Placement) bool { return l.countWanted(k) > 0 && l.ReservedHosts().Binds(k, w, node, l.at) }) {
		var kept sched.Grant
		for _, g := range n.host.GPUs {
			if !n.host.Held.HasGPU(g.UUID) {
				kept.GPUs = append(kept.GPUs, g.UUID)
			}
		}
		// In old logs, the kept GPUs counted as taken, and not as closed.
		if !l.replaysBelow(30) {
			v.end.closed, v.sure.closed = &kept, &kept
		} else {
			v.end.took, v.sure.took = append(v.end.took, kept), append(v.sure.took, kept)
		}
	}
	return v
}

// Leaves reports whether a container of the node leaves in any case, or for another queue entry.
func (v Vacancy) Leaves(p *Placement) bool { return v.end.leaves(p) }

// Fits reports whether a waiting placement has capacity if some more containers are gone, whatever becomes of the notices
// for other entries. So no two entries wait for each other's stops.
func (v Vacancy) Fits(p *Placement, gone func(*Placement) bool) bool {
	return v.end.fits(p, gone) && v.sure.fits(p, gone)
}

// FitsBeside reports whether a waiting placement has capacity in what containers leave for other entries.
func (v Vacancy) FitsBeside(p *Placement) bool { return v.end.fits(p, noPlacement) }

// FitsAfter reports whether a queue entry has capacity on the nodes, one for each rank, if the victims are gone.
// Without victims it asks as [Vacancy.FitsBeside] does.
func (l *Ledger) FitsAfter(w *Placement, nodes []string, victims []*Placement) bool {
	if len(victims) == 0 {
		return l.fitsAll(w, nodes, Vacancy.FitsBeside)
	}
	return l.fitsWithout(w, nodes, victims)
}

func (l *Ledger) fitsWithout(w *Placement, nodes []string, victims []*Placement) bool {
	return l.fitsAll(w, nodes, func(v Vacancy, p *Placement) bool {
		return v.Fits(p, func(other *Placement) bool { return slices.Contains(victims, other) })
	})
}

func (l *Ledger) fitsAll(w *Placement, nodes []string, fits func(Vacancy, *Placement) bool) bool {
	entrants := l.Entrants(w)
	if len(entrants) != len(nodes) {
		return false
	}
	for rank, p := range entrants {
		n := l.nodes[nodes[rank]]
		if n == nil || !p.Waits() || !p.IsMade() {
			return false
		}
		eligible := l.Eligibility(p, ForQueue).Ignoring(RulePorts) // a Vacancy checks them
		if !eligible.Allows(n.Node) || !fits(l.Vacancy(n.Node, w), p) {
			return false
		}
	}
	return true
}

// Trim returns the victims without those that can stay, with their gangs, while a queue entry still has capacity on
// the nodes. The last ones are let off first.
func (l *Ledger) Trim(w *Placement, nodes []string, victims []*Placement) []*Placement {
	for _, p := range slices.Backward(victims) {
		together := l.Together(p)
		others := slices.DeleteFunc(slices.Clone(victims), func(v *Placement) bool { return slices.Contains(together, v) })
		// In old logs, the waiter's own containers were not stopped only to make room in its quota.
		makesRoomInQuota := !l.replaysBelow(30) && p.CountsFor() == w.CountsFor() && !l.Quotas().CoversAfter(w, others)
		if !makesRoomInQuota && l.fitsWithout(w, nodes, others) {
			victims = others
		}
	}
	return victims
}

// HasJustEnoughCapacity reports whether the noticed containers give an earmarked queue entry its capacity, and none of them
// could stay. The leader and the holders' [Yield] ask the same, so what the one leaves alone, the others can carry out.
func (l *Ledger) HasJustEnoughCapacity(w *Placement) bool {
	nodes, noticed := w.QueueEntry.Earmarked, l.NoticedFor(w.ID)
	return l.areWhole(noticed) && l.FitsAfter(w, nodes, noticed) && len(l.Trim(w, nodes, noticed)) == len(noticed)
}

// findEarmark returns a queue entry that would lose its earmarked capacity if p ran on the node with the
// request r, or nil. Capacity that was made for it already does not count on notices for others: those may be answered.
func (l *Ledger) findEarmark(n *Node, p *Placement, r *sched.Request) *Placement {
	if w := l.findUnseated(n, p, r, true); w != nil {
		return w
	}
	return cmp.Or(l.findUnseated(n, p, r, false), l.findSpared(n, p, r))
}

// findSpared returns an earmarked entry that could use a free GPU of the node in place of a noticed container's, if p would take
// that GPU. Otherwise the entry would wait for p after an owner has answered the notice.
func (l *Ledger) findSpared(n *Node, p *Placement, r *sched.Request) *Placement {
	// In old logs, other work could take a GPU that came free during the notices.
	if l.replaysBelow(36) || !r.WantsGPUs() || n.host.Slack(r) != sched.NoSlack || p.IsEarmarked() {
		return nil
	}
	for _, w := range l.listUnder(&l.earmarkedOn, n.Node) {
		wants := w.next(n.Node)
		free := countFreeFor(n.host, &wants)
		if w.ID != p.ID && free > 0 && free-len(r.GPUs) < len(wants.GPUs) && len(l.NoticedFor(w.ID)) > 0 {
			return w
		}
	}
	return nil
}

// findUnseated is findEarmark for one layout: see layOut.
func (l *Ledger) findUnseated(n *Node, p *Placement, r *sched.Request, noticed bool) *Placement {
	seated := l.layOut(n, p.ID, noticed, nil).seated
	if len(seated) == 0 {
		return nil
	}
	g, _, ok := sched.Allocate(l.Steer(n.host, p, r), r, l.settings.StartPort, nil)
	if p.Rests() && p.Node == n.Node { // it prefers the GPUs that it had
		g, _, ok = l.grantOn(n, p, nil)
	}
	if !ok {
		return nil // it has no capacity in any case
	}
	beside := l.layOut(n, p.ID, noticed, g).seated
	if at := slices.IndexFunc(seated, func(w *Placement) bool { return !slices.Contains(beside, w) }); at >= 0 {
		return seated[at]
	}
	return nil
}
