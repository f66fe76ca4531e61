package copyplan

import (
	"cmp"
	"slices"

	"ddocker/consensus/ledger"
)

// Targets returns the nodes that may be asked for a further copy, by name. HasFull says that a full disk rules out another node.
func (h Hosts) Targets(p Plan) (targets []string, hasFull bool) {
	for _, host := range h.Ledger.Hosts() {
		switch {
		case slices.Contains(p.Holders, host.ID):
		case h.Accepts(host.ID):
			targets = append(targets, host.ID)
		case h.IsOpen(host.ID):
			hasFull = true
		}
	}
	return targets, hasFull
}

// Ranking returns the order in which targets should be asked for an item. Hosts that have most of it already come first.
func (h Hosts) Ranking(item Item) func(a, b string) int {
	if item.Kind == Dataset {
		return rankForDataset(h.Ledger, h.Ledger.Dataset(item.ID))
	}

	missing := h.Ledger.Missing(item.ID)
	return func(a, b string) int { return cmp.Compare(missing(a), missing(b)) }
}

func rankForDataset(l *ledger.Ledger, d *ledger.Dataset) func(a, b string) int {
	related, stored := map[string]int{}, map[string]int64{}
	for _, other := range l.DatasetRecords() {
		for _, node := range slices.Concat(other.Nodes, other.Damaged) {
			stored[node] += other.Content.Bytes
			if other.Name == d.Name && !other.Removed {
				related[node] = max(related[node], other.Number)
			}
		}
	}

	hasGPU := func(node string) int { return min(len(l.Node(node).Capacity.GPUs), 1) }
	return func(a, b string) int {
		return cmp.Or(
			cmp.Compare(related[b], related[a]), // such a host needs only the changed files
			cmp.Compare(hasGPU(b), hasGPU(a)),
			cmp.Compare(stored[a], stored[b]),
		)
	}
}
