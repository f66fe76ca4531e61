package sched

// Reallocate computes what a running container holds after its CPU and memory change to those of the
// request. The container's current grant must not be counted in h.Held. It keeps as many of its
// pinned cores as it may, and gets new ones near them. If cores is not empty, it gets exactly these
// cores. GPUs and ports stay the same. Regrant fails if Fit fails.
func Reallocate(h *Host, held *Grant, r *Request, cores CPUSet) (*Grant, Shortage, bool) {
	want := Request{MilliCPU: r.MilliCPU, Cores: r.Cores, Memory: r.Memory}
	if cores.Count() > 0 {
		want.Cores = cores
	}
	if shortage, ok := Fit(h, &want); !ok {
		return nil, shortage, false
	}
	g := *held
	g.Memory, g.MilliCPU, g.Cores = want.Memory, 0, CPUSet{}
	switch n := want.Pinned(); {
	case want.Cores.Count() > 0:
		g.Cores = want.Cores
	case n > 0:
		g.Cores = h.repin(held.Cores, n, h.near(held.GPUs))
	default:
		g.MilliCPU = want.MilliCPU
	}
	return &g, Shortage{}, true
}

// Union returns the grant that covers g and other. It is for a container that has one of them and
// may soon have the other. GPUs and ports must be the same in both.
func (g Grant) Union(other *Grant) Grant {
	g.Cores = g.Cores.Union(other.Cores)
	g.MilliCPU, g.Memory = max(g.MilliCPU, other.MilliCPU), max(g.Memory, other.Memory)
	return g
}
