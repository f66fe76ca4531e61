package queue

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// rank says which containers are preempted first, among choices that stop equally many.
type rank uint8

const (
	rankNoticed rank = iota // its notice runs already
	rankIdle
	rankSpare
	rankQuota
	rankTime
	rankSurplus // only if no other choice is left
)

// candidate is a container that may be preempted, or all members of a gang.
type candidate struct {
	victims []ledger.Victim
	rank    rank
	since   time.Time // when it got its place
}

// compare puts the one first that should go first: by rank, and then the newest.
func (c *candidate) compare(other *candidate) int {
	return cmp.Or(cmp.Compare(c.rank, other.rank), other.since.Compare(c.since))
}

// offer is what it costs to free capacity on a node.
type offer struct {
	node   string
	member *ledger.Placement // for which the capacity is
	chosen []*candidate      // the one that should go last is last
	cost   int               // in containers
}

func isSurplus(c *candidate) bool { return c.rank == rankSurplus }

func listVictims(candidates []*candidate) (victims []ledger.Victim) {
	for _, c := range candidates {
		victims = append(victims, c.victims...)
	}
	return victims
}

func (o offer) compare(other offer) int {
	takesSurplus := slices.ContainsFunc(o.chosen, isSurplus)
	if takesSurplus != slices.ContainsFunc(other.chosen, isSurplus) {
		if takesSurplus {
			return 1
		}
		return -1
	}
	if o.cost != other.cost || o.cost == 0 {
		return cmp.Compare(o.cost, other.cost)
	}
	return o.chosen[len(o.chosen)-1].compare(other.chosen[len(other.chosen)-1])
}

// findCapacity returns the fewest containers that must go for a queue entry, or nil if none can or need to. Those
// are none if the containers that leave for other entries free capacity for this one, too.
func (p *planner) findCapacity(w *ledger.Placement) *ledger.Preempt {
	if !p.mayGetCapacity(w) {
		return nil
	}
	if len(p.l.NoticedFor(w.ID)) == 0 { // otherwise it would give up a notice that is over sooner
		if beside := p.chooseOffers(w, p.listOffers(w, p.findOfferBeside)); beside != nil {
			return beside
		}
	}
	// After an answered notice or a slow copy, a whole new notice would end too late.
	if w.IsEarmarked() || p.now.Sub(w.QueueEntry.Since) >= time.Minute {
		if quick := p.chooseOffers(w, p.listOffers(w, p.findQuickOffer)); quick != nil {
			return quick
		}
	}
	return p.chooseOffers(w, p.listOffers(w, p.findOffer))
}

// chooseOffers takes the cheapest offers that give each member of an entry a node.
func (p *planner) chooseOffers(w *ledger.Placement, offers []offer) *ledger.Preempt {
	slices.SortStableFunc(offers, offer.compare)
	preempt, outbid := p.takeOffers(w, offers)
	if preempt == nil && len(outbid) > 0 { // the other hosts may have other victims
		preempt, _ = p.takeOffers(w, slices.Concat(outbid, offers))
	}
	return preempt
}

// takeOffers takes offers in their order until each member has a node. It also returns the offers that failed because
// earlier offers had used up the surplus of their victims' owners.
func (p *planner) takeOffers(w *ledger.Placement, offers []offer) (preempt *ledger.Preempt, outbid []offer) {
	entrants, best := p.l.Entrants(w), map[string]offer{}
	var taken []*candidate
	for _, o := range offers {
		if !p.quotas.LeavesQuotas(w, listVictims(slices.Concat(taken, o.chosen))) {
			other, ok := p.makeOffer(w, o.member, o.node, p.listCandidatesOn(w, o.node), taken)
			if !ok {
				outbid = append(outbid, o)
				continue
			}
			o = other
		}
		taken = append(taken, o.chosen...)
		if best[o.node] = o; len(best) < len(entrants) {
			continue
		}
		nodes := p.l.MatchHosts(entrants, func(m *ledger.Placement, node string) bool {
			return best[node].node != "" && p.mayDispatch(p.l, m, node)
		})
		if slices.Contains(nodes, "") {
			continue
		}
		var chosen []*candidate
		for _, node := range nodes {
			chosen = append(chosen, best[node].chosen...)
		}
		return p.trim(w, nodes, chosen), outbid
	}
	return nil, outbid
}

// trim leaves out the candidates that need not go, because a gang on one node frees capacity on another one, too.
func (p *planner) trim(w *ledger.Placement, nodes []string, chosen []*candidate) *ledger.Preempt {
	var victims []*ledger.Placement
	seen := map[string]ledger.Victim{}
	for _, c := range chosen {
		for _, v := range c.victims {
			if _, twice := seen[v.Placement]; !twice {
				seen[v.Placement], victims = v, append(victims, p.l.Placement(v.Placement))
			}
		}
	}
	victims = p.l.Trim(w, nodes, victims)
	if !p.quotas.CoversAfter(w, victims) || !p.l.FitsAfter(w, nodes, victims) || len(victims) == 0 && !slices.ContainsFunc(nodes, func(node string) bool { return p.isVacating(node, w) }) {
		return nil
	}
	preempt := &ledger.Preempt{For: w.ID, Nodes: nodes}
	for _, v := range victims {
		preempt.Victims = append(preempt.Victims, seen[v.ID])
	}
	return preempt
}

// listOffers returns the nodes on which there can be capacity for a queue entry, or for a member of its gang.
func (p *planner) listOffers(w *ledger.Placement, find func(w, m *ledger.Placement, node string) (offer, bool)) (offers []offer) {
	entrants, asked := p.l.Entrants(w), map[string]bool{}
	for _, m := range entrants {
		for _, h := range p.l.MayTake(m) {
			if asked[h.ID] || p.dispatching[h.ID] || !w.IsEarmarked() && !p.findHopeful(w)[h.ID] || !p.isOpen(h.ID) || !p.mayDispatch(p.l, m, h.ID) || p.hasFailedOn(entrants, h.ID) ||
				m.Request.AllGPUs && !p.mayTakeAll(w, sched.WholeGPUs(len(h.GPUs)*len(entrants))) {
				continue
			}
			asked[h.ID] = true
			// If a single container has capacity and is not dispatched, the host is reserved for another one.
			if o, ok := find(w, m, h.ID); ok && (o.cost > 0 || len(entrants) > 1 || p.isVacating(h.ID, w)) {
				offers = append(offers, o)
			}
		}
	}
	return offers
}

// mayTakeAll reports whether others are preempted for a queue entry that asks for all GPUs, and would get this many.
func (p *planner) mayTakeAll(w *ledger.Placement, gpus sched.GPUCount) bool {
	return p.quotas.CoversGPUs(w, gpus, p.findIdle(w.CountsFor())) && p.gate.CheckHardLimitFor(w, gpus) == nil
}

// hasFailedOn reports whether a node could not make one of the containers a while ago.
func (p *planner) hasFailedOn(entrants []*ledger.Placement, node string) bool {
	return slices.ContainsFunc(entrants, func(m *ledger.Placement) bool { return m.HasFailedOn(node, p.now) })
}

// findOfferBeside is findOffer if no further container goes.
func (p *planner) findOfferBeside(w, m *ledger.Placement, node string) (offer, bool) {
	return offer{node: node}, p.l.Vacancy(node, w).FitsBeside(m)
}

// findOffer returns the fewest containers that must leave a node for m, which is the entry w or a member of its gang.
func (p *planner) findOffer(w, m *ledger.Placement, node string) (offer, bool) {
	return p.makeOffer(w, m, node, p.listCandidatesOn(w, node), nil)
}

// findQuickOffer is findOffer without the containers that would need a new notice.
func (p *planner) findQuickOffer(w, m *ledger.Placement, node string) (offer, bool) {
	needsNewNotice := func(c *candidate) bool { return c.rank != rankNoticed && needsNotice(c.victims[0]) }
	return p.makeOffer(w, m, node, slices.DeleteFunc(p.listCandidatesOn(w, node), needsNewNotice), nil)
}

// listCandidatesOn returns what may be preempted on a node for a queue entry, the first to go first.
func (p *planner) listCandidatesOn(w *ledger.Placement, node string) []*candidate {
	vacancy := p.l.WidestVacancy(node, w)
	var candidates []*candidate
	covered := p.quotas.CoversAfter(w, nil) // otherwise only its owner's idle containers go for it
	for _, v := range p.l.Live(node) {
		if v.State() == ledger.StateHolding && !vacancy.Leaves(v) && (covered || slices.Contains(p.findIdle(w.CountsFor()), v)) {
			if c := p.findCandidate(w, v); c != nil {
				candidates = append(candidates, c)
			}
		}
	}
	slices.SortStableFunc(candidates, (*candidate).compare)
	return candidates
}

// makeOffer chooses among the candidates of a node. Taken are those that go for other members of the gang.
func (p *planner) makeOffer(w, m *ledger.Placement, node string, candidates, taken []*candidate) (offer, bool) {
	vacancy := p.l.Vacancy(node, w)
	o, ok := offer{node: node, member: m}, false
	leavesQuotas := func(chosen []*candidate) bool {
		return p.quotas.LeavesQuotas(w, listVictims(slices.Concat(taken, chosen)))
	}
	if firstSurplus := slices.IndexFunc(candidates, isSurplus); firstSurplus >= 0 {
		o.chosen, ok = chooseFewest(m, vacancy, candidates[:firstSurplus], leavesQuotas)
	}
	if !ok {
		o.chosen, ok = chooseFewest(m, vacancy, candidates, leavesQuotas)
	}
	o.cost = len(listVictims(o.chosen))
	return o, ok
}

// chooseFewest returns the fewest candidates that are allowed to go together, and make room for m.
func chooseFewest(m *ledger.Placement, vacancy ledger.Vacancy, candidates []*candidate, allowed func([]*candidate) bool) ([]*candidate, bool) {
	costs, index := make([]int, len(candidates)), map[string]int{}
	for i, c := range candidates {
		costs[i] = len(c.victims)
		for _, v := range c.victims {
			index[v.Placement] = i
		}
	}
	fits := func(chosen []bool) bool {
		return vacancy.Fits(m, func(v *ledger.Placement) bool {
			i, is := index[v.ID]
			return is && chosen[i]
		})
	}
	pick := func(chosen []bool) (picked []*candidate) {
		for i, goes := range chosen {
			if goes {
				picked = append(picked, candidates[i])
			}
		}
		return picked
	}
	chosen, ok := sched.Fewest(costs, fits, func(chosen []bool) bool { return allowed(pick(chosen)) })
	return pick(chosen), ok
}

// findCandidate returns why a container, with its gang, may be preempted for a queue entry, or nil.
func (p *planner) findCandidate(w, v *ledger.Placement) *candidate {
	together := p.l.Together(v)
	victims := make([]ledger.Victim, len(together))
	for i, m := range together {
		activity, runs := p.seen[m.Node][m.Container]
		if !runs || activity.AutoRemove || !p.isOpen(m.Node) || hasOutcome(m) {
			return nil
		}
		victims[i] = ledger.Victim{Placement: m.ID, Run: m.Run, Woke: m.Woke, Idle: activity.Idle}
	}
	applies := func(r ledger.Reason) bool {
		for i, m := range together {
			if !ledger.MayPreempt(w, m, r) || !p.quotas.Applies(r, m, victims[i].Idle, p.now) {
				return false
			}
		}
		return true
	}
	c := &candidate{victims: victims, since: v.HeldSince()}
	var reason ledger.Reason
	switch {
	case applies(ledger.ReasonSpare):
		reason, c.rank = ledger.ReasonSpare, rankSpare
	case applies(ledger.ReasonQuota):
		reason, c.rank = ledger.ReasonQuota, rankQuota
	case v.IsNoticed() && applies(v.Preemption.Reason):
		reason, c.rank = v.Preemption.Reason, rankNoticed
	case applies(ledger.ReasonIdle):
		reason, c.rank = ledger.ReasonIdle, rankIdle
	case applies(ledger.ReasonTime):
		reason, c.rank = ledger.ReasonTime, rankTime
	case !slices.ContainsFunc(together, func(m *ledger.Placement) bool { return !p.quotas.IsSurplus(w, m) }):
		reason, c.rank = ledger.ReasonQuota, rankSurplus
	default:
		return nil
	}
	if applies(ledger.ReasonIdle) {
		c.rank = min(c.rank, rankIdle)
	}
	for i := range victims {
		victims[i].Reason = reason
	}
	return c
}
