package sched

import (
	"cmp"
	"slices"
)

// pin is one way to pin cores.
type pin struct {
	cores CPUSet
	// broken counts the physical cores that were free as a whole and of which this way takes a
	// part. touched counts all physical cores that it uses.
	broken, touched int
	left            int // free cores that remain in the NUMA node
}

// pins returns the ways to pin n of the free cores, best first. There is one way for each NUMA node
// with enough free cores. If no node has enough, there is a single way across nodes. The best way
// breaks the fewest physical cores, then uses the fewest, then leaves the fewest free cores in its
// node.
func (h *Host) pins(free CPUSet, n int) []pin {
	var ways []pin
	nodes := h.nodes(free)
	for _, node := range nodes {
		if left := node.Count() - n; left >= 0 {
			p := h.threads(node, n)
			p.left = left
			ways = append(ways, p)
		}
	}
	if len(ways) == 0 {
		return []pin{h.across(nodes, n)}
	}
	slices.SortStableFunc(ways, func(a, b pin) int {
		return cmp.Or(cmp.Compare(a.broken, b.broken), cmp.Compare(a.touched, b.touched), cmp.Compare(a.left, b.left))
	})
	return ways
}

// nodes splits the cores by NUMA node. The last element has the cores that belong to no node.
func (h *Host) nodes(cores CPUSet) []CPUSet {
	if len(h.Topology.Nodes) == 0 {
		return []CPUSet{cores}
	}
	var nodes []CPUSet
	for _, node := range h.Topology.Nodes {
		if part := cores.Common(node); part.Count() > 0 {
			nodes, cores = append(nodes, part), cores.Minus(part)
		}
	}
	return append(nodes, cores)
}

// across takes n cores from several nodes. It takes all cores of the fullest node, then continues
// with the next one. If a smaller node has enough for the rest, it takes the rest there.
func (h *Host) across(nodes []CPUSet, n int) pin {
	slices.SortStableFunc(nodes, func(a, b CPUSet) int { return cmp.Compare(b.Count(), a.Count()) })
	var p pin
	for i, node := range nodes {
		want := n - p.cores.Count()
		for j := len(nodes) - 1; j > i && node.Count() > want; j-- {
			if nodes[j].Count() >= want {
				node = nodes[j]
				break
			}
		}
		p.cores = p.cores.Union(h.threads(node, want).cores)
		if p.cores.Count() == n {
			break
		}
	}
	return p
}

// threads takes n of the free cores. It first takes whole physical cores, the largest first, and
// then single threads of physical cores that are already shared. It breaks a whole physical core
// only if that is not enough.
func (h *Host) threads(free CPUSet, n int) (p pin) {
	if len(h.Topology.Physical) == 0 {
		p.cores = free.First(n)
		return p
	}
	whole, parted := h.physical(free)
	parts := free.Count()
	for _, g := range whole {
		parts -= g.Count()
	}
	want := min(n, free.Count())
	take := func(g CPUSet) {
		p.cores = p.cores.Union(g.Minus(p.cores).First(want))
		want = n - p.cores.Count()
		p.touched++
	}
	broken := -1
	for i, g := range whole {
		if g.Count() <= want {
			take(g)
		} else if broken < 0 || g.Count() < whole[broken].Count() {
			broken = i
		}
	}
	if parts < want && broken >= 0 {
		take(whole[broken])
		p.broken++
	}
	for _, g := range parted {
		if want > 0 {
			take(g)
		}
	}
	p.cores = p.cores.Union(free.Minus(p.cores).First(want))
	return p
}

// physical returns the physical cores that are entirely free, and the free threads of the others.
// Both lists have the largest first.
func (h *Host) physical(free CPUSet) (whole, parted []CPUSet) {
	for _, g := range h.Topology.Physical {
		switch n := g.Count() - g.countMinus(free); {
		case n == 0:
		case n == g.Count()-g.countMinus(h.Cores):
			whole = append(whole, g.Common(free))
		default:
			parted = append(parted, g.Common(free))
		}
	}
	largest := func(a, b CPUSet) int { return cmp.Compare(b.Count(), a.Count()) }
	slices.SortStableFunc(whole, largest)
	slices.SortStableFunc(parted, largest)
	return whole, parted
}

// repin returns n cores for a container that already has some. It keeps as many of them as
// possible, and adds cores near them. If there are none near them, it adds cores near the
// container's GPUs.
func (h *Host) repin(has CPUSet, n int, gpus CPUSet) CPUSet {
	if has.Count() >= n {
		return h.pins(has, n)[0].cores
	}
	free, got := h.Shared().Minus(has), has
	more := func(part CPUSet) {
		part = part.Common(free).Minus(got)
		got = got.Union(h.threads(part, n-got.Count()).cores)
	}
	for _, of := range [][]CPUSet{h.Topology.Physical, h.Topology.Nodes} {
		for _, part := range of {
			if part.Intersects(has) {
				more(part)
			}
		}
	}
	if missing := n - got.Count(); missing > 0 {
		ways := h.pins(free.Minus(got), missing)
		near := slices.IndexFunc(ways, func(p pin) bool { return p.cores.Intersects(gpus) })
		got = got.Union(ways[max(0, near)].cores)
	}
	return got
}

// near returns the cores near the GPUs.
func (h *Host) near(uuids []string) (cores CPUSet) {
	for i := range h.GPUs {
		if slices.Contains(uuids, h.GPUs[i].UUID) {
			cores = cores.Union(h.GPUs[i].Near)
		}
	}
	return cores
}
