package queue

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// Only a host that has an entry's inputs is reserved for it, or has containers preempted. So busy hosts must fetch, too.

// chance is how an entry could get resources on a host, the quickest way first.
type chance uint8

const (
	chanceFree    chance = iota // the rest of its gang has no hosts
	chancePreempt               // containers can be preempted
	chanceEnds                  // the containers in its way are known to end
	chanceUnknown
	chanceRemote // they are likely to stay
)

// PlanAllFetches is [PlanFetches], and adds the busy hosts on which the other entries are likely to get their turn. It takes longer.
func PlanAllFetches(l *ledger.Ledger, now time.Time, hosts Facts, seen Activities) []Fetch {
	queue, nodes := l.Next(now, func(p *ledger.Placement, node string) bool { return hosts.mayDispatch(l, p, node) })
	s, p := hosts.planFetches(l, queue, nodes, now), newPlanner(l, now, hosts, seen)
	ranked := 0
	for _, alike := range groupAlike(l, s.unseated) {
		targets := s.listTargets(l.Hosts(), l.InputsOf(alike[0]))
		targets = slices.DeleteFunc(targets, func(t *target) bool { return !fitsDemand(emptied(t.host), alike[0]) })
		if !slices.ContainsFunc(targets, needsFetch) {
			continue
		}
		s.seatOnBusy(alike, targets, p)
		if ranked += len(targets); ranked > maxRanked {
			break
		}
	}
	return s.fetches
}

// maxRanked bounds how many busy hosts one plan judges, for all entries together.
const maxRanked = 4096

// groupAlike groups the first entries that have the same chances, in the order of the queue. It omits those that have an earmark.
func groupAlike(l *ledger.Ledger, queue []*ledger.Placement) (groups [][]*ledger.Placement) {
	type kind struct {
		need    ledger.Need
		account string
	}
	index := map[kind]int{}
	for _, w := range queue {
		k := kind{l.InputsOf(w).Need(&w.Request), w.CountsFor()}
		switch at, isKnown := index[k]; {
		case w.IsEarmarked():
		case isKnown:
			groups[at] = append(groups[at], w)
		case len(groups) < maxSought:
			index[k], groups = len(groups), append(groups, []*ledger.Placement{w})
		}
	}
	return groups
}

// seatOnBusy seats entries on the targets with the best chances, as if those were empty.
func (s *fetchPlan) seatOnBusy(alike []*ledger.Placement, targets []*target, p *planner) {
	chances := map[*target]chance{}
	for _, t := range targets {
		chances[t] = p.judgeChance(alike[0], t.host)
		t.host = emptied(t.host)
	}
	slices.SortStableFunc(targets, func(a, b *target) int { return cmp.Compare(chances[a], chances[b]) })
	unseated := map[string]int{} // by job
	for i, w := range alike {
		if unseated[nameKind(w)] == maxTries {
			continue
		}
		isFirstOfJob := i == 0 || nameKind(w) != nameKind(alike[i-1])
		chosen := s.choose(w, targets, func(t *target) bool { return (chances[t] < chanceRemote || isFirstOfJob) && fits(t.host, w) })
		if s.seat(w, chosen); chosen == nil {
			unseated[nameKind(w)]++
		} else if !fits(chosen[0].host, w) {
			targets = slices.DeleteFunc(targets, func(t *target) bool { return t.isUsed && !fitsDemand(t.host, w) })
		}
	}
}

func (p *planner) judgeChance(w *ledger.Placement, h *sched.Host) chance {
	if w.Gang() != nil && fits(h, w) {
		return chanceFree
	}
	if p.mayGetCapacity(w) && p.findHopeful(w)[h.ID] && !p.hasFailedOn(p.l.Entrants(w), h.ID) {
		if o, ok := p.findOffer(w, w, h.ID); ok && o.cost > 0 {
			return chancePreempt
		}
	}
	judge := reserver{l: p.l, now: p.now, quotas: p.quotas}
	fitsAfter := func(longest stay) bool {
		return p.l.FitsWithout(w, h.ID, func(other *ledger.Placement) bool { return judge.judgeStay(other, w) <= longest })
	}
	switch {
	case fitsAfter(stayEnds):
		return chanceEnds
	case fitsAfter(stayUnknown):
		return chanceUnknown
	}
	return chanceRemote
}
