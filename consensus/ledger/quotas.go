package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// Reason is why a container may be preempted.
type Reason string

// The reasons. The last two come with a notice.
const (
	ReasonSpare  Reason = "spare"  // its owner has said so
	ReasonQuota  Reason = "share"  // it runs on more GPUs than its owner can count on
	ReasonAsleep Reason = "asleep" // it has done no work for as long as the limit idle says
	ReasonTime   Reason = "time"   // it is over its time
)

// NeedsNotice reports whether the owner has time to answer before the container is stopped.
func (r Reason) NeedsNotice() bool { return r == ReasonAsleep || r == ReasonTime }

// labelProject is the label that compose gives to the containers of a project.
const labelProject = "com.docker.compose.project"

// IsComposed reports whether the container is a part of a compose project. Those are never preempted. Compose
// makes no jobs, so the label of a job was added by hand.
func (l *Ledger) IsComposed(p *Placement) bool {
	if p.Job != nil && l.KeepsHardLimits() {
		return false
	}
	return p.Project != "" || p.Labels[labelProject] != ""
}

// NeverMakesWay reports whether the container is a part of a compose project, or would be removed at its end. Those
// fill their owner's quota first, also if they are spare.
func (l *Ledger) NeverMakesWay(p *Placement) bool { return l.IsComposed(p) || p.AutoRemove }

// HeldSince returns the leader's time when the placement got its present place, and its volumes.
func (p *Placement) HeldSince() time.Time { return later(later(p.Created, p.Woke), p.Fetched) }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Quotas applies limits to the containers. It is valid as long as its ledger does not change. All its methods
// may be called on nil, which stands for a cluster without limits.
type Quotas struct {
	ledger *Ledger
	limits settings.Limits
	// All of these leave out spare containers that can make way, and those that are being stopped.
	held      map[string]int          // GPUs by owner
	holders   map[string][]*Placement // of those GPUs, by owner
	earmarked map[string]int          // GPUs that containers in line are about to add, by owner
	beyond    map[string]bool         // by placement; nil until it is needed
}

// Quotas returns the Quotas of the present state, or nil if the settings have no limits.
func (l *Ledger) Quotas() *Quotas {
	if l.settings.Limits == nil {
		return nil
	}
	s := &Quotas{ledger: l, limits: l.settings.Limits, held: map[string]int{}, holders: map[string][]*Placement{}, earmarked: map[string]int{}}
	for _, p := range l.placements {
		if len(p.Grant.GPUs) > 0 && (!p.Spare || l.NeverMakesWay(p)) && !p.IsStopping() {
			s.holders[p.Owner] = append(s.holders[p.Owner], p)
		}
	}
	for owner := range s.holders {
		s.held[owner] = s.countHeld(owner, nil)
	}
	for id := range l.earmarks {
		s.earmarked[l.placements[id].Owner] += s.countAdded(l.placements[id])
	}
	return s
}

// countHeld returns how many GPUs count for an owner's quota if some containers are gone.
func (s *Quotas) countHeld(owner string, gone []*Placement) int {
	if held, known := s.held[owner]; known && !slices.ContainsFunc(gone, func(p *Placement) bool { return p.Owner == owner }) {
		return held
	}
	gpus := map[string]bool{}
	for _, p := range s.holders[owner] {
		if !slices.Contains(gone, p) {
			s.ledger.addGPUs(gpus, p.Node, &p.Grant)
		}
	}
	return len(gpus)
}

// countAdded returns how many more GPUs an owner has when an earmarked entry runs: its own sleepers may go for it.
func (s *Quotas) countAdded(w *Placement) int {
	return max(0, s.ledger.countWanted(w)+s.countHeld(w.Owner, s.ledger.NoticedFor(w.ID))-s.held[w.Owner])
}

// addGPUs adds the GPUs of a grant on a node to a set. MIG devices of one GPU count as one.
func (l *Ledger) addGPUs(set map[string]bool, node string, g *sched.Grant) {
	cards := l.nodes[node].host.Cards
	for _, uuid := range g.GPUs {
		if at := slices.IndexFunc(cards, func(c sched.Card) bool { return c.UUID == uuid }); at >= 0 {
			uuid = cmp.Or(cards[at].Of, uuid)
		}
		set[node+"/"+uuid] = true
	}
}

// countWanted returns how many GPUs an entry of the line waits for. It may be one that is not reserved yet.
func (l *Ledger) countWanted(w *Placement) int {
	each := len(w.Request.GPUs)
	if w.Last != nil && (w.Request.AllGPUs || len(w.Last.Of) > 0) {
		gpus := map[string]bool{}
		l.addGPUs(gpus, w.Node, w.Last)
		each = len(gpus)
	} else if w.Request.AllGPUs {
		each = 1
	}
	if g := w.Gang(); g != nil {
		return each * g.Size
	}
	return each
}

// Of returns the limit of a user.
func (s *Quotas) Of(user string) settings.Allowance {
	if s == nil {
		return settings.Limits{}.Of(user)
	}
	return s.limits.Of(user)
}

// LongestGrace returns how long a container that must make way has after SIGTERM at most, whatever its stop timeout is.
func (s *Quotas) LongestGrace(p *Placement) time.Duration {
	return max(p.Preemption.Grace, s.Of(p.Owner).MaxGrace)
}

// Held returns how many GPUs count for a user's quota.
func (s *Quotas) Held(user string) int {
	if s == nil {
		return 0
	}
	return s.held[user]
}

// HeldBeside is [Quotas.Held] for the owner of a placement, without it and its gang.
func (s *Quotas) HeldBeside(p *Placement) int {
	if s == nil {
		return 0
	}
	return s.countHeld(p.Owner, s.ledger.Together(p))
}

// Holders returns the containers that count for a user's quota, in no order. The caller must not change the list.
func (s *Quotas) Holders(user string) []*Placement {
	if s == nil {
		return nil
	}
	return s.holders[user]
}

// Covers reports whether an entry of the line would be within its owner's quota, when those have gone that have a
// notice for it. Only for such an entry do others make way. Without limits all are.
func (s *Quotas) Covers(w *Placement) bool {
	if s != nil && w.IsEarmarked() {
		return s.CoversAfter(w, s.ledger.NoticedFor(w.ID))
	}
	return s.CoversAfter(w, nil)
}

// CoversAfter is [Quotas.Covers] if these containers go for the entry instead.
func (s *Quotas) CoversAfter(w *Placement, gone []*Placement) bool {
	return s == nil || s.CoversGPUs(w, s.ledger.countWanted(w), gone)
}

// CoversGPUs is [Quotas.CoversAfter] if the entry gets this many GPUs.
func (s *Quotas) CoversGPUs(w *Placement, wanted int, gone []*Placement) bool {
	if s == nil {
		return true
	}
	taken, quota := s.countHeld(w.Owner, gone)+s.earmarked[w.Owner], s.Of(w.Owner).GPUs
	if w.IsEarmarked() {
		taken -= s.countAdded(w)
	}
	return !w.Spare && (wanted == 0 || quota == settings.Unlimited || taken+wanted <= quota)
}

// IsBeyond reports whether a container runs on more than its owner's quota. Those that never make way fill that
// first, and then the oldest.
func (s *Quotas) IsBeyond(p *Placement) bool {
	if s == nil {
		return false
	}
	if s.beyond == nil {
		s.beyond = map[string]bool{}
		for owner, holders := range s.holders {
			if quota := s.Of(owner).GPUs; quota != settings.Unlimited && s.held[owner] > quota {
				s.markBeyond(holders, quota)
			}
		}
	}
	return s.beyond[p.ID]
}

func (s *Quotas) markBeyond(holders []*Placement, quota int) {
	yes := map[bool]int{true: 1}
	slices.SortFunc(holders, func(a, b *Placement) int {
		return cmp.Or(yes[s.ledger.NeverMakesWay(b)]-yes[s.ledger.NeverMakesWay(a)], a.HeldSince().Compare(b.HeldSince()), cmp.Compare(a.ID, b.ID))
	})
	gpus := map[string]bool{}
	for _, p := range holders {
		if s.ledger.addGPUs(gpus, p.Node, &p.Grant); len(gpus) > quota {
			for _, m := range s.ledger.Together(p) {
				s.beyond[m.ID] = true
			}
		}
	}
}

// OverAt returns from when a container is over its time, or zero for never.
func (s *Quotas) OverAt(p *Placement) time.Time {
	if s == nil {
		return time.Time{}
	}
	limit := s.Of(p.Owner).Time
	if limit == 0 || p.Time > 0 && p.Time < limit {
		limit = p.Time
	}
	if limit == 0 {
		return time.Time{}
	}
	if k := p.Kept; k != nil {
		return later(k.At.Add(limit), k.Until)
	}
	return p.HeldSince().Add(limit)
}

// SleepsAt returns from when a container counts as a sleeper if it does no more work, or zero for never. It has
// done none for the time asleep.
func (s *Quotas) SleepsAt(p *Placement, asleep time.Duration, now time.Time) time.Time {
	idle := s.Of(p.Owner).Idle
	if idle == 0 {
		return time.Time{}
	}
	at := now.Add(idle - asleep)
	if k := p.Kept; k != nil {
		return later(at, later(k.At.Add(idle), k.Until))
	}
	return at
}

// Applies reports whether a container may be preempted for the reason. It has done no work for the time asleep.
func (s *Quotas) Applies(r Reason, p *Placement, asleep time.Duration, now time.Time) bool {
	if s == nil || p.State() != StateHolding || !p.IsMade() || s.ledger.IsComposed(p) || p.IsMigrating() {
		return false
	}
	var from time.Time
	switch r {
	case ReasonSpare:
		return p.Spare
	case ReasonQuota:
		return s.IsBeyond(p)
	case ReasonAsleep:
		from = s.SleepsAt(p, asleep, now)
	case ReasonTime:
		from = s.OverAt(p)
	}
	return !from.IsZero() && !from.After(now)
}

// Reasons returns all for which a container may be preempted, the one that counts first.
func (s *Quotas) Reasons(p *Placement, asleep time.Duration, now time.Time) []Reason {
	return slices.DeleteFunc([]Reason{ReasonSpare, ReasonQuota, ReasonAsleep, ReasonTime}, func(r Reason) bool { return !s.Applies(r, p, asleep, now) })
}

// Together returns the placements that make way together with this one: the members of its gang that have their
// places, or itself.
func (l *Ledger) Together(p *Placement) []*Placement {
	if p.Gang() == nil {
		return []*Placement{p}
	}
	return slices.DeleteFunc(l.Mates(p), (*Placement).Rests)
}
