package ledger

import (
	"cmp"
	"slices"

	"ddocker/sched"
)

// smallFirst puts the hosts first on which a queue entry would get smaller GPUs, unless its files would have to move for that.
func (l *Ledger) smallFirst(w *Placement, hosts []*sched.Host, capacities map[string]*ahead) []*sched.Host {
	if len(hosts) < 2 || !w.Request.WantsGPUs() || !w.HasQueueEntry() {
		return hosts
	}
	if w.QueueEntry.Relocation != nil || w.QueueEntry.Follows || len(l.VolumesAway(w)) > 0 {
		return hosts
	}

	sizes := make(map[*sched.Host]int, len(hosts))
	for _, h := range hosts {
		now := h
		if at := capacities[h.ID]; at != nil {
			now = at.host
		}
		sizes[h] = now.GPUSize(&w.Request)
	}
	slices.SortStableFunc(hosts, func(a, b *sched.Host) int { return cmp.Compare(sizes[a], sizes[b]) })
	return hosts
}
