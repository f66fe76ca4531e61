package queue

import (
	"slices"

	"ddocker/consensus/ledger"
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

// matchBest gives each member of an entry one of the first ranked nodes. It returns those sorted, or nil.
func (f Facts) matchBest(l *ledger.Ledger, p *ledger.Placement, ranked []string) (nodes []string) {
	members, best := l.Entrants(p), map[string]bool{}
	for _, node := range ranked {
		if best[node] = true; len(best) < len(members) {
			continue
		}
		nodes = l.MatchHosts(members, func(m *ledger.Placement, node string) bool { return best[node] && f.mayDispatch(l, m, node) })
		if slices.Sort(nodes); nodes[0] != "" {
			return nodes
		}
	}
	return nil
}
