package why

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/api/gpus"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// describeReserved says which GPUs are reserved for a queue entry, in a clause, or returns "".
func describeReserved(l *ledger.Ledger, w *ledger.Placement) string {
	if len(w.QueueEntry.GPUs) == 0 {
		return ""
	}
	var names []string
	for _, h := range l.Hosts() {
		for i := range h.GPUs {
			if slices.Contains(w.QueueEntry.GPUs, h.GPUs[i].UUID) {
				names = append(names, "GPU "+h.GPUs[i].Index+" of host "+h.Name)
			}
		}
	}
	if len(names) == 1 {
		return names[0] + " is reserved for it, and takes no smaller shares"
	}
	return strings.Join(names, ", ") + " are reserved for it, and take no smaller shares"
}

// explainReserved names a GPU that has capacity for a share but is reserved for another container, or returns "".
func explainReserved(l *ledger.Ledger, h *sched.Host, r *sched.Request, sees func(owner string) bool) string {
	for i := range h.GPUs {
		g := &h.GPUs[i]
		wouldFit := r.Share() > 0 && r.Takes(g) && r.Share() <= h.FreeForShares(g)
		if w := l.ReservedFor(g.UUID); wouldFit && w != nil && r.Share() < g.Reserved {
			return fmt.Sprintf("GPU %s is reserved for %s, which is queued", g.Index, shownName(w, sees))
		}
	}
	return ""
}

// explainShared returns a sentence if a request lacks whole GPUs on hosts where suitable ones are shared, or "".
func explainShared(l *ledger.Ledger, r *sched.Request, may map[string]bool) string {
	shared := 0
	for _, h := range l.Hosts() {
		if _, asked := r.Admits(h); r.Share() > 0 || !asked || !may[h.ID] || !lacksGPUs(h, r) {
			continue
		}
		for i := range h.GPUs {
			if h.Held.Shared(h.GPUs[i].UUID) > 0 && gpus.Matches(r, &h.GPUs[i]) {
				shared++
			}
		}
	}
	switch shared {
	case 0:
		return ""
	case 1:
		return " It asks for whole GPUs, and 1 suitable GPU is shared by other containers."
	}
	return fmt.Sprintf(" It asks for whole GPUs, and %d suitable GPUs are shared by other containers.", shared)
}

func lacksGPUs(h *sched.Host, r *sched.Request) bool {
	return slices.ContainsFunc(sched.Shortages(h, r), func(l sched.Shortage) bool { return l.Kind == sched.NoGPU })
}

// withLeastShare returns the request with its share, if any, made so small that no GPU is too small for it.
func withLeastShare(r *sched.Request) *sched.Request {
	least := *r
	if least.GPUs = slices.Clone(r.GPUs); r.Share() > 0 {
		least.GPUs[0].Share = sched.MinShare
	}
	return &least
}

// listSmallerShares returns the sizes that are free on suitable GPUs and less than a request for one GPU asks for, largest first.
// A program would outgrow a share that is much smaller than the one that it has asked for.
func listSmallerShares(l *ledger.Ledger, r *sched.Request, nodes []string) (sizes []int64) {
	if len(r.GPUs) != 1 {
		return nil
	}
	least := withLeastShare(r)
	for _, node := range nodes {
		h := l.Host(node)
		if h == nil {
			continue
		}
		for i := range h.GPUs {
			g := &h.GPUs[i]
			free := h.FreeForShares(g) &^ (sched.MinShare/2 - 1) // a round number
			isSmaller := free < r.Share() && free >= r.Share()*3/4 || r.Share() == 0 && h.Held.Shared(g.UUID) > 0
			if isSmaller && free >= sched.MinShare && least.Takes(g) {
				sizes = append(sizes, free)
			}
		}
	}
	slices.Sort(sizes)
	slices.Reverse(sizes)
	sizes = slices.Compact(sizes)
	return sizes[:min(len(sizes), mostAdvised)]
}

// spellShare returns the flag for a share with the conditions of a request.
func spellShare(w sched.GPURequest) string {
	value := "1"
	if device := w.UUID + w.Index; device != "" {
		value = "device=" + device
	}
	if w.Model != "" {
		value += ",model='" + w.Model + "'"
	}
	if w.Memory > 0 {
		value += ",mem=" + protocol.FormatShare(w.Memory)
	}
	return "--gpus " + value + ",share=" + protocol.FormatShare(w.Share)
}
