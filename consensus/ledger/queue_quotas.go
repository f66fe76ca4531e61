package ledger

import (
	"cmp"
	"math"
	"slices"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// Reason is why a container may be preempted.
type Reason string

// The reasons. The last two come with a notice.
const (
	ReasonSpare Reason = "spare"  // its owner has said so
	ReasonQuota Reason = "share"  // it runs on more GPUs than its owner can count on
	ReasonIdle  Reason = "asleep" // it has done no work for as long as the limit idle says
	ReasonTime  Reason = "time"   // it is over its time
)

// NeedsNotice reports whether the owner has time to answer before the container is stopped.
func (r Reason) NeedsNotice() bool { return r == ReasonIdle || r == ReasonTime }

// labelProject is the label that compose gives to the containers of a project.
const labelProject = "com.docker.compose.project"

// IsComposed reports whether the container is a part of a compose project. Those are never preempted. Compose
// makes no jobs, so the label of a job was added by hand.
func (l *Ledger) IsComposed(p *Placement) bool {
	// In old logs, a job with compose's label was exempt.
	if p.Job != nil && !l.replaysBelow(16) {
		return false
	}
	return p.Project != "" || p.Labels[labelProject] != ""
}

// NeverPreempted reports whether the container is a part of a compose project, or would be removed at its end. Those
// fill their owner's quota first, also if they are spare.
func (l *Ledger) NeverPreempted(p *Placement) bool { return l.IsComposed(p) || p.AutoRemove }

// AccountName returns the account of a placement, which may be nil.
func (p *Placement) AccountName() string {
	if p == nil {
		return ""
	}
	return p.Account
}

// CountsFor returns the account for which the container counts in quotas, in the order of the queue and in usage. Without an
// account of its own, that is its owner.
func (p *Placement) CountsFor() string { return cmp.Or(p.Account, p.Owner) }

// WantsGPUs reports whether the container asks for GPUs, or for a share of one.
func (p *Placement) WantsGPUs() bool { return p.Request.WantsGPUs() }

// NoLimit is a quota or hard limit that the settings do not limit.
const NoLimit sched.GPUCount = math.MaxInt64

// CountLimit converts a quota or hard limit of the settings.
func CountLimit(gpus float64) sched.GPUCount {
	if gpus == settings.Unlimited {
		return NoLimit
	}
	return sched.GPUCount(math.Round(gpus * float64(sched.OneGPU)))
}

// HeldSince returns the leader's time when the placement got its present place, and its volumes.
func (p *Placement) HeldSince() time.Time { return later(later(p.Created, p.Woke), p.Fetched) }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Quotas applies limits to the containers. It is valid as long as its ledger does not change. Without limits only spare
// containers are preempted. All its methods may be called on nil, with which nothing is: see [Ledger.Quotas].
type Quotas struct {
	ledger *Ledger
	limits settings.Limits
	// All of these leave out spare containers that can be preempted, and those that are being stopped.
	held      map[string]sched.GPUCount // GPUs by account
	holders   map[string][]*Placement   // of those GPUs, by account
	earmarked map[string]sched.GPUCount // GPUs that containers in the queue are about to add, by account
	noticed   map[string][]*Placement   // holders that are about to go for a queue entry, by account
	sharing   map[string]bool           // accounts that have a share
	overQuota map[string]bool           // by placement; nil until it is needed
}

// Quotas returns the Quotas of the present state. It is nil only while an old log is replayed.
func (l *Ledger) Quotas() *Quotas {
	if l.settings.Limits == nil {
		// In old logs, without limits, spare containers were neither preempted nor put last in the queue.
		if l.replaysBelow(36) {
			return nil
		}
		return &Quotas{ledger: l}
	}

	s := &Quotas{ledger: l, limits: l.settings.Limits, held: map[string]sched.GPUCount{}, holders: map[string][]*Placement{}, earmarked: map[string]sched.GPUCount{}}
	s.noticed, s.sharing = map[string][]*Placement{}, map[string]bool{}
	for _, p := range l.placements {
		if len(p.Grant.GPUs) > 0 && (!p.Spare || l.NeverPreempted(p)) && !p.IsStopping() {
			s.addHolder(p)
		}
	}
	for owner := range s.holders {
		s.held[owner] = s.countHeld(owner, nil)
	}
	for id := range l.earmarks {
		s.earmarked[l.Placement(id).CountsFor()] += s.countAdded(l.Placement(id))
	}
	return s
}

// HasLimits reports whether the settings have limits.
func (s *Quotas) HasLimits() bool { return s != nil && s.limits != nil }

func (s *Quotas) addHolder(p *Placement) {
	account := p.CountsFor()
	s.holders[account] = append(s.holders[account], p)
	if p.IsNoticed() && s.ledger.WaiterOf(p) != nil {
		s.noticed[account] = append(s.noticed[account], p)
	}
	if !p.Grant.Share.IsZero() {
		s.sharing[account] = true
	}
}

// countHeld returns how many GPUs count for an owner's quota if some containers are gone.
func (s *Quotas) countHeld(owner string, gone []*Placement) sched.GPUCount {
	if held, known := s.held[owner]; known && !slices.ContainsFunc(gone, func(p *Placement) bool { return p.CountsFor() == owner }) {
		return held
	}
	gpus := gpuSet{}
	for _, p := range s.holders[owner] {
		if !slices.Contains(gone, p) {
			s.ledger.addGPUs(gpus, p, p.Node, &p.Grant)
		}
	}
	return gpus.sum()
}

// countAdded returns how many more GPUs an owner has when an earmarked entry runs: its own idle containers may go for it.
func (s *Quotas) countAdded(w *Placement) sched.GPUCount {
	return max(0, s.ledger.countWanted(w)+s.countHeld(w.CountsFor(), s.ledger.NoticedFor(w.ID))-s.held[w.CountsFor()])
}

// gpuSet has GPUs and shares, with what each counts. So a container and the one that replaces it count once for what
// they both hold.
type gpuSet map[gpuPart]sched.GPUCount

// gpuPart is a GPU, or a share of it with the name of the share's oldest placement.
type gpuPart struct{ node, uuid, share string }

func (set gpuSet) sum() (n sched.GPUCount) {
	for part, count := range set {
		if part.share == "" || set[gpuPart{part.node, part.uuid, ""}] == 0 { // a share may replace the whole GPU, or the reverse
			n += count
		}
	}
	return n
}

func (set gpuSet) merge(other gpuSet) {
	for key, count := range other {
		set[key] = max(set[key], count)
	}
}

// addGPUs adds the GPUs of a placement's grant on a node to a set. MIG devices of one GPU count as one.
func (l *Ledger) addGPUs(set gpuSet, p *Placement, node string, g *sched.Grant) {
	if !g.Share.IsZero() {
		part := gpuPart{node, g.GPUs[0], cmp.Or(l.Placement(p.Replaces), p).Name}
		if set[part] = max(set[part], g.Share.Fraction()); g.Share == p.Grant.Share {
			set[part] = max(set[part], p.countHeldGPUs())
		}
		return
	}
	gpus := l.nodes[node].host.GPUs
	for _, uuid := range g.GPUs {
		if at := slices.IndexFunc(gpus, func(g sched.GPU) bool { return g.UUID == uuid }); at >= 0 {
			uuid = cmp.Or(gpus[at].Of, uuid)
		}
		set[gpuPart{node, uuid, ""}] = sched.OneGPU
	}
}

// countWanted returns how many GPUs a queue entry waits for. It may be one that is not reserved yet.
func (l *Ledger) countWanted(w *Placement) sched.GPUCount {
	each := sched.WholeGPUs(len(w.Request.GPUs))
	switch {
	case w.Last != nil && (w.Request.AllGPUs || len(w.Last.Of) > 0 || !w.Last.Share.IsZero()):
		gpus := gpuSet{}
		l.addGPUs(gpus, w, w.Node, w.Last)
		each = gpus.sum()
	case w.Request.AllGPUs:
		each = sched.OneGPU
	case w.Request.Share() > 0: // its GPU is not known yet, so the largest counts
		for _, h := range l.hosts {
			each = min(each, cmp.Or(w.Request.CountOn(h), each))
		}
	}
	return w.forAllMembers(each)
}

// forAllMembers returns what a placement's gang has if each member has so many GPUs.
func (p *Placement) forAllMembers(each sched.GPUCount) sched.GPUCount {
	if g := p.Gang(); g != nil {
		return each * sched.GPUCount(g.Size)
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

// GPUs returns the quota of an account, or [NoLimit].
func (s *Quotas) GPUs(account string) sched.GPUCount { return CountLimit(s.Of(account).GPUs) }

// LongestGrace returns how long a container that must be preempted has after SIGTERM at most, whatever its stop timeout is.
func (s *Quotas) LongestGrace(p *Placement) time.Duration {
	return max(p.Preemption.Grace, s.Of(p.CountsFor()).MaxGrace)
}

// Held returns how many GPUs count for a user's quota.
func (s *Quotas) Held(user string) sched.GPUCount {
	if s == nil {
		return 0
	}
	return s.held[user]
}

// HeldBeside is [Quotas.Held] for the owner of a placement, without it and its gang.
func (s *Quotas) HeldBeside(p *Placement) sched.GPUCount {
	if s == nil {
		return 0
	}
	return s.countHeld(p.CountsFor(), s.ledger.Together(p))
}

// Holders returns the containers that count for a user's quota, in no order. The caller must not change the list.
func (s *Quotas) Holders(user string) []*Placement {
	if s == nil {
		return nil
	}
	return s.holders[user]
}

// Covers reports whether a queue entry would be within its owner's quota, when those have gone that have a
// notice for it. Only for such an entry are others preempted. Without limits all are that are not spare.
func (s *Quotas) Covers(w *Placement) bool {
	if s != nil && w.IsEarmarked() {
		return s.CoversAfter(w, s.ledger.NoticedFor(w.ID))
	}
	return s.CoversAfter(w, nil)
}

// CoversAfter is [Quotas.Covers] if these containers go for the entry instead.
func (s *Quotas) CoversAfter(w *Placement, gone []*Placement) bool {
	if !s.HasLimits() {
		return s == nil || !w.Spare
	}
	return s.CoversGPUs(w, s.ledger.countWanted(w), gone)
}

// CoversGPUs is [Quotas.CoversAfter] if the entry gets this many GPUs.
func (s *Quotas) CoversGPUs(w *Placement, wanted sched.GPUCount, gone []*Placement) bool {
	if s == nil {
		return true
	}
	taken, quota := s.countHeld(w.CountsFor(), gone)+s.earmarked[w.CountsFor()], s.GPUs(w.CountsFor())
	if w.IsEarmarked() {
		taken -= s.countAdded(w)
	}
	return !w.Spare && (wanted == 0 || taken+wanted <= quota)
}

// IsOverQuota reports whether a container runs on more than its owner's quota. Those that are never preempted fill that
// first, and then the oldest.
func (s *Quotas) IsOverQuota(p *Placement) bool {
	if s == nil {
		return false
	}
	if s.overQuota == nil {
		s.overQuota = map[string]bool{}
		for owner, holders := range s.holders {
			if quota := s.GPUs(owner); s.held[owner] > quota {
				// It sorts a copy, because callers ask while they range over [Quotas.Holders].
				s.markOverQuota(slices.Clone(holders), quota)
			}
		}
	}
	return s.overQuota[p.ID]
}

func (s *Quotas) markOverQuota(holders []*Placement, quota sched.GPUCount) {
	yes := map[bool]int{true: 1}
	slices.SortFunc(holders, func(a, b *Placement) int {
		return cmp.Or(yes[s.ledger.NeverPreempted(b)]-yes[s.ledger.NeverPreempted(a)], a.HeldSince().Compare(b.HeldSince()), cmp.Compare(a.ID, b.ID))
	})
	gpus, isOver := gpuSet{}, false
	for _, p := range holders {
		if s.ledger.addGPUs(gpus, p, p.Node, &p.Grant); isOver || gpus.sum() > quota {
			isOver = true
			for _, m := range s.ledger.Together(p) {
				s.overQuota[m.ID] = true
			}
		}
	}
}

// OverAt returns from when a container is over its time, or zero for never.
func (s *Quotas) OverAt(p *Placement) time.Time {
	if !s.HasLimits() {
		return time.Time{}
	}
	limit := s.Of(p.CountsFor()).Time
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

// IdleAt returns from when a container counts as idle if it does no more work, or zero for never. It has
// done none for the time idle.
func (s *Quotas) IdleAt(p *Placement, idleFor time.Duration, now time.Time) time.Time {
	idle := s.Of(p.CountsFor()).Idle
	if idle == 0 {
		return time.Time{}
	}
	at := now.Add(idle - idleFor)
	if k := p.Kept; k != nil {
		return later(at, later(k.At.Add(idle), k.Until))
	}
	return at
}

// Applies reports whether a container may be preempted for the reason. It has done no work for the time idle.
func (s *Quotas) Applies(r Reason, p *Placement, idle time.Duration, now time.Time) bool {
	if s == nil || !s.canStop(p) {
		return false
	}
	var from time.Time
	switch r {
	case ReasonSpare:
		return p.Spare
	case ReasonQuota:
		return s.IsOverQuota(p)
	case ReasonIdle:
		from = s.IdleAt(p, idle, now)
	case ReasonTime:
		from = s.OverAt(p)
	}
	return !from.IsZero() && !from.After(now)
}

// canStop reports whether a container is in a state in which any reason can apply.
func (s *Quotas) canStop(p *Placement) bool {
	return p.State() == StateHolding && p.IsMade() && !s.ledger.IsComposed(p) && !p.IsMigrating()
}

// Reasons returns all for which a container may be preempted, the one that counts first.
func (s *Quotas) Reasons(p *Placement, idle time.Duration, now time.Time) []Reason {
	return slices.DeleteFunc([]Reason{ReasonSpare, ReasonQuota, ReasonIdle, ReasonTime}, func(r Reason) bool { return !s.Applies(r, p, idle, now) })
}

// Together returns the placements that are preempted together with this one: the members of its gang that have their
// places, or itself.
func (l *Ledger) Together(p *Placement) []*Placement {
	if p.Gang() == nil {
		return []*Placement{p}
	}
	return slices.DeleteFunc(l.Peers(p), (*Placement).Rests)
}
