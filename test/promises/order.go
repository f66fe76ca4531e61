package promises

import (
	"slices"
	"time"
)

const day = 24 * time.Hour

// rank returns what orders the queue, as the manual lists it. Lower values come first.
func (c *Cluster) rank(w *Work) []float64 {
	own := filter(c.Running, func(r *Work) bool { return r.Account == w.Account })
	repeats := w.Job && w.Nodes <= 1 && slices.ContainsFunc(own, func(r *Work) bool { return r.Job && r.Request == w.Request })
	starves := !repeats && c.Now-max(w.Since, w.Requeued) >= day
	yields := w.GPUs == 0 && (repeats || w.Sweeps) && !starves
	isCovered := (c.Limits == nil || c.IsWithinQuota(w)) && !yields
	keepsPlace := !repeats && !w.Behind && w.GPUs > 0 && slices.ContainsFunc(c.Hosts, func(h Host) bool {
		return slices.Contains(w.Reserved, h.Name) && c.findRoom(w, h, nil).gpus > 0
	})
	if starves {
		return []float64{firstIf(isCovered), firstIf(keepsPlace), firstIf(true), float64(w.Since)}
	}
	return []float64{firstIf(isCovered), firstIf(keepsPlace), firstIf(false), firstIf(w.GPUs > 0), c.sum(own), float64(w.Since)}
}

func firstIf(condition bool) float64 {
	if condition {
		return 0
	}
	return 1
}

// Precedes reports whether the request a stands before b in the queue.
func (c *Cluster) Precedes(a, b *Work) bool { return slices.Compare(c.rank(a), c.rank(b)) < 0 }

// First returns the first request in the queue, or nil.
func (c *Cluster) First() (first *Work) {
	var best []float64
	for _, w := range c.Waiting {
		if rank := c.rank(w); first == nil || slices.Compare(rank, best) < 0 {
			first, best = w, rank
		}
	}
	return first
}
