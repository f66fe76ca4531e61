package queue

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// listCandidates returns the nodes that can really take a member of the gang. The ledger chooses among them.
func (f Facts) listCandidates(l *ledger.Ledger, p *ledger.Placement) (nodes []string) {
	members := l.Peers(p)
	for _, h := range l.Hosts() {
		if slices.ContainsFunc(members, func(m *ledger.Placement) bool { return f.mayDispatch(l, m, h.ID) }) {
			nodes = append(nodes, h.ID)
		}
	}
	return nodes
}

// prospect is how soon a host should have capacity for a member.
type prospect struct {
	node  string
	at    time.Time // zero if that is not known
	lacks int64
}

// chooseReservedForGang is chooseReserved with a host for each member, sorted, or with none. Until is when the last of them
// should have capacity. It is zero if that is not known.
func (f Facts) chooseReservedForGang(l *ledger.Ledger, p *ledger.Placement, soft *softPlan, now time.Time) (nodes []string, until time.Time) {
	var list []prospect
	for _, h := range l.Hosts() {
		if h.Unschedulable != "" || !l.CouldHold(h.ID, &ledger.Reserve{Request: p.Request}) || !l.RetryAt(p, h.ID, now).IsZero() || !soft.isOpen(p, h.ID) {
			continue
		}
		r := p.Request
		r.Ports = nil
		shortage, fits := sched.Fit(h, &r)
		at, known := l.WhenFits(&r, h.ID, now)
		switch {
		case fits:
			list = append(list, prospect{node: h.ID, at: now})
		case known && at.Sub(now) < keepWithin:
			list = append(list, prospect{node: h.ID, at: at})
		case now.Sub(p.QueueEntry.Since) >= keepWithin:
			list = append(list, prospect{node: h.ID, lacks: shortage.Need - shortage.Free})
		}
	}
	unknown := map[bool]int{true: 1}
	slices.SortStableFunc(list, func(a, b prospect) int {
		return cmp.Or(unknown[a.at.IsZero()]-unknown[b.at.IsZero()], a.at.Compare(b.at), cmp.Compare(a.lacks, b.lacks))
	})
	ranked := make([]string, len(list))
	for i := range list {
		ranked[i] = list[i].node
	}
	if nodes, last := f.matchBest(l, p, ranked); nodes != nil {
		return nodes, list[last].at.Truncate(time.Minute)
	}
	return nil, time.Time{}
}

// matchBest gives each member of an entry one of the first ranked nodes. It returns those sorted, or nil, and the index
// of the last one that it needed.
func (f Facts) matchBest(l *ledger.Ledger, p *ledger.Placement, ranked []string) (nodes []string, last int) {
	members, best := l.Entrants(p), map[string]bool{}
	for i, node := range ranked {
		if best[node] = true; len(best) < len(members) {
			continue
		}
		nodes = l.MatchHosts(members, func(m *ledger.Placement, node string) bool { return best[node] && f.mayDispatch(l, m, node) })
		if slices.Sort(nodes); nodes[0] != "" {
			return nodes, i
		}
	}
	return nil, 0
}
