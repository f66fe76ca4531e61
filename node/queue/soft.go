package queue

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// maxSoftTries is for how many queue entries hosts are compared in one plan, so that its time stays linear.
const maxSoftTries = 16

// softPlan has the hosts that are reserved softly: see [ledger.QueueEntry.Soft].
type softPlan struct {
	Facts
	l        *ledger.Ledger
	now      time.Time
	quotas   *ledger.Quotas
	reserved *ledger.ReservedHosts
	nodes    map[string][]string          // by entry, sorted
	takers   map[string]*ledger.Placement // entries by node
	seated   map[string]bool              // as in fetchPlan
}

// planSoft reserves hosts for the first entry within its owner's quota that is large and can be helped. Entries that have
// hosts already keep them wherever they stand: a sweep comes first again when it has drained. FitsOn is as Ledger.Next
// returns it.
func (f Facts) planSoft(l *ledger.Ledger, queue []*ledger.Placement, fitsOn []string, now time.Time) *softPlan {
	s := &softPlan{Facts: f, l: l, now: now, quotas: l.Quotas(), reserved: l.ReservedHosts(), nodes: map[string][]string{}, takers: map[string]*ledger.Placement{}}
	s.seated = f.planFetches(l, queue, fitsOn, now).seated
	if !l.KeepsJobRepairs() {
		return s
	}
	gate, tries := l.GateAt(now), 0
	mayKeep := func(p *ledger.Placement) bool {
		return (s.quotas != nil || p.WantsGPUs()) && s.hasClaim(p, gate)
	}
	for _, p := range queue {
		// An entry keeps its hosts beside an earmark, too, because an owner may answer the notice.
		if p.QueueEntry.Host != "" && tries < maxSoftTries && mayKeep(p) {
			tries++
			s.keep(p)
		}
	}
	var passed []*ledger.Placement
	tried := map[string]bool{} // the members of a sweep are alike
	for i, p := range queue {
		if s.nodes[p.ID] != nil || tries == maxSoftTries {
			break
		}
		if fitsOn[i] != "" || p.IsEarmarked() || tried[nameKind(p)] || !mayKeep(p) {
			continue
		}
		tries++
		if tried[nameKind(p)] = true; !s.wouldOvertake(p, passed) && s.keep(p) {
			break
		}
		passed = append(passed, p)
	}
	return s
}

// hasClaim reports whether anything may be reserved for a queue entry.
func (s *softPlan) hasClaim(p *ledger.Placement, gate *ledger.Gate) bool {
	return !p.Spare && s.quotas.Covers(p) && gate.Blocker(p) == ledger.QueueBlockerNone && !s.isStuck(s.l, p) && !s.awaitsCopy(p)
}

// awaitsCopy reports whether an entry waits for its inputs rather than for resources. A reserved host would idle in vain.
func (s *softPlan) awaitsCopy(p *ledger.Placement) bool {
	return s.seated[p.ID] || s.l.AwaitedInput(p) != nil
}

func nameKind(p *ledger.Placement) string {
	if p.Job != nil {
		return p.Job.Name
	}
	return p.ID
}

// wouldOvertake reports whether a host for p would hold up an entry before it whose owner has no more GPUs.
func (s *softPlan) wouldOvertake(p *ledger.Placement, before []*ledger.Placement) bool {
	return slices.ContainsFunc(before, func(b *ledger.Placement) bool {
		return s.reserved.Held(b.CountsFor()) <= s.reserved.Held(p.CountsFor()) && s.reserved.Yields(b, p, b.Node)
	})
}

// isOpen reports whether the node may be reserved for p against all. Two entries must not keep each other off one host.
func (s *softPlan) isOpen(p *ledger.Placement, node string) bool {
	w := s.takers[node]
	return w == nil || !s.reserved.Binds(w, p, node)
}

// stay is how long a running container is likely to be in the way.
type stay uint8

const (
	stayPreemptible stay = iota
	stayEnds             // a job, or a container whose time ends within a day
	stayUnknown
	stayServes // it has published ports
	stayLasts  // a host that is reserved because of it would only idle
)

// judgeStay returns the stay of a container that is in the way of the entry w.
func (s *softPlan) judgeStay(p, w *ledger.Placement) stay {
	if heir := s.l.WaiterOf(p); heir != nil && heir.ID != w.ID { // that one will be in the way instead
		if heir.Job != nil {
			return stayEnds
		}
		return stayUnknown
	}
	preempts := func(r ledger.Reason) bool { return ledger.MayPreempt(w, p, r) }
	if !s.l.NeverPreempted(p) && slices.ContainsFunc(s.quotas.Reasons(p, 0, s.now), preempts) {
		return stayPreemptible
	}
	end, isOld := p.EndsAt(), s.now.Sub(p.HeldSince()) >= keepWithin
	switch {
	case isOfSweep(p): // a sweep's --time is seldom more than a bound
		return stayEnds
	case end.After(s.now) && end.Sub(s.now) < keepWithin:
		return stayEnds
	case end.After(s.now), isOld:
		return stayLasts
	case p.Job != nil:
		return stayEnds
	case s.l.IsComposed(p), p.Failover != 0:
		return stayLasts
	case len(p.Grant.Ports) > 0:
		return stayServes
	}
	return stayUnknown
}

func isOfSweep(p *ledger.Placement) bool { return p.Job != nil && p.Job.Index > 0 && p.Gang() == nil }

// drain is what an entry would wait for on a host.
type drain struct {
	node    string
	longest stay           // of the containers that must go, and at least stayEnds
	changes int            // 1 unless the host is reserved for the entry already
	singles sched.GPUCount // GPUs that other containers than a sweep's members must give back; those tend to run longer
	awaited sched.GPUCount // GPUs that are neither free nor preemptible
}

// judgeDrain returns false if keeping the host would not help the entry w.
func (s *softPlan) judgeDrain(w *ledger.Placement, h *sched.Host) (drain, bool) {
	d, r := drain{node: h.ID, longest: stayEnds, changes: 1}, w.Request
	if slices.Contains(w.QueueEntry.ReservedNodes(), h.ID) {
		d.changes = 0
	}
	r.Host, r.Only, r.Ports = "", nil, nil // MayTake has decided where it may run
	shortages, lacksOthers := sched.Shortages(h, &r), false
	for _, shortage := range shortages {
		switch {
		case shortage.Kind != sched.NoGPU:
			lacksOthers = true
		case r.Share() > 0:
			d.awaited = r.CountOn(h)
		default:
			d.awaited = sched.WholeGPUs(int(shortage.Need - shortage.Free))
		}
	}
	// One GPU goes to the first in the queue in any case. With capacity, something else is in the way.
	lacksMore := len(shortages) > 0 && (lacksOthers || len(r.GPUs) > 1 || r.AllGPUs)
	isDraining := d.changes == 0 && (w.QueueEntry.Soft || len(shortages) == 0)
	if w.Gang() == nil && !lacksMore && !isDraining {
		return d, false
	}
	stays, members := map[string]stay{}, sched.GPUCount(0)
	for _, p := range s.l.Placed(h.ID) {
		if stays[p.ID] = s.judgeStay(p, w); stays[p.ID] == stayPreemptible {
			d.awaited -= p.Grant.CountGPUs()
		} else if isOfSweep(p) {
			members += p.Grant.CountGPUs()
		}
	}
	d.singles = max(0, d.awaited-members)
	bearable := stayUnknown
	if s.quotas == nil { // without limits, nothing makes a forgotten container leave
		bearable = stayEnds
	}
	for ; d.longest <= bearable; d.longest++ {
		if s.l.FitsWithout(w, h.ID, func(p *ledger.Placement) bool { return stays[p.ID] <= d.longest }) {
			return d, true
		}
	}
	return d, false
}

// listUsable returns the hosts to which an entry, or a member of its gang, could be dispatched if they had capacity.
func (s *softPlan) listUsable(w *ledger.Placement) (hosts []*sched.Host) {
	listed := map[string]bool{}
	for _, m := range s.l.Entrants(w) {
		for _, h := range s.l.MayTake(m) {
			isOpen := h.Unschedulable == "" && s.l.RetryAt(w, h.ID, s.now).IsZero()
			if !listed[h.ID] && isOpen && s.mayDispatch(s.l, m, h.ID) {
				listed[h.ID], hosts = true, append(hosts, h)
			}
		}
	}
	return hosts
}

// keep gives an entry the hosts that are likely to have capacity first, and reports whether there are enough. It stays with
// its present ones unless others are surer to become free.
func (s *softPlan) keep(w *ledger.Placement) bool {
	var drains []drain
	for _, h := range s.listUsable(w) {
		if s.takers[h.ID] != nil {
			continue
		}
		if d, helps := s.judgeDrain(w, h); helps {
			drains = append(drains, d)
		}
	}
	slices.SortStableFunc(drains, func(a, b drain) int {
		return cmp.Or(cmp.Compare(a.longest, b.longest), a.changes-b.changes, cmp.Compare(a.singles, b.singles), cmp.Compare(a.awaited, b.awaited))
	})
	ranked := make([]string, len(drains))
	for i, d := range drains {
		ranked[i] = d.node
	}
	nodes, _ := s.matchBest(s.l, w, ranked)
	for _, node := range nodes {
		s.nodes[w.ID], s.takers[node] = nodes, w
	}
	return nodes != nil
}

// complete gives an arrangement the entry's soft hosts, unless it has hosts with a known time. They replace those
// that are reserved against all after a day's wait, so that the entry does not lose what has drained.
func (s *softPlan) complete(arrange *ledger.Arrange, p *ledger.Placement) {
	nodes := s.nodes[p.ID]
	if nodes == nil || !arrange.Until.IsZero() {
		return
	}
	arrange.Host, arrange.More, arrange.Soft = nodes[0], nodes[1:], arrange.Host == ""
	var until time.Time
	for _, node := range nodes {
		at, known := s.l.FitsAt(p, node, s.now)
		if !known {
			return
		}
		if at.After(until) {
			until = at
		}
	}
	arrange.Until = until.Truncate(time.Minute)
}
