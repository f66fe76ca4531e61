package ledger

import (
	"maps"
	"slices"

	"ddocker/sched"
)

// otherThings is things for the other side of a placement's migration. The target's ports are not held before the switch.
func otherThings(l *Ledger, p *Placement) []string {
	if !p.IsMigrating() || l.nodes[p.Migration.Other.Node] == nil {
		return nil
	}
	other := p.Migration.Other
	if !other.Holds {
		other.Place = sched.Grant{Ports: other.Kept}
	}
	if !p.HasReached(MigrationSwitched) {
		other.Place.Ports = nil
	}
	return things(l, other.Node, &other.Place)
}

// sumOtherSides adds what migrations hold on a node. Of two places on one node, the larger limits count.
func sumOtherSides(l *Ledger, n *Node, held *sched.Held) {
	for _, p := range l.placements {
		if !p.IsMigrating() || p.Migration.Other.Node != n.Node {
			continue
		}
		other := p.Migration.Other
		if !p.HasReached(MigrationSwitched) {
			other.Place.Ports, other.Kept = nil, nil
		}
		if g := &other.Place; p.Node == n.Node {
			g.Memory, g.MilliCPU = max(g.Memory, p.Grant.Memory)-p.Grant.Memory, max(g.MilliCPU, p.Grant.MilliCPU)-p.Grant.MilliCPU
		}
		if other.Holds {
			held.Add(&other.Place)
		}
		for _, b := range other.Kept {
			held.AddSocket(b.Socket())
		}
	}
}

// consistentMigrations fails if a migration could neither go on nor back, or if its indexes are wrong.
func consistentMigrations(t fataler, l *Ledger) {
	t.Helper()
	migrating, guests := map[string]bool{}, map[string]int{}
	for id, p := range l.placements {
		if !p.IsMigrating() {
			continue
		}
		m, switched, arrived := p.Migration, p.HasReached(MigrationSwitched), p.HasReached(MigrationArrived)
		if migrating[id] = true; m.Other.Holds {
			guests[m.Other.Node]++
		}
		switch {
		case l.nodes[p.Target()] == nil, l.nodes[p.Source()] == nil && !arrived && !p.IsRestoring():
			t.Fatalf("%s is at %s without one of its hosts", id, m.Stage)
		case p.IsMade() == (switched && !arrived), switched && p.former() != Instance{Node: m.Other.Node, ID: m.Other.Container}:
			t.Fatalf("%s is at %s with the container %q, and had %v", id, m.Stage, p.Container, p.Was)
		case p.Dispatched() && !switched, p.IsNoticed(), p.IsStopping(), p.Gang() != nil:
			t.Fatalf("%s is at %s, and %v with %+v", id, m.Stage, p.State(), p.Preemption)
		case !switched && !p.Rests() && !m.Other.Holds:
			t.Fatalf("%s may run, and has no capacity on its target", id)
		}
	}
	if !maps.Equal(migrating, l.migrating) {
		t.Fatalf("the index of migrations has %v, want %v", l.migrating, migrating)
	}
	for id, n := range l.nodes {
		if len(n.guests) != guests[id] {
			t.Fatalf("%s has %d guests, want %d", id, len(n.guests), guests[id])
		}
	}
	for _, r := range l.remnants {
		if p := l.placements[r.Placement]; l.nodes[r.Node] == nil || p != nil && p.IsMade() && p.Container == r.Container {
			t.Fatalf("%+v is on no host, or is the placement's container", r)
		}
	}
	if slices.ContainsFunc(l.lost, func(p LostEntry) bool { return p.Placement.IsMigrating() }) {
		t.Fatalf("a lost placement migrates: %+v", l.lost)
	}
}

// consistentContainers fails unless each ID that a placement has or had leads to it, and no other does. It is for
// histories in which no two containers have one ID.
func consistentContainers(t fataler, l *Ledger) {
	t.Helper()
	want, got := map[string]string{}, maps.Clone(l.containers)
	for id, p := range l.placements {
		want[p.Container] = id
		for _, was := range p.Was {
			want[was.ID] = id
		}
	}
	delete(want, "")
	if delete(got, ""); !maps.Equal(got, want) {
		t.Fatalf("the containers lead to %v, want %v", got, want)
	}
}
