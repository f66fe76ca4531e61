package promises

import (
	"slices"
	"time"
)

// Turns works out from the starts that a test sees what they change in the order of the queue. The queue keeps such a record
// itself, but a judge that read it would accept any order. The zero value is ready for use.
type Turns struct {
	standings map[string]standing // by request
}

// standing is what has happened to a request since it has joined the queue.
type standing struct {
	isMoved bool
	place   time.Duration // the time by which it is ordered, in place of Work.Since

	// Another job of its account has started while its sweep ran no member.
	isPassed bool
	passed   time.Duration
}

// Place returns the time by which a queued request is ordered.
func (w *Work) Place() time.Duration {
	if w.standing.isMoved {
		return w.standing.place
	}
	return w.Since
}

// Recall completes the description of a queued request.
func (t *Turns) Recall(w *Work) { w.standing = t.standings[w.Name] }

// Join records that a request joins the queue, for the first time or again.
func (t *Turns) Join(name string) { delete(t.standings, name) }

// JoinAt is [Turns.Join] for a member of a sweep that takes its place from a queued one, because members start in their order.
func (t *Turns) JoinAt(name string, place time.Duration) {
	t.set(name, standing{isMoved: true, place: place})
}

func (t *Turns) set(name string, s standing) {
	if t.standings == nil {
		t.standings = map[string]standing{}
	}
	t.standings[name] = s
}

// Start records that a queued request gets its resources. The cluster is as before that, and must have the whole queue, also the
// requests that wait for more than resources.
func (t *Turns) Start(c *Cluster, name string) {
	at := slices.IndexFunc(c.Waiting, func(w *Work) bool { return w.Name == name })
	if at < 0 {
		return
	}
	started := c.Waiting[at]
	byRank, inTurn := c.listRivals(started)
	if byRank == nil {
		return
	}
	used, own := slices.Index(inTurn, started), slices.Index(byRank, started)

	for i, w := range byRank {
		s := w.standing
		if w.JobName != started.JobName && c.hasHadTurn(w, byRank[:i]) {
			s.isPassed, s.passed = true, c.Now
		}

		// The start uses up a place, so the jobs from there to its own move back by one, and other users wait no longer.
		// If no other request stands between two places, they are as good as one.
		if used <= i && i < own {
			next := byRank[i+1].Place()
			isBetween := func(q *Work) bool { return w.Place() < q.Place() && q.Place() < next && !slices.Contains(byRank, q) }
			if slices.ContainsFunc(c.Waiting, isBetween) {
				s.isMoved, s.place = true, next-1
			}
		}

		if s != w.standing {
			t.set(w.Name, s)
		}
	}
}
