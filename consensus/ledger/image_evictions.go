package ledger

import "slices"

func (l *Ledger) refuseEviction(c *Evict) Result {
	if !l.holders[c.ID][c.Node] {
		return refuse(Unknown, "No such image on host %s: %s", l.NodeName(c.Node), c.ID)
	}
	if least := l.settings.ImageReplicas; len(l.holders[c.ID])-1 < least {
		return refuse(Conflict, "image %s would be left on fewer than %d hosts", Short(c.ID), least)
	}
	if user := l.imageUserOn(l.nodes[c.Node], c.ID); user != "" {
		return refuse(Conflict, "container %s is using image %s", user, Short(c.ID))
	}
	return Result{}
}

func (l *Ledger) evict(c *Evict) Result {
	if refused := l.refuseEviction(c); refused.Refusal != nil {
		return refused
	}
	n := *l.nodes[c.Node]
	evicted := append(slices.Clone(n.evicted), Holding{ID: c.ID, Index: l.index})
	n.evicted = evicted[max(0, len(evicted)-maxEvicted):]
	l.nodes[n.Node] = &n
	l.setHoldings(n.Node, slices.DeleteFunc(slices.Clone(n.Observed.Images), func(h Holding) bool { return h.ID == c.ID }))
	return Result{}
}

// NeedsCopy reports whether a node has an image, and would be refused an [Evict].
func (l *Ledger) NeedsCopy(node, id string) bool {
	return l.holders[id][node] && l.refuseEviction(&Evict{Node: node, ID: id}).Refusal != nil
}

// evictedSince returns the copies that the node was allowed to remove after log index seen.
func (n *Node) evictedSince(seen uint64) (since []Holding) {
	for _, h := range n.evicted {
		if h.Index > seen {
			since = append(since, h)
		}
	}
	return since
}

// mayHave returns the nodes that may have the image, sorted: those that listed it, and those that
// were allowed to remove it and have not listed their images since.
func (l *Ledger) mayHave(id string) []string {
	on := l.ImageHolders(id)
	for _, n := range l.nodes {
		if holds(n.evicted, id) {
			on = append(on, n.Node)
		}
	}
	slices.Sort(on)
	return slices.Compact(on)
}

func holds(list []Holding, id string) bool {
	return slices.ContainsFunc(list, func(h Holding) bool { return h.ID == id })
}
