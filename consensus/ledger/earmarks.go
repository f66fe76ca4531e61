package ledger

import (
	"maps"
	"slices"

	"ddocker/sched"
)

// The room that containers leave for one in line is earmarked for it, with the free room that it needs besides.
// So no other container takes the first card while the second one is still held.

// IsEarmarked reports whether the placement is an entry of the line for which room is being made.
func (p *Placement) IsEarmarked() bool { return p.standsInLine() && len(p.Turn.Earmarked) > 0 }

// Earmarked returns the entries of the line for which room is being made, sorted by ID.
func (l *Ledger) Earmarked() []*Placement { return l.listIndexed(l.earmarks) }

func (l *Ledger) listIndexed(index map[string]bool) (list []*Placement) {
	for _, id := range slices.Sorted(maps.Keys(index)) {
		list = append(list, l.placements[id])
	}
	return list
}

// Entrants returns the placements that get a place when an entry of the line is called, by rank.
func (l *Ledger) Entrants(w *Placement) []*Placement {
	if w.Gang() == nil {
		return []*Placement{w}
	}
	return l.Mates(w)
}

// Vacancy is a node as it will be for an entry of the line: without the containers that leave in any case or for
// other entries, and with those entries. It is valid as long as its ledger does not change.
type Vacancy struct {
	ledger *Ledger
	node   *Node
	leaves func(*Placement) bool
	took   []sched.Grant
	seated []*Placement // the other entries that find room
}

// Vacancy returns the Vacancy of a node, which must exist, for the entry w.
func (l *Ledger) Vacancy(node string, w *Placement) *Vacancy {
	return l.vacate(l.nodes[node], w.ID, true, nil)
}

// vacate computes a Vacancy. Noticed says that containers count as leaving which may still be kept. Beside, which
// may be nil, is held as well.
func (l *Ledger) vacate(n *Node, entry string, noticed bool, beside *sched.Grant) *Vacancy {
	v := &Vacancy{ledger: l, node: n, leaves: func(p *Placement) bool {
		return p.IsStopping() || noticed && l.WaiterOf(p) != nil && p.Preemption.For != entry
	}}
	if beside != nil {
		v.took = append(v.took, *beside)
	}
	var host *sched.Host
	for _, w := range l.listUnder(&l.earmarkedOn, n.Node) {
		rank, entrants := slices.Index(w.Turn.Earmarked, n.Node), l.Entrants(w)
		if w.ID == entry || rank >= len(entrants) || !entrants[rank].Rests() {
			continue
		}
		if host == nil {
			host = v.without(func(*Placement) bool { return false })
		}
		r := entrants[rank].next(n.Node)
		if g, _, ok := sched.Allocate(host, &r, l.settings.StartPort, nil); ok {
			host.Held.Add(g)
			v.took, v.seated = append(v.took, *g), append(v.seated, w)
		}
	}
	return v
}

func (v *Vacancy) without(gone func(*Placement) bool) *sched.Host {
	h := *v.node.host
	h.Held = v.ledger.heldOutside(v.node)
	for _, p := range v.node.held {
		if !p.Rests() && (v.leaves(p) || gone(p)) {
			p = p.resting()
		}
		p.addTo(&h.Held)
	}
	for i := range v.took {
		h.Held.Add(&v.took[i])
	}
	return &h
}

// Leaves reports whether a container of the node leaves in any case, or for another entry of the line.
func (v *Vacancy) Leaves(p *Placement) bool { return v.leaves(p) }

// Fits reports whether a waiting placement has room if some more containers are gone.
func (v *Vacancy) Fits(p *Placement, gone func(*Placement) bool) bool {
	r := p.next(v.node.Node)
	if _, fits := sched.Fit(v.without(gone), &r); !fits || len(r.Ports) == 0 {
		return fits
	}
	taken, _ := v.ledger.PortForwarders(&Reserve{Request: p.next(""), Owner: p.Owner, Replaces: p.ID})
	_, forwards := taken[v.node.Node]
	return !forwards
}

// FitsAfter reports whether an entry of the line has room on the nodes, one for each rank, if some containers are gone.
func (l *Ledger) FitsAfter(w *Placement, nodes []string, gone func(*Placement) bool) bool {
	return l.fitsAfter(w, nodes, true, gone)
}

// FitsAlone is FitsAfter without the room that the notices for other entries would make.
func (l *Ledger) FitsAlone(w *Placement, nodes []string, gone func(*Placement) bool) bool {
	return l.fitsAfter(w, nodes, false, gone)
}

// fitsAfter is FitsAfter. Noticed is as for vacate.
func (l *Ledger) fitsAfter(w *Placement, nodes []string, noticed bool, gone func(*Placement) bool) bool {
	entrants := l.Entrants(w)
	if len(entrants) != len(nodes) {
		return false
	}
	for rank, p := range entrants {
		n := l.nodes[nodes[rank]]
		if n == nil || !p.Waits() || !p.IsMade() || !slices.Contains(l.mayTakeAmong(p, []*sched.Host{n.host}), n.host) || p.Gang().WhyUnsuited(n) != "" ||
			!l.vacate(n, w.ID, noticed, nil).Fits(p, gone) {
			return false
		}
	}
	return true
}

// canStay reports whether an entry of the line has its earmarked room if one of the noticed containers stays, with its gang.
func (l *Ledger) canStay(p, w *Placement, noticed []*Placement) bool {
	together := l.Together(p)
	gone := func(v *Placement) bool { return slices.Contains(noticed, v) && !slices.Contains(together, v) }
	return l.FitsAfter(w, w.Turn.Earmarked, gone) && l.FitsAlone(w, w.Turn.Earmarked, gone)
}

// findEarmark returns an entry of the line that would lose its earmarked room if p ran on the node with the
// request r, or nil.
func (l *Ledger) findEarmark(n *Node, p *Placement, r *sched.Request) *Placement {
	seated := l.vacate(n, p.ID, true, nil).seated
	if len(seated) == 0 {
		return nil
	}
	g, _, ok := sched.Allocate(n.host, r, l.settings.StartPort, nil)
	if p.Rests() && p.Node == n.Node { // it prefers the cards that it had
		g, _, ok = l.grantOn(n, p, nil)
	}
	if !ok {
		return nil // it has no room in any case
	}
	beside := l.vacate(n, p.ID, true, g).seated
	if at := slices.IndexFunc(seated, func(w *Placement) bool { return !slices.Contains(beside, w) }); at >= 0 {
		return seated[at]
	}
	return nil
}
