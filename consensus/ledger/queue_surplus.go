package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
)

// A user's newest containers are over quota, but a request may need the GPUs of older containers. Those are surplus as long
// as their owner keeps the quota without them.

// maxSurplusTries bounds the search of [Vacancy.FitsByPreemption].
const maxSurplusTries = 1024

// Allows reports whether a container may be preempted for the queue entry w, for the reason. The container has done no work for the
// time idle. Several victims must also pass [Quotas.LeavesQuotas].
func (s *Quotas) Allows(w, p *Placement, r Reason, idle time.Duration, now time.Time) bool {
	if MayPreempt(w, p, r) && s.Applies(r, p, idle, now) {
		return true
	}
	return r == ReasonQuota && s.IsSurplus(w, p)
}

// IsSurplus reports whether a container may be preempted for the queue entry w because its owner keeps the quota without it.
func (s *Quotas) IsSurplus(w, p *Placement) bool {
	// In old logs, only a user's newest containers were preempted for a quota.
	if s == nil || s.ledger.replaysBelow(30) || !s.mayHaveSurplus(p.CountsFor()) {
		return false
	}
	if !w.WantsGPUs() || w.CountsFor() == p.CountsFor() || len(p.Grant.GPUs) == 0 {
		return false
	}
	return s.canStop(p) && !p.AutoRemove && s.keepsQuota(w, p.CountsFor(), s.ledger.Together(p))
}

// IsScattered reports whether a container is surplus only because its owner's shares leave most of their GPUs unused.
func (s *Quotas) IsScattered(p *Placement) bool {
	account := p.CountsFor()
	// In old logs, scattered shares were not preempted.
	if s == nil || s.ledger.replaysBelow(30) || !s.sharing[account] || s.GPUs(account) == NoLimit || s.held[account] > s.GPUs(account) {
		return false
	}
	return len(p.Grant.GPUs) > 0 && !s.ledger.NeverPreempted(p) && s.countOccupied(account, s.ledger.Together(p)) >= sched.WholeGPUs(s.GPUs(account).RoundUp())
}

// mayHaveSurplus is a quick test that rules out most accounts.
func (s *Quotas) mayHaveSurplus(account string) bool {
	return s.sharing[account] || s.held[account] > s.GPUs(account)
}

// LeavesQuotas reports whether each account that loses a surplus container keeps its quota, when these victims have gone for
// the queue entry w, and those of the other entries too.
func (s *Quotas) LeavesQuotas(w *Placement, victims []Victim) bool {
	// In old logs, only a user's newest containers were preempted for a quota, so there was nothing to check.
	if s == nil || s.ledger.replaysBelow(30) {
		return true
	}
	gone := map[string][]*Placement{} // by account
	losesSurplus := map[string]bool{} // has the accounts that lose anything because of their quotas
	for _, v := range victims {
		p := s.ledger.Placement(v.Placement)
		account := p.CountsFor()
		gone[account] = append(gone[account], p)
		if v.Reason == ReasonQuota {
			isNewest := s.IsOverQuota(p) && MayPreempt(w, p, ReasonQuota)
			losesSurplus[account] = losesSurplus[account] || !isNewest
		}
	}
	for account, loses := range losesSurplus {
		for _, p := range s.noticed[account] {
			if p.Preemption.For != w.ID {
				gone[account] = append(gone[account], p)
				loses = loses || p.Preemption.Reason == ReasonQuota && !s.IsOverQuota(p)
			}
		}
		if loses && !s.keepsQuota(w, account, gone[account]) {
			return false
		}
	}
	return true
}

// NoticesLeaveQuotas is [Quotas.LeavesQuotas] for the containers that have a notice for the queue entry.
func (s *Quotas) NoticesLeaveQuotas(w *Placement) bool {
	var victims []Victim
	for _, p := range s.ledger.NoticedFor(w.ID) {
		victims = append(victims, Victim{Placement: p.ID, Reason: p.Preemption.Reason})
	}
	return s.LeavesQuotas(w, victims)
}

// keepsQuota reports whether an account still has its quota when some of its containers have gone for the queue entry w.
func (s *Quotas) keepsQuota(w *Placement, account string, gone []*Placement) bool {
	quota, least := s.GPUs(account), s.held[account]
	for _, p := range gone {
		least -= p.countHeldGPUs()
	}
	switch {
	case quota == NoLimit:
		return false
	case least >= quota, s.countHeld(account, gone) >= quota: // the first is quick for a large sweep
		return true
	}
	// Small shares on many GPUs take more from others than their sizes. The waiter must not end up with that surplus itself,
	// or two accounts would preempt each other for ever.
	return s.sharing[account] && s.countOccupied(account, gone) >= sched.WholeGPUs(quota.RoundUp()) && !s.wouldOccupyTooMany(w)
}

// wouldOccupyTooMany reports whether a queue entry could take its account beyond the quota, rounded up, by [Quotas.countOccupied].
func (s *Quotas) wouldOccupyTooMany(w *Placement) bool {
	quota, occupied := s.GPUs(w.CountsFor()), s.countOccupied(w.CountsFor(), nil)
	if quota == NoLimit || occupied == 0 {
		return false
	}
	return occupied.RoundUp()+s.ledger.countWanted(w).RoundUp() > quota.RoundUp()
}

// countOccupied is [Quotas.countHeld], but divides each shared GPU wholly among its shares, by their sizes.
func (s *Quotas) countOccupied(account string, gone []*Placement) sched.GPUCount {
	occupied, shared := gpuSet{}, map[gpuPart]int64{}
	for _, p := range s.holders[account] {
		switch {
		case slices.Contains(gone, p):
		case p.Grant.Share.IsZero():
			s.ledger.addGPUs(occupied, p, p.Node, &p.Grant)
		default:
			shared[gpuPart{node: p.Node, uuid: p.Grant.GPUs[0]}] += p.Grant.Share.Bytes
		}
	}
	for gpu, own := range shared {
		all := max(own, s.ledger.nodes[gpu.node].host.Held.Shared(gpu.uuid))
		occupied[gpu] = sched.Share{Bytes: own, Total: all}.Fraction()
	}
	return occupied.sum()
}

// FitsByPreemption reports whether a waiting placement has capacity without the containers that are due, and as many surplus
// containers as their owners can lose.
func (v Vacancy) FitsByPreemption(w *Placement, quotas *Quotas, isDue func(*Placement) bool) bool {
	if v.Fits(w, isDue) {
		return true
	}
	l, node := v.end.ledger, v.end.node.Node
	if len(l.SelectOn(node, func(p *Placement) bool { return quotas.IsSurplus(w, p) })) == 0 {
		return false
	}
	candidates := l.SelectOn(node, func(p *Placement) bool { return !v.Leaves(p) && (isDue(p) || quotas.IsSurplus(w, p)) })
	slices.SortFunc(candidates, func(a, b *Placement) int {
		return cmp.Or(slices.Compare(b.Grant.GPUs, a.Grant.GPUs), cmp.Compare(a.ID, b.ID))
	})
	leavesQuotas := func(chosen []bool) bool {
		var victims []Victim
		for i, p := range candidates {
			switch {
			case chosen[i] && isDue(p):
				victims = append(victims, Victim{Placement: p.ID})
			case chosen[i]:
				victims = append(victims, Victim{Placement: p.ID, Reason: ReasonQuota})
			}
		}
		return quotas.LeavesQuotas(w, victims)
	}
	fits := func(chosen []bool) bool { return v.Fits(w, isChosen(candidates, chosen)) }
	found, _ := sched.Search(len(candidates), maxSurplusTries, fits, leavesQuotas)
	return found != nil
}
