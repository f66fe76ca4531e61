package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// From level 34 on, the jobs of one account take turns, so that a trial does not wait behind its owner's sweep. The jobs only
// exchange the ranks that they have by themselves, so the account keeps its places among other users.

// circle is equal for the entries of an account that exchange their ranks. The rules that tell circles apart go before the turns.
type circle struct{ extra, long, plain bool }

// turn is the place of an entry in its circle.
type turn struct {
	entry  *Placement
	circle circle
	own    rank // the rank that the entry brings into the circle
	gets   rank // the rank with which it stands in the queue

	// These order the circle.
	members int       // of the entry's job, that run or are queued before the entry
	yields  bool      // the entry's sweep has just had its turn, and no other job has had one since
	since   time.Time // from when the entry's job has waited for its turn
}

func (a *turn) compare(b *turn) int {
	byMembers := cmp.Or(a.members-b.members, countTrue(a.yields)-countTrue(b.yields))
	return cmp.Or(byMembers, a.since.Compare(b.since), a.own.compare(&b.own))
}

// turnOf returns the turn of a queue entry, or nil if the entry takes no turns.
func (o *Order) turnOf(p *Placement) *turn {
	// In old logs, jobs started in the order of their submits.
	if p.Job == nil || p.QueueEntry == nil || o.ledger.replaysBelow(34) {
		return nil
	}
	return o.turnsOf(p.CountsFor())[p.ID]
}

// turnsOf returns the turns of an account's entries, by placement.
func (o *Order) turnsOf(account string) map[string]*turn {
	if o.turns == nil {
		o.turns, o.jobs = map[string]map[string]*turn{}, map[string][]*Placement{}
		for _, p := range o.listEntries() {
			if p.Job != nil {
				o.jobs[p.CountsFor()] = append(o.jobs[p.CountsFor()], p)
			}
		}
	}
	if turns, isKnown := o.turns[account]; isKnown {
		return turns
	}

	turns := map[string]*turn{}
	for _, byRank := range o.formCircles(o.jobs[account]) {
		o.exchangeRanks(byRank)
		for _, t := range byRank {
			turns[t.entry.ID] = t
		}
	}
	o.turns[account] = turns
	return turns
}

// formCircles returns the circles of an account's queued jobs, each sorted by the entries' own ranks.
func (o *Order) formCircles(entries []*Placement) map[circle][]*turn {
	if !slices.ContainsFunc(entries, func(p *Placement) bool { return p.Job.Name != entries[0].Job.Name }) {
		return nil
	}
	turns := make([]*turn, len(entries))
	for i, p := range entries {
		turns[i] = &turn{entry: p, own: o.ownRankOf(p)}
	}
	slices.SortFunc(turns, func(a, b *turn) int { return a.own.compare(&b.own) })

	if o.gate == nil {
		o.gate = o.ledger.GateAt(o.now)
	}
	circles, waitedLong := map[circle][]*turn{}, map[jobSize]bool{}
	for _, t := range turns {
		// A blocked entry would take a place that it cannot use, and lend a place that its owner could not have used.
		// A gang lacks peers only while it is being submitted.
		blocker := o.gate.Blocker(t.entry)
		isBlocked := blocker != QueueBlockerNone && blocker != QueueBlockerPeers
		if isBlocked || t.own.first > 0 || t.own.leads {
			continue
		}

		// A job of the same size may share the places of a sweep that has waited for a day. That costs other users nothing:
		// while the job runs, the sweep is a repeat and has no such places.
		size := jobSize{t.entry.CountsFor(), t.entry.Request.Demand()}
		isLong := t.own.long || waitedLong[size] && t.entry.Gang() == nil
		if t.own.long && t.entry.Gang() == nil {
			waitedLong[size] = true
		}
		t.circle = circle{extra: t.own.extra, long: isLong, plain: !t.entry.WantsGPUs()}
		circles[t.circle] = append(circles[t.circle], t)
	}
	return circles
}

// exchangeRanks gives the best rank of a circle to the entry whose turn it is, and so on.
func (o *Order) exchangeRanks(byRank []*turn) {
	members := map[string]int{} // by job
	for _, t := range byRank {
		p, job := t.entry, t.entry.Job.Name
		if _, isCounted := members[job]; !isCounted {
			members[job] = o.ledger.CountRunning(job)
		}

		t.since = p.QueueEntry.Rank
		if keepsPlace := p.QueueEntry.Chosen || p.WasPreempted() || p.IsEarmarked(); !keepsPlace {
			t.members = members[job]
			// Otherwise a sweep that has room for only one member would win every tie by its age.
			if isBetweenMembers := t.members == 0 && p.Job.Index > 1 && p.Gang() == nil; isBetweenMembers {
				t.yields, t.since = p.QueueEntry.Passed.IsZero(), later(t.since, p.QueueEntry.Passed)
			}
		}
		members[job]++
	}

	for i, t := range slices.SortedFunc(slices.Values(byRank), (*turn).compare) {
		t.gets = byRank[i].own
	}
}

// CountRunning returns how many members of a job hold resources.
func (l *Ledger) CountRunning(job string) (running int) {
	for _, id := range l.members.ids[job] {
		if !l.Placement(id).Rests() {
			running++
		}
	}
	return running
}

// turnTaken is what the dispatch of an entry changes for the others of its circle.
type turnTaken struct {
	passed []string             // the placements that get QueueEntry.Passed
	ranks  map[string]time.Time // the new QueueEntry.Rank, by placement
}

// planTurn returns what changes if a queue entry is dispatched now.
func (l *Ledger) planTurn(p *Placement) (taken turnTaken) {
	// In old logs, jobs started in the order of their submits.
	if p.Job == nil || l.replaysBelow(34) {
		return taken
	}
	order := l.OrderAt(l.at)
	starts := order.turnOf(p)
	if starts == nil {
		return taken
	}

	for id, t := range order.turnsOf(p.CountsFor()) {
		if t.yields && t.circle == starts.circle && t.entry.Job.Name != p.Job.Name {
			taken.passed = append(taken.passed, id)
		}
	}
	slices.Sort(taken.passed)
	taken.ranks = order.useUpPlace(starts)
	return taken
}

// useUpPlace returns the ranks with which the rest of a circle moves back by one place, when an entry starts from a better
// place than its own. Otherwise one old place would let any number of new jobs pass other users. Only the entries that must
// move behind a stranger to the circle get a new rank, so a long sweep is not rewritten.
func (o *Order) useUpPlace(starts *turn) map[string]time.Time {
	from, to := starts.gets.since, starts.own.since
	between := slices.DeleteFunc(o.listEntries(), func(w *Placement) bool {
		return w == starts.entry || w.QueueEntry.Rank.Before(from) || w.QueueEntry.Rank.After(to)
	})
	slices.SortFunc(between, byQueueRank)

	ranks, next, isBeforeStranger := map[string]time.Time{}, to, false
	for _, w := range slices.Backward(between) {
		t := o.turnsOf(starts.entry.CountsFor())[w.ID]
		if t == nil || t.circle != starts.circle {
			isBeforeStranger = true
			continue
		}
		if isBeforeStranger {
			ranks[w.ID] = later(w.QueueEntry.Rank, next.Add(-time.Nanosecond))
		}
		next, isBeforeStranger = w.QueueEntry.Rank, false
	}
	return ranks
}

// takeTurn carries out what planTurn has returned before the dispatch.
func (l *Ledger) takeTurn(taken turnTaken) {
	for _, id := range taken.passed {
		l.changeQueueEntry(id, func(entry *QueueEntry) { entry.Passed = l.at.UTC() })
	}
	for _, id := range slices.Sorted(maps.Keys(taken.ranks)) {
		l.changeQueueEntry(id, func(entry *QueueEntry) { entry.Rank = taken.ranks[id] })
	}
}
