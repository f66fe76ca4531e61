package queue

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// planGPUs returns the queue entry for which GPUs are reserved against shares, and those GPUs. It is the entry that
// has waited longest, because the order of the queue changes with every container that starts or ends. FitsOn is as
// Ledger.Next returns it.
func (s *reserver) planGPUs(queue []*ledger.Placement, fitsOn []string) (entry string, uuids []string) {
	if len(queue) == 0 {
		return "", nil
	}
	hasShares, jobs := s.surveyGrants()
	gate := s.l.GateAt(s.now)
	var waiting []*ledger.Placement
	for i, w := range queue {
		mayReserve := len(w.QueueEntry.GPUs) > 0 || hasShares && fitsOn[i] == ""
		if mayReserve && w.WantsGPUs() && !hasHadTurn(w, jobs) && s.quotas.Covers(w) && !s.seated[w.ID] && s.hasClaim(w, gate) {
			waiting = append(waiting, w)
		}
	}
	slices.SortStableFunc(waiting, func(a, b *ledger.Placement) int {
		return cmp.Or(cmp.Compare(b.QueueEntry.First, a.QueueEntry.First), a.QueueEntry.Rank.Compare(b.QueueEntry.Rank))
	})
	tried := map[string]bool{} // the members of a sweep are alike
	for _, w := range waiting {
		if tried[nameKind(w)] || len(tried) == maxTries {
			continue
		}
		tried[nameKind(w)] = true
		if uuids := s.chooseGPUs(w); uuids != nil {
			return w.ID, uuids
		}
	}
	return "", nil
}

// surveyGrants reports whether any container has a share, and returns the jobs that hold GPUs, by account.
func (s *reserver) surveyGrants() (hasShares bool, jobs map[string][]*ledger.Placement) {
	jobs = map[string][]*ledger.Placement{}
	for _, h := range s.l.Hosts() {
		for _, p := range s.l.Live(h.ID) {
			hasShares = hasShares || !p.Grant.Share.IsZero()
			if p.Job != nil && len(p.Grant.GPUs) > 0 {
				jobs[p.CountsFor()] = append(jobs[p.CountsFor()], p)
			}
		}
	}
	return hasShares, jobs
}

// hasHadTurn reports whether a job of the same account and size has started while the entry was queued, and still runs.
// Otherwise a long sweep would take one shared GPU after the other.
func hasHadTurn(w *ledger.Placement, jobs map[string][]*ledger.Placement) bool {
	return slices.ContainsFunc(jobs[w.CountsFor()], func(p *ledger.Placement) bool {
		isAlike := p.Request.AllGPUs == w.Request.AllGPUs && slices.Equal(p.Request.GPUs, w.Request.GPUs)
		return isAlike && (p.Gang() == nil) == (w.Gang() == nil) && p.HeldSince().After(w.QueueEntry.Since)
	})
}

// emptying is what an entry would wait for on some GPUs of a host.
type emptying struct {
	uuids   []string
	whole   int  // GPUs that are held whole, where a reservation speeds nothing up
	longest stay // of their containers
	// age is that of their oldest container. What has run for long is likely to run for longer.
	age time.Duration
}

func (e emptying) compare(other emptying) int {
	return cmp.Or(e.whole-other.whole, cmp.Compare(e.longest, other.longest), cmp.Compare(e.age, other.age))
}

func (e emptying) join(other emptying) emptying {
	return emptying{slices.Concat(e.uuids, other.uuids), e.whole + other.whole, max(e.longest, other.longest), max(e.age, other.age)}
}

// chooseGPUs returns the GPUs that are likely to have capacity for an entry first, sorted. It returns nil if no reservation helps.
func (s *reserver) chooseGPUs(w *ledger.Placement) []string {
	members := s.l.Entrants(w)
	if slices.ContainsFunc(members, func(m *ledger.Placement) bool { return m.Request.Share() != w.Request.Share() }) {
		return nil // a member with a smaller share would be kept off its own gang's GPUs
	}
	var hosts []emptying
	for _, h := range s.listUsable(w) {
		if e, helps := s.judgeGPUs(w, h); helps {
			hosts = append(hosts, e)
		}
	}
	if len(hosts) < len(members) {
		return nil
	}
	slices.SortStableFunc(hosts, emptying.compare)
	var all emptying
	for _, e := range hosts[:len(members)] {
		all = all.join(e)
	}
	if all.whole == len(all.uuids) {
		return nil
	}
	return slices.Sorted(slices.Values(all.uuids))
}

// judgeGPUs returns the best GPUs of a host for an entry, and false if emptying them would not let it start.
func (s *reserver) judgeGPUs(w *ledger.Placement, h *sched.Host) (emptying, bool) {
	placed := s.l.Live(h.ID)
	stays := map[string]stay{}
	for _, p := range placed {
		stays[p.ID] = s.judgeStay(p, w)
		if p.EndsAt().After(s.now) && s.now.Sub(w.QueueEntry.Since) >= keepWithin { // no host is reserved while its capacity is more than a day away
			stays[p.ID] = min(stays[p.ID], stayServes)
		}
		if heir := s.l.WaiterOf(p); heir != nil && heir.ID != w.ID && heir.Request.Share() > 0 {
			return emptying{}, false // a container would be stopped for a share that may not take its place
		}
	}
	var gpus []emptying
	for i := range h.GPUs {
		if g := &h.GPUs[i]; g.Unavailable.IsZero() && w.Request.Takes(g) {
			gpus = append(gpus, s.judgeGPU(w, h, g.UUID, placed, stays))
		}
	}
	gpus = slices.DeleteFunc(gpus, func(e emptying) bool { return e.longest == stayLasts })
	slices.SortStableFunc(gpus, emptying.compare)
	var chosen emptying
	leaves := func(p *ledger.Placement) bool {
		isChosen := func(uuid string) bool { return slices.Contains(chosen.uuids, uuid) }
		return stays[p.ID] < stayLasts && (p.Grant.Share.IsZero() || isChosen(p.Grant.GPUs[0]))
	}
	for _, e := range gpus {
		chosen = chosen.join(e)
		isEnough := len(chosen.uuids) >= len(w.Request.GPUs) && (!w.Request.AllGPUs || len(chosen.uuids) == len(h.GPUs))
		if isEnough && s.l.FitsWithout(w, h.ID, leaves) {
			return chosen, true
		}
	}
	return emptying{}, false
}

func (s *reserver) judgeGPU(w *ledger.Placement, h *sched.Host, uuid string, placed []*ledger.Placement, stays map[string]stay) emptying {
	e := emptying{uuids: []string{uuid}}
	if h.Held.HasGPU(uuid) && h.Held.Shared(uuid) == 0 {
		e.whole = 1
	}
	for _, p := range placed {
		mayStay := w.Request.Share() > 0 && !p.Grant.Share.IsZero() && stays[p.ID] == stayLasts // a share needs only a part
		if slices.Contains(p.Grant.GPUs, uuid) && !mayStay {
			e.longest, e.age = max(e.longest, stays[p.ID]), max(e.age, s.now.Sub(p.HeldSince()))
		}
	}
	if slices.Contains(w.QueueEntry.GPUs, uuid) {
		e.age /= 2 // a change gives up what has drained
	}
	return e
}
