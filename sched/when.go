package sched

import (
	"slices"
	"strings"
	"time"
)

// End is when a container gives its grant back. A zero At means that this is not known.
type End struct {
	At    time.Time
	Grant *Grant
}

// When returns when the request will fit the host. Outside is what is held there for ever, and ends
// has the other grants. The result is zero if the request fits now. If it does not fit after all
// known ends, When returns false.
func When(h *Host, outside *Held, ends []End, r *Request) (at time.Time, ok bool) {
	left := slices.Clone(ends)
	slices.SortStableFunc(left, func(a, b End) int {
		if a.At.IsZero() != b.At.IsZero() { // those without a known end come last
			return map[bool]int{true: 1, false: -1}[a.At.IsZero()]
		}
		return a.At.Compare(b.At)
	})
	for i := 0; ; i++ {
		then := *h
		then.Held = outside.Clone()
		for _, e := range left[i:] {
			then.Held.Add(e.Grant)
		}
		if _, fits := Fit(&then, r); fits {
			return at, true
		}
		if i == len(left) || left[i].At.IsZero() {
			return time.Time{}, false
		}
		at = left[i].At
	}
}

// Shortages returns everything that the host lacks for the request, where Fit returns only the first.
func Shortages(h *Host, r *Request) (all []Shortage) {
	if shortage, ok := r.Admits(h); !ok {
		return []Shortage{shortage}
	}
	if h.Unschedulable != "" {
		return []Shortage{{Host: h.Name, Kind: Unschedulable, What: h.Unschedulable}}
	}
	for _, rule := range [...]func(*Host, *Request) (Shortage, bool){fitCPU, fitMemory, fitSuitedGPUs, fitPorts} {
		if shortage, ok := rule(h, r); !ok {
			shortage.Host = h.Name
			all = append(all, shortage)
		}
	}
	return all
}

// FreeFor describes what the host has free of what the request asks for, such as "20 cores, 100 GB,
// 0× TITAN Xp".
func (h *Host) FreeFor(r *Request) string {
	var parts []string
	if r.MilliCPU > 0 || r.Cores.Count() > 0 {
		parts = append(parts, cores(h.FreeMilliCPU()))
	}
	if r.Memory > 0 {
		parts = append(parts, Bytes(h.FreeMemory()))
	}
	if r.AllGPUs {
		parts = append(parts, gpus(int64(h.FreeGPUs("")), ""))
	}
	var told []string
	for _, w := range r.GPUs {
		if w.Share > 0 {
			parts = append(parts, Bytes(h.findLargestShare(&w))+" on one "+w.words())
		} else if words := w.words(); !slices.Contains(told, words) {
			told = append(told, words)
			parts = append(parts, gpus(int64(h.freeFor(&w)), words))
		}
	}
	if len(parts) == 0 {
		return "room"
	}
	return strings.Join(parts, ", ")
}

// freeFor returns the number of free GPUs that satisfy the request.
func (h *Host) freeFor(w *GPURequest) (n int) {
	for i := range h.GPUs {
		if w.takes(&h.GPUs[i]) && h.free(&h.GPUs[i]) {
			n++
		}
	}
	return n
}

// findLargestShare returns the most memory that is free on a GPU which satisfies a request for a share.
func (h *Host) findLargestShare(w *GPURequest) (free int64) {
	for i := range h.GPUs {
		if g := &h.GPUs[i]; g.isOpenFor(w) {
			free = max(free, h.FreeForShares(g))
		}
	}
	return free
}

// Missing describes how much more the host would need, such as "8 cores".
func (l Shortage) Missing() string {
	switch {
	case l.Of == OfGPUMemory:
		return Bytes(l.Need-l.Free) + " on one " + l.What
	case l.Kind == NoCores && l.What != "":
		return "cores " + l.What
	case l.Kind == NoCores:
		return cores(l.Need - l.Free)
	case l.Kind == NoMemory, l.Kind == TooSmall && l.Of == OfMemory:
		return Bytes(l.Need - l.Free)
	case l.Kind == NoGPU:
		return gpus(max(1, l.Need-l.Free), l.What)
	case l.Kind == TooSmall && l.Of == OfCores:
		return cores(l.Need - l.Free)
	case l.Kind == TooSmall:
		return gpus(l.Need-l.Free, l.What)
	case l.Kind == NoPort, l.Kind == Unsuited:
		return l.What
	case l.Kind == NoShared:
		return "a core to share"
	}
	return ""
}
