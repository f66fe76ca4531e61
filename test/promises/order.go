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
	byRank, inTurn := c.listRivals(w)
	if byRank == nil {
		return c.ownRank(w)
	}
	return c.ownRank(byRank[slices.Index(inTurn, w)])
}

// listRivals returns a request and the jobs with which it takes turns, sorted by their own ranks and by their turns. Both are nil
// if it takes no turns.
func (c *Cluster) listRivals(w *Work) (byRank, inTurn []*Work) {
	jobs := filter(c.Waiting, func(q *Work) bool { return q.Job && q.Account == w.Account && (q.GPUs > 0) == (w.GPUs > 0) })
	if !slices.Contains(jobs, w) || !slices.ContainsFunc(jobs, func(q *Work) bool { return q.JobName != w.JobName }) {
		return nil, nil
	}
	ranks := map[*Work][]float64{}
	for _, q := range jobs {
		ranks[q] = c.ownRank(q)
	}
	if ranks[w][keepsPlacePart] == firstIf(true) {
		return nil, nil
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
	inTurn = slices.SortedStableFunc(slices.Values(rivals), func(a, b *Work) int { return slices.Compare(turns[a], turns[b]) })
	return rivals, inTurn
}

// turn returns what orders the jobs of one account. Earlier are the account's jobs that have better ranks of their own.
func (c *Cluster) turn(w *Work, earlier []*Work) []float64 {
	if w.keepsTurn() {
		return []float64{0, firstIf(true), float64(w.Place())}
	}

	members, since := c.countMembers(w, earlier), w.Place()
	if members == 0 && w.standing.isPassed {
		since = max(since, w.standing.passed)
	}
	return []float64{float64(members), firstIf(!c.hasHadTurn(w, earlier)), float64(since)}
}

// keepsTurn reports whether no later job of its account may pass a job.
func (w *Work) keepsTurn() bool { return w.Preempted || len(w.Vacated) > 0 }

// countMembers returns how many members of a request's job run, or are among the earlier requests.
func (c *Cluster) countMembers(w *Work, earlier []*Work) int {
	return len(filter(slices.Concat(c.Running, earlier), func(m *Work) bool { return m.JobName == w.JobName }))
}

// hasHadTurn reports whether a request is the next member of a sweep whose last one has ended, and no other job has passed it since.
func (c *Cluster) hasHadTurn(w *Work, earlier []*Work) bool {
	return w.Sweeps && w.Nodes <= 1 && !w.keepsTurn() && !w.standing.isPassed && c.countMembers(w, earlier) == 0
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
		return []float64{firstIf(isCovered), firstIf(keepsPlace), firstIf(true), float64(w.Place())}
	}
	return []float64{firstIf(isCovered), firstIf(keepsPlace), firstIf(false), firstIf(w.GPUs > 0), c.sum(own), float64(w.Place())}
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
