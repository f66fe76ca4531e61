package sched

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// shownReasons is the largest number of reasons for unavailable GPUs in a refusal.
const shownReasons = 2

// free reports whether the GPU can be granted: it is neither unavailable nor held.
func (h *Host) free(g *GPU) bool { return g.Unavailable.IsZero() && !h.Held.HasGPU(g.UUID) }

// ParentGPUs returns the UUIDs of the GPUs that MIG devices are cut from. uuids selects the devices
// among GPUs.
func ParentGPUs(gpus []GPU, uuids []string) (of []string) {
	for i := range gpus {
		g := &gpus[i]
		if g.Of != "" && slices.Contains(uuids, g.UUID) && !slices.Contains(of, g.Of) {
			of = append(of, g.Of)
		}
	}
	return of
}

// FreeGPUs returns the number of free GPUs of a model; "" counts all models.
func (h *Host) FreeGPUs(model string) int {
	n := 0
	for i := range h.GPUs {
		if g := &h.GPUs[i]; h.free(g) && SameModel(g.Model, model) {
			n++
		}
	}
	return n
}

func fitGPUs(h *Host, r *Request) (Shortage, bool) {
	need := len(r.GPUs)
	switch {
	case r.AllGPUs:
		return fitAllGPUs(h)
	case need == 0:
		return Shortage{}, true
	case r.Share() > 0:
		return fitShare(h, &r.GPUs[0])
	case need > maxGPURequests: // Check refuses such requests
		return Shortage{Kind: TooSmall, Need: int64(need), Free: int64(min(len(h.GPUs), maxGPURequests)), What: "GPU", Of: OfGPUs}, false
	case !slices.ContainsFunc(r.GPUs, func(w GPURequest) bool { return w != r.GPUs[0] }):
		return fitAlike(h, &r.GPUs[0], need)
	case need > len(h.GPUs):
		return Shortage{Kind: TooSmall, Need: int64(need), Free: int64(len(h.GPUs)), What: "GPU", Of: OfGPUs}, false
	}
	var gpus [16]int32
	var takers [16]requestSet
	m := matching{host: h, requests: r.GPUs, gpu: gpus[:min(need, len(gpus))]}
	if need > len(gpus) {
		m.gpu = make([]int32, need)
	}
	if m.takers = takers[:min(len(h.GPUs), len(takers))]; len(h.GPUs) > len(takers) {
		m.takers = make([]requestSet, len(h.GPUs))
	}
	fillTakers(m.takers, h, r.GPUs)
	if m.fill(false) {
		return Shortage{}, true
	}
	return m.shortage(), false
}

func fitAllGPUs(h *Host) (Shortage, bool) {
	all, free := len(h.GPUs), h.FreeGPUs("")
	if all == 0 {
		return Shortage{Kind: TooSmall, Need: 1, What: "GPU", Of: OfGPUs}, false
	}
	if free < all {
		shortage := Shortage{Kind: NoGPU, Need: int64(all), Free: int64(free)}
		shortage.Why, shortage.WhyNameless = h.unavailableReasons(func(int) bool { return true })
		return shortage, false
	}
	return Shortage{}, true
}

// fitAlike is the quick way for requests that are all the same.
func fitAlike(h *Host, w *GPURequest, need int) (Shortage, bool) {
	all, free := 0, 0
	for i := range h.GPUs {
		g := &h.GPUs[i]
		if !w.takes(g) {
			continue
		}
		all++
		if h.free(g) {
			if free++; free == need {
				return Shortage{}, true
			}
		}
	}
	shortage := Shortage{Kind: NoGPU, Need: int64(need), Free: int64(free), What: w.words()}
	if all < need {
		shortage.Kind, shortage.Of, shortage.Free = TooSmall, OfGPUs, int64(all)
	} else {
		shortage.Why, shortage.WhyNameless = h.unavailableReasons(func(i int) bool { return w.takes(&h.GPUs[i]) })
	}
	return shortage, false
}

// requestSet is a set of requests, by their index in the request.
type requestSet [maxGPURequests / 64]uint64

func (s *requestSet) add(w int)      { s[w/64] |= 1 << (w % 64) }
func (s *requestSet) has(w int) bool { return s[w/64]>>(w%64)&1 == 1 }

// next returns the first request that is in s but not in but, or -1.
func (s *requestSet) next(but *requestSet) int {
	for i := range s {
		if left := s[i] &^ but[i]; left != 0 {
			return i*64 + bits.TrailingZeros64(left)
		}
	}
	return -1
}

// fillTakers sets, for each GPU of the host, the requests that the GPU can satisfy. It compares
// names only once for neighboring GPUs of the same model.
func fillTakers(list []requestSet, h *Host, requests []GPURequest) {
	for w := range requests {
		request, last, matches := &requests[w], (*GPU)(nil), false
		for i := range h.GPUs {
			g := &h.GPUs[i]
			if !request.matchesGPU(g) {
				continue
			}
			if last == nil || g.Model != last.Model || g.Profile != last.Profile {
				last, matches = g, request.matchesModel(g)
			}
			if matches {
				list[i].add(w)
			}
		}
	}
}

// matching assigns GPUs of a host to requests, one GPU to each request. The sets of GPUs that can be
// assigned together are the independent sets of a matroid. So any order of assignment ends with the
// largest possible number of satisfied requests.
type matching struct {
	host     *Host
	requests []GPURequest
	takers   []requestSet // by GPU: the requests that it can satisfy
	gpu      []int32      // by request: the GPU assigned to it; -1: none
	seen     requestSet   // the requests already tried in the current join
}

// join assigns the GPU to a request. For that it may move GPUs that are already assigned to other
// requests. It returns false if that is impossible.
func (m *matching) join(gpu int) bool {
	m.seen = requestSet{}
	return m.place(int32(gpu))
}

func (m *matching) place(gpu int32) bool {
	for w := m.takers[gpu].next(&m.seen); w >= 0; w = m.takers[gpu].next(&m.seen) {
		m.seen.add(w)
		if m.gpu[w] < 0 || m.place(m.gpu[w]) {
			m.gpu[w] = gpu
			return true
		}
	}
	return false
}

// fill starts a new assignment, with the free GPUs or with all GPUs. It reports whether every
// request got a GPU.
func (m *matching) fill(all bool) bool {
	for w := range m.gpu {
		m.gpu[w] = -1
	}
	met := 0
	for i := range m.host.GPUs {
		if met == len(m.requests) {
			break
		}
		if (all || m.host.free(&m.host.GPUs[i])) && m.join(i) {
			met++
		}
	}
	return met == len(m.requests)
}

// shortage explains why not all requests can be satisfied: it finds a group of GPUs for which too many
// requests compete.
func (m *matching) shortage() Shortage {
	kind := NoGPU
	if !m.fill(true) {
		kind = TooSmall
	} else {
		m.fill(false)
	}
	// Start with a request without a GPU. Add the GPUs that it accepts, then the requests that hold
	// these GPUs, and so on. The result has at least one request more than GPUs.
	rivals := []int{slices.Index(m.gpu, -1)}
	var gpus []int32
	for i := 0; i < len(rivals); i++ {
		for j := range m.host.GPUs {
			g := &m.host.GPUs[j]
			if !m.takers[j].has(rivals[i]) || slices.Contains(gpus, int32(j)) || !(kind == TooSmall || m.host.free(g)) {
				continue
			}
			gpus = append(gpus, int32(j))
			if by := slices.Index(m.gpu, int32(j)); !slices.Contains(rivals, by) {
				rivals = append(rivals, by)
			}
		}
	}
	shortage := Shortage{Kind: kind, Need: int64(len(rivals)), Free: int64(len(gpus)), What: m.rivalry(rivals, gpus)}
	if kind == NoGPU {
		shortage.Why, shortage.WhyNameless = m.host.unavailableReasons(func(i int) bool { return slices.ContainsFunc(rivals, m.takers[i].has) })
	} else {
		shortage.Of = OfGPUs
	}
	return shortage
}

// rivalry describes the GPUs that the requests compete for. If one request accepts all these GPUs, and
// is not for a single GPU, its description is enough. Otherwise it lists the descriptions of all
// requests.
func (m *matching) rivalry(rivals []int, gpus []int32) string {
	var words []string
	for _, i := range rivals {
		w := &m.requests[i]
		if !w.single() && !slices.ContainsFunc(gpus, func(c int32) bool { return !m.takers[c].has(i) }) {
			return w.words()
		}
		if said := w.words(); !slices.Contains(words, said) {
			words = append(words, said)
		}
	}
	if more := len(words) - shownGPUs; more > 0 {
		words = append(words[:shownGPUs], fmt.Sprintf("one of %d others", more))
	}
	return strings.Join(words, " or ")
}

// unavailableReasons returns how many GPUs that would otherwise do are unavailable, and why: with and without
// who has them. It returns "" if there are none.
func (h *Host) unavailableReasons(wouldDo func(gpu int) bool) (why, nameless string) {
	n := 0
	var reasons []Unavailability
	for i := range h.GPUs {
		g := &h.GPUs[i]
		isHeldWhole := h.Held.HasGPU(g.UUID) && h.Held.Shared(g.UUID) == 0
		if g.Unavailable.IsZero() || isHeldWhole || !wouldDo(i) {
			continue
		}
		if n++; !slices.Contains(reasons, g.Unavailable) {
			reasons = append(reasons, g.Unavailable)
		}
	}
	if n == 0 {
		return "", ""
	}
	why = fmt.Sprint(n, " unavailable")
	nameless = why
	for i, c := range reasons[:min(len(reasons), shownReasons)] {
		comma := "; "
		if i == 0 {
			comma = ": "
		}
		why, nameless = why+comma+c.brief(), nameless+comma+c.Nameless().brief()
	}
	if more := len(reasons) - shownReasons; more > 0 {
		rest := fmt.Sprintf("; and %d more", more)
		return why + rest, nameless + rest
	}
	return why, nameless
}
