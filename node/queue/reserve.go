package queue

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// maxTries is for how many queue entries hosts are compared in one plan, so that its time stays linear.
const maxTries = 16

// reserver decides which hosts and GPUs are reserved for queue entries.
type reserver struct {
	Facts
	l      *ledger.Ledger
	now    time.Time
	quotas *ledger.Quotas
	order  func() *ledger.Order
	seated map[string]bool // as in fetchPlan
}

// newReserver takes the queue and fitsOn as Ledger.Next returns them.
func (f Facts) newReserver(l *ledger.Ledger, queue []*ledger.Placement, fitsOn []string, now time.Time) *reserver {
	order := sync.OnceValue(func() *ledger.Order { return l.OrderAt(now) })
	return &reserver{Facts: f, order: order, l: l, now: now, quotas: l.Quotas(), seated: f.planFetches(l, queue, fitsOn, now).seated}
}

// reservation has the fields of [ledger.QueueEntry] about reserved hosts.
type reservation struct {
	nodes []string // sorted
	until time.Time
	soft  bool
}

// planHosts returns the reservations by entry. The first entry that a reservation helps gets one, and so does each further
// entry that could use none of the reserved hosts.
func (s *reserver) planHosts(queue []*ledger.Placement, fitsOn []string) map[string]reservation {
	reservations, gate := map[string]reservation{}, s.l.GateAt(s.now)
	tried := map[string]bool{} // the members of a sweep are alike
	var ahead []*ledger.Placement
	var reserved []string
	for i, w := range queue {
		if len(tried) == maxTries {
			break
		}
		if tried[nameKind(w)] || !s.hasClaim(w, gate) {
			continue
		}
		if fitsOn[i] == "" && !w.IsEarmarked() && !s.seated[w.ID] {
			tried[nameKind(w)] = true
			if r := s.reserve(w, ahead, reserved); r.nodes != nil {
				reservations[w.ID], reserved = r, append(reserved, r.nodes...)
			}
		} else if entry := w.QueueEntry; entry.Host != "" {
			// It is about to start. Without its hosts it would lose its place, and an owner may yet answer a notice.
			reservations[w.ID] = reservation{entry.ReservedNodes(), entry.Until, entry.Soft}
		}
		ahead = append(ahead, w)
	}
	return reservations
}

// reserve returns the reservation of an entry, which may have no nodes. Reserved are the nodes of the entries ahead of it.
func (s *reserver) reserve(w *ledger.Placement, ahead []*ledger.Placement, reserved []string) reservation {
	couldUse := s.couldUse(w)
	// Two entries must not keep each other off one host.
	if slices.ContainsFunc(reserved, couldUse) || w.Job != nil && s.order().YieldsToGPUs(w) {
		return reservation{}
	}
	isRival := func(other *ledger.Placement) bool {
		otherCouldUse := s.couldUse(other)
		suitsBoth := func(h *sched.Host) bool { return couldUse(h.ID) && otherCouldUse(h.ID) }
		return s.quotas.Covers(other) == s.quotas.Covers(w) && slices.ContainsFunc(s.l.Hosts(), suitsBoth)
	}
	isFirst := !slices.ContainsFunc(ahead, isRival)
	if !isFirst && !s.quotas.Covers(w) { // too many would pass it, and its GPUs would idle in vain
		return reservation{}
	}
	r := s.chooseHosts(w)
	r.soft = !isFirst || w.Job != nil && s.order().IsRepeat(w)
	return r
}

// couldUse returns a function that reports whether an entry, or a member of its gang, could run on a node if that were empty.
func (s *reserver) couldUse(w *ledger.Placement) func(node string) bool {
	var eligible []*ledger.Eligibility
	for _, m := range s.l.Entrants(w) {
		eligible = append(eligible, s.l.Eligibility(m, ledger.ForQueue))
	}
	return func(node string) bool {
		allows := func(e *ledger.Eligibility) bool { return e.Allows(node) }
		return slices.ContainsFunc(eligible, allows) && s.l.CouldHold(node, &ledger.Reserve{Request: w.Request})
	}
}

func (s *reserver) hasWaitedLong(w *ledger.Placement) bool {
	return s.now.Sub(w.QueueEntry.Since) >= keepWithin && !s.order().IsRepeat(w)
}

// hasClaim reports whether anything may be reserved for a queue entry.
func (s *reserver) hasClaim(p *ledger.Placement, gate *ledger.Gate) bool {
	return !p.Spare && gate.Blocker(p) == ledger.QueueBlockerNone && !s.isStuck(s.l, p) && s.l.AwaitedInput(p) == nil
}

func nameKind(p *ledger.Placement) string {
	if p.Job != nil {
		return p.Job.Name
	}
	return p.ID
}

// stay is how long a running container is likely to be in the way.
type stay uint8

const (
	stayPreemptible stay = iota
	stayEnds             // a job, or a container whose time ends within a day
	stayUnknown
	stayServes // it has published ports
	stayLasts  // a host that is reserved because of it would idle for long
)

// judgeStay returns the stay of a container that is in the way of the entry w.
func (s *reserver) judgeStay(p, w *ledger.Placement) stay {
	own, heir := s.judgeOwnStay(p, w), s.l.WaiterOf(p)
	// The heir will be in the way instead. A notice must not attract a reservation, which might end that notice.
	switch {
	case heir == nil || heir.ID == w.ID:
		return own
	case heir.Job != nil:
		return max(own, stayEnds)
	}
	return max(own, stayUnknown)
}

func (s *reserver) judgeOwnStay(p, w *ledger.Placement) stay {
	preempts := func(r ledger.Reason) bool { return ledger.MayPreempt(w, p, r) }
	if !s.l.NeverPreempted(p) && s.quotas.Covers(w) && slices.ContainsFunc(s.quotas.Reasons(p, 0, s.now), preempts) {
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
	case s.l.IsEndless(p, s.now):
		return stayLasts
	case len(p.Grant.Ports) > 0:
		return stayServes
	case p.Waited > 0 && p.HeldSince().After(w.QueueEntry.Since): // more of its like would follow it past w
		return stayEnds
	}
	return stayUnknown
}

func isOfSweep(p *ledger.Placement) bool { return p.Job != nil && p.Job.Index > 0 && p.Gang() == nil }

// drain is what an entry would wait for on a host.
type drain struct {
	node    string
	longest stay           // of the containers that must go, and at least stayEnds
	at      time.Time      // when the entry should fit; zero if that is not known
	changes int            // 1 unless the host is reserved for the entry already
	singles sched.GPUCount // GPUs that other containers than a sweep's members must give back; those tend to run longer
	awaited sched.GPUCount // GPUs that are neither free nor preemptible
}

// measureLack returns how many GPUs a host lacks for a request, and whether the host lacks anything else.
func measureLack(h *sched.Host, r sched.Request) (gpus sched.GPUCount, lacksOthers bool) {
	r.Host, r.Only, r.Ports = "", nil, nil // MayTake has decided where it may run
	for _, shortage := range sched.Shortages(h, &r) {
		switch {
		case shortage.Kind != sched.NoGPU:
			lacksOthers = true
		case r.Share() > 0:
			gpus = r.CountOn(h)
		default:
			gpus = sched.WholeGPUs(int(shortage.Need - shortage.Free))
		}
	}
	return gpus, lacksOthers
}

// judgeDrain returns false if keeping the host would not help the entry w.
func (s *reserver) judgeDrain(w *ledger.Placement, h *sched.Host) (drain, bool) {
	lackedGPUs, lacksOthers := measureLack(h, w.Request)
	d := drain{node: h.ID, longest: stayEnds, changes: 1, awaited: lackedGPUs}
	if slices.Contains(w.QueueEntry.ReservedNodes(), h.ID) {
		d.changes = 0
	}
	// A single GPU goes to the first in the queue in any case, unless shares keep coming.
	isSmall := !lacksOthers && len(w.Request.GPUs) == 1 && !s.hasWaitedLong(w)
	if w.Gang() == nil && isSmall {
		return d, false
	}
	hasGPUs := w.WantsGPUs() && w.Gang() == nil && lackedGPUs == 0
	stays, members := map[string]stay{}, sched.GPUCount(0)
	for _, p := range s.l.Live(h.ID) {
		if stays[p.ID] = s.judgeStay(p, w); stays[p.ID] == stayPreemptible {
			d.awaited -= p.Grant.CountGPUs()
		} else if isOfSweep(p) {
			members += p.Grant.CountGPUs()
		}
	}
	d.singles = max(0, d.awaited-members)
	bearable, isWithinQuota := stayEnds, s.quotas.Covers(w)
	switch {
	case s.hasWaitedLong(w):
		bearable = stayLasts
	case hasGPUs, s.quotas.HasLimits() && isWithinQuota: // within a quota, a forgotten container can be preempted
		bearable = stayUnknown
	}
	leaves := func(p *ledger.Placement) bool {
		switch expected := stays[p.ID]; {
		case expected <= stayEnds:
			return true
		case expected > d.longest:
			return false
		case expected == stayLasts && s.l.IsEndless(p, s.now):
			return false
		}
		// A request over quota cannot preempt a notebook that has gone idle, however long it waits.
		hasEnd := p.Job != nil || p.EndsAt().After(s.now)
		return hasEnd || isWithinQuota || hasGPUs
	}
	for ; d.longest <= bearable; d.longest++ {
		if !s.l.FitsWithout(w, h.ID, leaves) {
			continue
		}
		at, isKnown := s.l.FitsAt(w, h.ID, s.now)
		if isKnown {
			d.at = cmp.Or(at, s.now)
		}
		hasCapacity := isKnown && at.IsZero() // then something else is in the way
		return d, !hasCapacity || w.Gang() != nil
	}
	return d, false
}

// listUsable returns the hosts to which an entry, or a member of its gang, could be dispatched if they had capacity.
func (s *reserver) listUsable(w *ledger.Placement) (hosts []*sched.Host) {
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

// chooseHosts returns the hosts that are likely to have capacity for an entry first, or none. The entry stays with its present
// hosts unless others are surer to become free.
func (s *reserver) chooseHosts(w *ledger.Placement) reservation {
	var drains []drain
	for _, h := range s.listUsable(w) {
		if d, helps := s.judgeDrain(w, h); helps {
			drains = append(drains, d)
		}
	}
	wait := func(d drain) time.Duration {
		if d.at.IsZero() {
			return keepWithin
		}
		return min(keepWithin, d.at.Sub(s.now))
	}
	slices.SortStableFunc(drains, func(a, b drain) int {
		return cmp.Or(cmp.Compare(a.longest, b.longest), cmp.Compare(wait(a), wait(b)), a.changes-b.changes,
			cmp.Compare(a.singles, b.singles), cmp.Compare(a.awaited, b.awaited))
	})
	ranked := make([]string, len(drains))
	for i, d := range drains {
		ranked[i] = d.node
	}
	r := reservation{nodes: s.matchBest(s.l, w, ranked)}
	for _, d := range drains {
		switch {
		case !slices.Contains(r.nodes, d.node):
		case d.at.IsZero():
			return reservation{nodes: r.nodes}
		case d.at.After(r.until):
			r.until = d.at.Truncate(time.Minute) // small changes are no news
		}
	}
	return r
}
