package promises

import (
	"math"
	"slices"
)

func (c *Cluster) limitOf(account string) Limit {
	if limit, ok := c.Limits[account]; ok {
		return limit
	}
	return Limit{Quota: math.Inf(1), Hard: math.Inf(1)}
}

// listCounted returns the containers that count for an account's quota once some are gone.
func (c *Cluster) listCounted(account string, gone []*Work) []*Work {
	return filter(c.Running, func(r *Work) bool {
		counts := r.GPUs > 0 && (!r.Spare || r.NeverPreempted)
		return r.Account == account && counts && !r.Leaving && !slices.Contains(gone, r)
	})
}

// IsWithinQuota reports whether a request fits its account's quota, beside the requests for which room is being made.
func (c *Cluster) IsWithinQuota(w *Work) bool {
	coming := filter(c.Waiting, func(q *Work) bool { return q.Account == w.Account && q.Name != w.Name && len(q.Vacated) > 0 })
	total := c.sum(c.listCounted(w.Account, nil)) + c.sum(coming) + c.count(w)
	return !w.Spare && (w.GPUs == 0 || total <= c.limitOf(w.Account).Quota+tolerance)
}

func (c *Cluster) keepsQuota(account string, gone []*Work) bool {
	return c.sum(c.listCounted(account, gone)) >= c.limitOf(account).Quota-tolerance
}

func (c *Cluster) listGang(w *Work) []*Work {
	return filter(c.Running, func(r *Work) bool { return r == w || w.Gang != "" && r.Gang == w.Gang })
}

// FindVictims returns containers whose stop would make room for a GPU request within its quota, and would leave their owners
// at least their quota. Such a request must start within notice and grace. The result is nil if the request has no such claim, or fits already.
//
// A container without GPUs is preemptible only if it is spare.
func (c *Cluster) FindVictims(w *Work) []*Work {
	if w.GPUs == 0 || !c.IsWithinQuota(w) || c.Fits(w) {
		return nil
	}
	c = c.SeenBy(w)
	candidates := filter(c.Running, func(r *Work) bool {
		if r.NeverPreempted || r.Leaving {
			return false
		}
		return r.Spare || r.GPUs > 0 && r.Account != w.Account && c.keepsQuota(r.Account, c.listGang(r))
	})
	if w.Nodes > 1 {
		return c.search(w, nil, candidates)
	}
	for _, h := range c.Hosts {
		if victims := c.search(w, nil, filter(candidates, func(r *Work) bool { return r.Host == h.Name })); victims != nil {
			return victims
		}
	}
	return nil
}

// SeenBy returns the cluster without the free GPUs that are promised to other requests: those that room is being made for,
// and those that stand before w and have a reserved host. A share also does not see the GPUs that are reserved for a larger request.
func (c *Cluster) SeenBy(w *Work) *Cluster {
	seen := *c
	seen.Hosts = slices.Clone(c.Hosts)
	for i, h := range seen.Hosts {
		isPromised := slices.ContainsFunc(c.Waiting, func(q *Work) bool {
			return q.Name != w.Name && (slices.Contains(q.Vacated, h.Name) || slices.Contains(q.Reserved, h.Name) && c.Precedes(q, w))
		})
		if isPromised {
			seen.Hosts[i].GPUs = filter(h.GPUs, func(g GPU) bool {
				return slices.ContainsFunc(c.Running, func(r *Work) bool { return slices.Contains(r.Held, g.ID) })
			})
		}
		for _, q := range c.Waiting {
			if w.Share > 0 && (q.Share == 0 || q.Share > w.Share) {
				seen.Hosts[i].GPUs = filter(seen.Hosts[i].GPUs, func(g GPU) bool { return !slices.Contains(q.Draining, g.ID) })
			}
		}
	}
	return &seen
}

// search tries every way to add candidates to the chosen victims.
func (c *Cluster) search(w *Work, chosen, candidates []*Work) []*Work {
	if !c.Fits(w, slices.Concat(chosen, candidates)...) {
		return nil
	}
	if len(candidates) == 0 {
		return chosen
	}
	next, rest := candidates[0], candidates[1:]
	if victims := c.search(w, chosen, rest); victims != nil {
		return victims
	}
	chosen = slices.Concat(chosen, c.listGang(next))
	if !next.Spare && !c.keepsQuota(next.Account, chosen) {
		return nil
	}
	return c.search(w, chosen, rest)
}

// MayStop reports whether quotas justify the stop of v, one of the victims that stop together for the request w. The victims
// must not be marked as Leaving yet.
//
// The owner must keep their quota, with two exceptions: v does not fit the quota beside the owner's older containers, or
// the owner's shares still occupy that many GPUs.
func (c *Cluster) MayStop(v, w *Work, victims []*Work) bool {
	if v.NeverPreempted || v.GPUs == 0 || w.GPUs == 0 || v.Account == w.Account {
		return false
	}
	if c.keepsQuota(v.Account, victims) || c.IsOverQuota(v) {
		return true
	}
	ownerKeeps := c.countOccupied(v.Account, victims) >= math.Ceil(c.limitOf(v.Account).Quota)-tolerance
	waiterStaysWithin := c.countOccupied(w.Account, victims)+c.count(w) <= math.Ceil(c.limitOf(w.Account).Quota)+tolerance
	return ownerKeeps && waiterStaysWithin
}

// IsOverQuota reports whether a container or its gang exceeds the quota beside its account's older and never-preempted containers.
func (c *Cluster) IsOverQuota(v *Work) bool {
	gang := c.listGang(v)
	before := filter(c.listCounted(v.Account, nil), func(r *Work) bool {
		return r.NeverPreempted || slices.ContainsFunc(gang, func(m *Work) bool { return r.Since <= m.Since })
	})
	return !v.Spare && v.GPUs > 0 && c.sum(before) > c.limitOf(v.Account).Quota+tolerance
}

// countOccupied returns an account's GPUs if each shared GPU is divided among its holders by the sizes of their shares.
func (c *Cluster) countOccupied(account string, gone []*Work) (gpus float64) {
	for _, own := range c.listCounted(account, gone) {
		if own.Share == 0 {
			gpus += float64(own.GPUs)
			continue
		}
		var shared int64
		for _, r := range c.Running {
			if slices.Equal(r.Held, own.Held) && !r.Leaving && !slices.Contains(gone, r) {
				shared += r.Share
			}
		}
		gpus += float64(own.Share) / float64(shared)
	}
	return gpus
}
