package ledger

import (
	"cmp"
	"slices"
)

// setHoldings replaces the list of images that the node has.
func (l *Ledger) setHoldings(node string, list []Holding) {
	n := *l.nodes[node]
	for _, h := range list {
		if l.holders[h.ID] == nil {
			l.holders[h.ID] = map[string]bool{}
		}
		if !l.holders[h.ID][node] {
			l.holders[h.ID][node] = true
			l.countLayers(h.ID, node, 1)
		}
	}
	for _, h := range n.Observed.Images {
		if FindHolding(list, h.ID) != nil || !l.holders[h.ID][node] {
			continue
		}
		l.countLayers(h.ID, node, -1)
		if delete(l.holders[h.ID], node); len(l.holders[h.ID]) == 0 {
			delete(l.holders, h.ID)
		}
	}
	n.Observed.Images = list
	l.revise(&n)
	l.nodes[node] = &n
}

// noteHolding records that the node has the image. This holds until the node lists its images
// again.
func (l *Ledger) noteHolding(node, id, name string, size int64) {
	old := l.nodes[node]
	if old == nil {
		return
	}
	n := *old
	n.evicted = slices.DeleteFunc(slices.Clone(n.evicted), func(h Holding) bool { return h.ID == id })
	l.nodes[node] = &n
	l.setHoldings(node, withHolding(n.Observed.Images, Holding{ID: id, Names: []string{name}, Size: size, Index: l.index}))
}

// withHolding returns a copy of the sorted list with the holding h merged in.
func withHolding(list []Holding, h Holding) []Holding {
	list = slices.Clone(list)
	at, ok := slices.BinarySearchFunc(list, h.ID, byID)
	if !ok {
		return slices.Insert(list, at, h)
	}
	h.Names = slices.Concat(list[at].Names, h.Names)
	slices.Sort(h.Names)
	h.Names = slices.Compact(h.Names)
	h.Size = cmp.Or(list[at].Size, h.Size)
	list[at] = h
	return list
}

// observeImages returns the images that the node has: those that it lists, corrected by what the
// ledger learned after the node began to list them. It also settles the removals that the list
// shows to be done.
func (l *Ledger) observeImages(old *Node, c *Observe) []Holding {
	c.Seen = min(c.Seen, l.index)
	if c.Seen < old.Observed.Seen { // an older list that arrives late
		c.Seen = old.Observed.Seen
		return old.Observed.Images
	}
	list := slices.Clone(c.Images)
	for i := range list {
		list[i].Index = 0
	}
	evicted := old.evictedSince(c.Seen)
	list = slices.DeleteFunc(sortHoldings(list), func(h Holding) bool { return holds(evicted, h.ID) })
	for _, h := range old.Observed.Images {
		if h.Index > c.Seen {
			list = withHolding(list, h)
		}
	}
	l.settleRemovals(c.Node, func(r Removal) bool {
		return r.Index <= c.Seen && !holdsName(list, r.ID, r.Name)
	})
	return list
}

// sortHoldings sorts the list in place and removes duplicates.
func sortHoldings(list []Holding) []Holding {
	for i := range list {
		list[i].Names = slices.Compact(slices.Sorted(slices.Values(list[i].Names)))
	}
	slices.SortStableFunc(list, func(a, b Holding) int { return cmp.Compare(a.ID, b.ID) })
	list = slices.CompactFunc(list, func(a, b Holding) bool { return a.ID == b.ID })
	return slices.DeleteFunc(list, func(h Holding) bool { return h.ID == "" })
}

func holdsName(list []Holding, id, name string) bool {
	h := FindHolding(list, id)
	return h != nil && slices.Contains(h.Names, name)
}

// FindHolding returns the image with that ID from a list sorted by ID, or nil.
func FindHolding(list []Holding, id string) *Holding {
	if at, ok := slices.BinarySearchFunc(list, id, byID); ok {
		return &list[at]
	}
	return nil
}

func byID(h Holding, id string) int { return cmp.Compare(h.ID, id) }

// Holding returns the node's copy of the image as the node last listed it, or nil.
func (n *Node) Holding(id string) *Holding { return FindHolding(n.Observed.Images, id) }

// HasImage reports whether the node has the image, as far as the ledger knows.
func (n *Node) HasImage(id string) bool { return n.Holding(id) != nil }
