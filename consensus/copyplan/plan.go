package copyplan

import (
	"slices"
	"sync"

	"ddocker/consensus/ledger"
)

// Kind says what is copied. The most valuable kind comes first.
type Kind uint8

// The kinds.
const (
	Dataset     Kind = iota
	UsedImage        // made or run through the cluster
	UnusedImage      // an engine merely has it
)

// Item is a version of a dataset, or an image with a name.
type Item struct {
	Kind            Kind
	ID, Name, Owner string
}

// Plan says which copies of an item count, and how many are missing. Its lists have sorted node IDs.
type Plan struct {
	Item
	Holders  []string // have a whole copy
	Sources  []string // the holders that hand the copy out now
	Counting []string // the holders whose copies count
	Safe     []string // the holders that both serve and count

	// Wanted is how many copies the cluster keeps. Due is how many should be fetched now.
	Wanted, Due int
	// CanWait marks the code of an earlier submit that still has a safe copy. The loss of a host makes thousands of those due.
	CanWait bool
}

// IsStranded reports whether only drained hosts can hand the item out.
func (p Plan) IsStranded() bool { return len(p.Sources) > 0 && len(p.Safe) == 0 }

func (h Hosts) plan(item Item, holders []string, wanted int) Plan {
	p := Plan{Item: item, Holders: holders, Wanted: min(wanted, h.Ledger.NodeCount())}
	p.Sources = filter(holders, h.Serves)
	p.Counting = filter(holders, h.Counts)
	p.Safe = filter(p.Sources, h.Counts)
	if len(p.Sources) == 0 {
		return p
	}

	kept := p.Counting
	switch item.Kind {
	case Dataset: // a full host can evict its copy once that has a successor
		kept = filter(kept, func(node string) bool { return !h.Ledger.HasFullDisk(node) })
	case UnusedImage: // the drain of a machine with years of old images must not flood its neighbours
		kept = filter(holders, func(node string) bool { return h.SilentFor(node) < Patience })
	}

	p.Due = max(0, p.Wanted-len(kept))
	if p.IsStranded() { // the first copy is the urgent one, so it gets the link for itself
		p.Due = min(p.Due, 1)
	}
	return p
}

// PlanDataset returns the plan of a version.
func (h Hosts) PlanDataset(d *ledger.Dataset) Plan {
	return h.plan(Item{Dataset, d.ID, d.Ref().String(), d.Owner}, d.Nodes, ledger.DatasetCopies)
}

// PlanImages returns the plans of the named images that are selected by their IDs, sorted by name.
func (h Hosts) PlanImages(selects func(id string) bool) (plans []Plan) {
	l := h.Ledger
	used := sync.OnceValue(l.UsedImages)
	isSelected := func(i *ledger.Image) bool { return i.ID != "" && l.ImageNames(i.ID)[0] == i.Name && selects(i.ID) }
	for _, i := range l.SelectImages(isSelected) {
		item := Item{UnusedImage, i.ID, i.Name, i.Owner}
		if used()[i.ID] {
			item.Kind = UsedImage
		}
		plans = append(plans, h.plan(item, l.ImageHolders(i.ID), l.Settings().ImageReplicas))
	}
	return plans
}

// DueDatasets returns the plans of the versions for whose copies a node should ask.
func (h Hosts) DueDatasets(node string) (plans []Plan) {
	if h.Ledger.DatasetFill().Used == 0 {
		return nil
	}

	// This runs after each change of the ledger, and nearly all of thousands of versions have their copies.
	isDoubtful := map[string]bool{}
	for _, id := range h.Ledger.NodeIDs() {
		isDoubtful[id] = !h.Counts(id) || h.Ledger.HasFullDisk(id)
	}
	mayBeDue := func(d *ledger.Dataset) bool {
		hasTooFew := len(d.Nodes) < min(ledger.DatasetCopies, h.Ledger.NodeCount())
		return hasTooFew || slices.ContainsFunc(d.Nodes, func(holder string) bool { return isDoubtful[holder] })
	}

	for _, d := range h.Ledger.SelectDatasets(func(d *ledger.Dataset) bool { return !d.Removed && d.IsOn(node) && mayBeDue(d) }) {
		if p := h.PlanDataset(d); h.asker(p) == node {
			plans = append(plans, p)
		}
	}
	return plans
}

// DueImages is DueDatasets for images. The unused ones come last.
func (h Hosts) DueImages(node string) []Plan {
	wanted := min(h.Ledger.Settings().ImageReplicas, h.Ledger.NodeCount())
	plans := h.PlanImages(func(id string) bool { return !h.Ledger.HasCopies(id, wanted, h.Counts) })

	plans = slices.DeleteFunc(plans, func(p Plan) bool { return h.asker(p) != node })
	slices.SortStableFunc(plans, func(a, b Plan) int { return int(a.Kind) - int(b.Kind) })

	recent := sync.OnceValue(h.findRecentCode)
	for i, p := range plans {
		plans[i].CanWait = ledger.IsCodeName(p.Name) && !p.IsStranded() && h.Ledger.Image(p.Name).Index < recent()
	}
	return plans
}

// recentSubmits is how many of the latest submits have their code copied without delay.
const recentSubmits = 16

// findRecentCode returns the log index from which on code counts as recent. The ledger must have some code.
func (h Hosts) findRecentCode() uint64 {
	var indexes []uint64
	for i := range h.Ledger.AllImages() {
		if ledger.IsCodeName(i.Name) {
			indexes = append(indexes, i.Index)
		}
	}
	slices.Sort(indexes)
	return indexes[max(0, len(indexes)-recentSubmits)]
}

// asker returns the one node that asks for the due copies, or "" if none are due.
func (h Hosts) asker(p Plan) string {
	if p.Due == 0 {
		return ""
	}
	return p.Sources[0]
}

func filter(nodes []string, keeps func(node string) bool) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !keeps(node) })
}
