package sched

import "math"

// Among equal choices a request gets the smaller GPUs, so that large ones stay free for the requests that need them.

// size returns the GPU's memory in GiB. Models of one class differ by some MiB, and count as equal.
func (g *GPU) size() int { return int((max(g.Memory, g.Nominal) + 1<<29) >> 30) }

// GPUSize returns the memory of the largest GPU that the request would get on the host, in GiB. If it does not fit now, that
// is the largest that it could get. A host with a lower size is the better one.
func (h *Host) GPUSize(r *Request) int {
	if h.IgnoresSizes || !r.WantsGPUs() {
		return 0
	}

	size := h.findLargerSize(r, -1)
	for {
		larger := h.findLargerSize(r, size)
		if larger == math.MaxInt {
			return size
		}
		if _, fits := fitSuitedGPUs(h.upTo(size), r); fits {
			return size
		}
		size = larger
	}
}

// findLargerSize returns the next size among the GPUs that the request takes, or math.MaxInt.
func (h *Host) findLargerSize(r *Request, than int) int {
	next := math.MaxInt
	for i := range h.GPUs {
		if g := &h.GPUs[i]; than < g.size() && g.size() < next && r.Takes(g) {
			next = g.size()
		}
	}
	return next
}

// upTo returns the host as if its GPUs above a size were unavailable.
func (h *Host) upTo(size int) *Host {
	var larger []int
	for i := range h.GPUs {
		if h.GPUs[i].size() > size && !h.IgnoresSizes {
			larger = append(larger, i)
		}
	}
	return h.closing(larger)
}
