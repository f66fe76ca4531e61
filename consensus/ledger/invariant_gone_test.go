package ledger

import "slices"

// consistentGone fails if anything still refers to a node that was removed.
func consistentGone(t fataler, l *Ledger) {
	t.Helper()
	for _, g := range l.gone {
		if l.nodes[g.ID] != nil {
			t.Fatalf("node %s was removed, but is in the ledger", g.ID)
		}
	}
	known := func(what, node string) {
		if l.nodes[node] == nil {
			t.Fatalf("%s is on node %s, which is not in the cluster", what, node)
		}
	}
	for _, o := range l.objects {
		known("the home of "+o.Name, o.Home)
		for _, i := range o.On {
			known("an instance of "+o.Name, i.Node)
		}
	}
	for _, f := range l.leftovers {
		if f.Kind != Network || l.GoneNode(f.Node) == nil || l.replaysBelow(20) {
			known("a leftover of "+f.Name, f.Node)
		}
	}
	for id, on := range l.holders {
		for node := range on {
			known("a copy of "+id, node)
		}
	}
	for _, r := range l.removals {
		for _, node := range r.Nodes {
			known("a removal of "+r.Name, node)
		}
	}
	for uuid, nodes := range l.gpus {
		for _, node := range nodes {
			known("card "+uuid, node)
		}
	}
	if got, want := len(l.hosts), len(l.nodes); got != want {
		t.Fatalf("there are %d hosts for %d nodes", got, want)
	}
	for i := range l.lost {
		// One that was moving is lost only if its former host, which has its container, has gone too.
		if p := &l.lost[i].Placement; !p.IsMade() && !l.lost[i].Missing && (l.level < 6 || l.nodes[p.former().Node] != nil) || l.placements[p.ID] == p {
			t.Fatalf("placement %s cannot be lost", p.ID)
		}
	}
}

// tolds returns the placements whose containers a user may know, and of which only their node has
// a record.
func tolds(l *Ledger) map[string]*Placement {
	told := map[string]*Placement{}
	for id, p := range l.placements {
		if p.Container != "" || !l.replaysBelow(6) && len(p.Was) == 0 {
			told[id] = p
		}
	}
	return told
}

// notDropped fails if the removal of their node left no record of one of these placements.
func notDropped(t fataler, l *Ledger, told map[string]*Placement, c *Remove) {
	t.Helper()
	for id, p := range told {
		if p.Node == c.Node && l.nodes[p.Node] == nil && !slices.ContainsFunc(l.lost, func(p LostEntry) bool { return p.Placement.ID == id }) {
			t.Fatalf("placement %s was removed with its node, but is not recorded as lost", id)
		}
	}
}

// leftBehind fails if a moving container no longer holds its resources on its old host.
func leftBehind(t fataler, l *Ledger, before map[string]*Placement, c *Move) {
	t.Helper()
	if l.replaysBelow(6) {
		return
	}
	held := heldOf(l)
	for _, id := range c.Placements {
		p := before[id]
		for _, thing := range append(things(l, p.Node, &p.Grant), "name "+p.Name) {
			if held[thing] == "" {
				t.Fatalf("%s moves, but %s is free", id, thing)
			}
		}
	}
}
