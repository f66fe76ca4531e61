package promises

import (
	"slices"
	"time"
)

const day = 24 * time.Hour

// These are indexes into a rank.
const (
	keepsPlacePart = 1
	starvesPart    = 2
)

// rank returns what orders the queue, as the manual lists it. Lower values come first. The jobs of an account exchange their own ranks.
func (c *Cluster) rank(w *Work) []float64 {
	jobs := filter(c.Waiting, func(q *Work) bool { return q.Job && q.Account == w.Account && (q.GPUs > 0) == (w.GPUs > 0) })
	if !slices.Contains(jobs, w) || !slices.ContainsFunc(jobs, func(q *Work) bool { return q.JobName != w.JobName }) {
		return c.ownRank(w)
	}
	ranks := map[*Work][]float64{}
	for _, q := range jobs {
		ranks[q] = c.ownRank(q)
	}
	if ranks[w][keepsPlacePart] == firstIf(true) {
		return ranks[w]
	}

	hasOldPlace := func(q *Work) bool {
		return slices.ContainsFunc(jobs, func(old *Work) bool {
			isAlike := old == q || old.Request == q.Request && old.Nodes <= 1 && q.Nodes <= 1
			return isAlike && ranks[old][starvesPart] == firstIf(true)
		})
	}
	rivals := filter(jobs, func(q *Work) bool {
		return slices.Equal(ranks[q][:starvesPart], ranks[w][:starvesPart]) && hasOldPlace(q) == hasOldPlace(w)
	})
	slices.SortStableFunc(rivals, func(a, b *Work) int { return slices.Compare(ranks[a], ranks[b]) })

	turns := map[*Work][]float64{}
	for i, q := range rivals {
		turns[q] = c.turn(q, rivals[:i])
	}
	inTurn := slices.SortedStableFunc(slices.Values(rivals), func(a, b *Work) int { return slices.Compare(turns[a], turns[b]) })
	return ranks[rivals[slices.Index(inTurn, w)]]
}

// turn returns what orders the jobs of one account. Earlier are the account's jobs that have better ranks of their own.
func (c *Cluster) turn(w *Work, earlier []*Work) []float64 {
	if w.Keeps || len(w.Vacated) > 0 {
		return []float64{0, firstIf(true), float64(w.Since)}
	}
	members := len(filter(slices.Concat(c.Running, earlier), func(m *Work) bool { return m.JobName == w.JobName }))
	hasHadTurn := members == 0 && w.Sweeps && w.Nodes <= 1 && w.Passed == 0
	return []float64{float64(members), firstIf(!hasHadTurn), float64(max(w.Since, w.Passed))}
}

// ownRank returns the rank of a request before its account's jobs take turns.
func (c *Cluster) ownRank(w *Work) []float64 {
	own := filter(c.Running, func(r *Work) bool { return r.Account == w.Account })
	repeats := w.Job && w.Nodes <= 1 && slices.ContainsFunc(own, func(r *Work) bool { return r.Job && r.Request == w.Request })
	starves := !repeats && c.Now-max(w.Since, w.Requeued) >= day
	yields := w.GPUs == 0 && (repeats || w.Sweeps) && !starves
	isCovered := c.IsWithinQuota(w) && !yields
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
