package promises

import (
	"math"
	"slices"
)

// ExceedsHardLimit reports whether a start puts an account's never-preempted containers on more GPUs than its hard limit,
// rounded up. The cluster is as before the start. Only starts are judged, because a lowered limit stops nothing.
func (c *Cluster) ExceedsHardLimit(started *Work) bool {
	kept := map[string]bool{}
	for _, r := range c.Running {
		if r.Account == started.Account && r.NeverPreempted {
			for _, id := range r.Held {
				kept[id] = true
			}
		}
	}
	added := filter(started.Held, func(id string) bool { return !kept[id] })
	return started.NeverPreempted && len(added) > 0 && float64(len(kept)+len(added)) > math.Ceil(c.limitOf(started.Account).Hard)
}

// ListWithinHardLimit returns a request's OnGPUs without those that the hard limit rules out now.
func (c *Cluster) ListWithinHardLimit(w *Work) []string {
	if !w.NeverPreempted || w.GPUs == 0 {
		return w.OnGPUs
	}
	allowed := []string{}
	own := filter(c.Running, func(r *Work) bool { return r.Account == w.Account && r.NeverPreempted })
	coming := filter(c.Waiting, func(q *Work) bool { return q != w && q.Account == w.Account && q.NeverPreempted && len(q.Vacated) > 0 })
	if c.sum(slices.Concat(own, coming))+c.count(w) > c.limitOf(w.Account).Hard+tolerance {
		return allowed
	}
	for _, h := range filter(c.Hosts, w.mayUse) {
		for _, g := range filter(h.GPUs, w.accepts) {
			started := *w
			started.Held = []string{g.ID}
			isShared := slices.ContainsFunc(own, func(r *Work) bool { return slices.Contains(r.Held, g.ID) })
			if !c.ExceedsHardLimit(&started) && (w.Share > 0 || !isShared) {
				allowed = append(allowed, g.ID)
			}
		}
	}
	return allowed
}
