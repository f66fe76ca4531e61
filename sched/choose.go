package sched

import (
	"math"
	"slices"
)

const (
	// farthest is the largest distance between two GPUs.
	farthest = 6
	// away is the cost of a GPU that is not near the pinned cores. It equals the distance to
	// another GPU in the same NUMA node.
	away = 5
	// mostSteps bounds the search for the best GPUs, over all NUMA nodes, so that no request
	// blocks the log for more than some milliseconds. With up to 12 free GPUs on 8 nodes, the
	// result is always the best one. With more GPUs, the search may end early. The result is then
	// the best of the sets tried so far, which include some that grow found from single GPUs.
	mostSteps = 1 << 18
)

// choice is a search for the GPUs that are closest to each other and to the cores. Among equal
// sets, it prefers GPUs that are far from the remaining free GPUs, which keeps groups of close
// GPUs whole. Then it prefers the first GPUs in the host's order.
type choice struct {
	host     *Host
	requests int
	takers   []requestSet // by GPU of the host: the requests that it can satisfy
	free     []int        // the GPUs to choose from, ascending; the indices below refer to this list
	loss     []int        // the cost of each GPU itself, without the cores
	alone    []int        // the cost of each GPU itself, with the cores
	least    int          // the lowest value in alone
	weight   int          // the cost of one step of distance
	close    int          // the smallest distance between two of the GPUs
	steps    int          // the remaining steps
	set      []int        // the best set so far
	score    int          // the cost of set
	rows     [][]int32    // buffers: one assignment for each depth of the search
}

// newChoice prepares a search for requests that the host can satisfy.
func newChoice(h *Host, requests []GPURequest) *choice {
	s := &choice{host: h, requests: len(requests), takers: make([]requestSet, len(h.GPUs)), weight: 1, close: farthest}
	fillTakers(s.takers, h, requests)
	for i := range h.GPUs {
		if h.free(&h.GPUs[i]) && s.takers[i] != (requestSet{}) {
			s.free = append(s.free, i)
		}
	}
	for _, c := range s.free {
		loss := 0
		for i := range h.GPUs {
			if i != c && h.free(&h.GPUs[i]) {
				loss += farthest - h.distance(c, i)
			}
		}
		for _, d := range s.free {
			if d != c {
				s.close = min(s.close, h.distance(c, d))
			}
		}
		s.loss, s.weight = append(s.loss, loss), s.weight+loss
	}
	return s
}

// beside returns the best GPUs for a container on these cores, and their cost. It takes at most
// steps steps, but always completes the first set of GPUs.
func (s *choice) beside(cores CPUSet, steps int) (set []int, score int) {
	s.weigh(cores)
	s.set, s.score, s.steps = nil, math.MaxInt, steps
	for i := range s.free {
		if s.grow(i); len(s.free) == s.requests || s.steps < steps/2 {
			break
		}
	}
	if len(s.free) > s.requests {
		s.score++ // lets search replace a set by an equally good one; it finds the first of equals first
		for len(s.rows) < s.requests {
			s.rows = append(s.rows, s.unmet())
		}
		s.search(0, make([]int, 0, s.requests), s.unmet(), 0)
	}
	return s.set, s.score
}

// weigh computes the cost of each GPU itself, with the cores.
func (s *choice) weigh(cores CPUSet) {
	s.alone, s.least = slices.Clone(s.loss), math.MaxInt
	for i, c := range s.free {
		if near := s.host.GPUs[c].Near; cores.Count() > 0 && near.Count() > 0 && !near.Intersects(cores) {
			s.alone[i] += away * s.weight
		}
		s.least = min(s.least, s.alone[i])
	}
}

// adds returns the cost of adding the i-th free GPU to a set.
func (s *choice) adds(set []int, i int) int {
	s.steps -= 1 + len(set)
	cost := s.alone[i]
	for _, d := range set {
		cost += s.host.distance(s.free[i], d) * s.weight
	}
	return cost
}

// unmet returns an assignment in which no request has a GPU.
func (s *choice) unmet() []int32 { return slices.Repeat([]int32{-1}, s.requests) }

// join adds a GPU to an assignment. It returns false if that is impossible.
func (s *choice) join(assigned []int32, gpu int) bool {
	s.steps -= s.requests
	m := matching{takers: s.takers, gpu: assigned}
	return m.join(gpu)
}

// grow starts with one GPU and repeatedly adds the cheapest GPU. It keeps the result if it is
// better than the best set so far.
func (s *choice) grow(seed int) {
	set, score, assigned := []int(nil), 0, s.unmet()
	costs := slices.Clone(s.alone)
	tried := make([]bool, len(s.free)) // a GPU that cannot be added now cannot be added later either
	for at := seed; at >= 0; {
		tried[at] = true
		if s.join(assigned, s.free[at]) {
			set, score = append(set, s.free[at]), score+costs[at]
			for i, c := range s.free {
				costs[i] += s.host.distance(c, s.free[at]) * s.weight
			}
		}
		if len(set) == s.requests {
			break
		}
		s.steps -= 2 * len(s.free)
		at = -1
		for i := range s.free {
			if !tried[i] && (at < 0 || costs[i] < costs[at]) {
				at = i
			}
		}
	}
	if len(set) == s.requests && score < s.score {
		slices.Sort(set)
		s.set, s.score = set, score
	}
}

// search tries all sets of free GPUs in order, starting at index from. It skips sets that cannot
// be better than the best one so far.
func (s *choice) search(from int, set []int, assigned []int32, score int) {
	left := s.requests - len(set)
	if left == 0 {
		s.set, s.score = slices.Clone(set), score
		return
	}
	for i := from; i <= len(s.free)-left && s.steps > 0; i++ {
		cost := score + s.adds(set, i)
		links := (left-1)*(len(set)+1) + (left-1)*(left-2)/2
		if cost+(left-1)*s.least+links*s.close*s.weight >= s.score {
			continue
		}
		more := s.rows[len(set)]
		if copy(more, assigned); s.join(more, s.free[i]) {
			s.search(i+1, append(set, s.free[i]), more, cost)
		}
	}
}

// distance returns the distance between two GPUs of the host, or 0 if it is unknown.
func (h *Host) distance(i, j int) int {
	if far := h.GPUs[min(i, j)].Far; max(i, j) < len(far) {
		return min(max(0, far[max(i, j)]), farthest)
	}
	return 0
}
