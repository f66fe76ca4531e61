package status

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// shortestSleep is how long a pause must be to be shown, unless it is a reason before.
const shortestSleep = time.Minute

// Run is what a host has said about a running container.
type Run struct {
	IdleSince  time.Time // zero while it works
	AutoRemove bool
}

// Runs has the runs by the IDs of their containers. It lacks those of hosts that have not answered.
type Runs map[string]Run

// Add adds the answer that a host has given at this time.
func (r Runs) Add(activities map[string]protocol.Activity, at time.Time) {
	for id, a := range activities {
		run := Run{AutoRemove: a.AutoRemove}
		if a.Idle > 0 {
			run.IdleSince = at.Add(-a.Idle).UTC()
		}
		r[id] = run
	}
}

// Standings says how close containers are to being preempted, and which are preempted for those in the queue.
// It is valid as long as its ledger does not change.
type Standings struct {
	ledger  *ledger.Ledger
	quotas  *ledger.Quotas
	running Runs
	now     time.Time
}

// NewStandings returns the standings at one moment. If running is nil, they have only what the ledger knows: Kept and Stop.
func NewStandings(l *ledger.Ledger, running Runs, now time.Time) *Standings {
	return &Standings{l, l.Quotas(), running, now}
}

// All returns the standings that are not nil, by the IDs of their placements.
func (v *Standings) All() map[string]*protocol.Standing {
	all := map[string]*protocol.Standing{}
	for _, h := range v.ledger.Hosts() {
		for _, p := range v.ledger.Live(h.ID) {
			if s := v.Of(p); s != nil {
				all[p.ID] = s
			}
		}
	}
	return all
}

// Of returns the standing of a placement, or nil if there is nothing to say.
func (v *Standings) Of(p *ledger.Placement) *protocol.Standing {
	eviction := v.evictionOf(p)
	isSubject := p.Spare || v.quotas.HasLimits()
	if (!isSubject || p.Rests()) && p.Preemption == nil && eviction == nil {
		return nil
	}
	s := &protocol.Standing{Stop: v.stopOf(p), Eviction: eviction}
	if p.Kept != nil && isSubject {
		if s.Kept = p.Kept.Count; p.Kept.Until.After(v.now) {
			s.KeptUntil = p.Kept.Until
		}
	}
	if isSubject && p.State() == ledger.StateHolding && !p.IsStopping() {
		v.addClocks(s, p)
	}
	EndAtDeadline(s, p.Deadline())
	if s.Stop == nil && eviction == nil && s.Kept == 0 && s.Exempt == "" && len(s.Reasons) == 0 && s.IdleSince.IsZero() && s.OverAt.IsZero() {
		return nil
	}
	return s
}

// addClocks adds what depends on the hosts' answers. What holds for a gang holds for all of its members.
func (v *Standings) addClocks(s *protocol.Standing, p *ledger.Placement) {
	together := v.ledger.Together(p)
	var since time.Time
	works := false
	for _, m := range together {
		run, runs := v.running[m.Container]
		if !runs {
			return
		}
		if run.AutoRemove {
			s.Exempt = protocol.ExemptAutoRemove
		}
		since, works = later(since, run.IdleSince), works || run.IdleSince.IsZero()
	}
	switch {
	case !p.Occupies() && p.Gang() == nil:
		s.Exempt = protocol.ExemptSmall
		return
	case v.ledger.IsComposed(p):
		s.Exempt = protocol.ExemptCompose
	}
	var idleFor time.Duration
	if !works {
		idleFor = v.now.Sub(since)
	}
	if idle := v.quotas.Of(p.CountsFor()).Idle; idleFor >= shortestSleep || idle > 0 && idleFor >= idle {
		s.IdleSince = since.Truncate(time.Second)
	}
	if s.Exempt != "" {
		return
	}
	reasons := v.quotas.Reasons(p, idleFor, v.now)
	for _, m := range together {
		reasons = slices.DeleteFunc(reasons, func(r ledger.Reason) bool { return !v.quotas.Applies(r, m, idleFor, v.now) })
		if s.OverAt = later(s.OverAt, v.quotas.OverAt(m)); !s.IdleSince.IsZero() {
			s.IdleAt = later(s.IdleAt, v.quotas.IdleAt(m, idleFor, v.now).UTC().Truncate(time.Second))
		}
	}
	for _, r := range reasons {
		s.Reasons = append(s.Reasons, protocol.Reason(r))
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// stopOf returns nil also for a notice that has lost its waiter: it is about to be taken back.
func (v *Standings) stopOf(p *ledger.Placement) *protocol.Stop {
	by := p.Preemption
	if by == nil || p.IsNoticed() && v.ledger.WaiterOf(p) == nil {
		return nil
	}
	stop := &protocol.Stop{Stage: protocol.StopStage(by.Stage), Reason: protocol.Reason(by.Reason), At: by.At, For: by.Name, User: by.Owner}
	if p.IsNoticed() {
		stop.At = v.ledger.DueAt(by.For)
	}
	return stop
}

// Prospect returns who is preempted for a queue entry, or why none is. It is nil if there is nothing to say.
func (v *Standings) Prospect(w *ledger.Placement) *protocol.Prospect {
	var is protocol.Prospect
	if w.IsEarmarked() {
		for _, p := range v.ledger.LeavingFor(w.ID) {
			one := protocol.Leaver{Name: p.NameInQueue(), User: p.Owner, Reason: protocol.Reason(p.Preemption.Reason)}
			if !slices.Contains(is.Leaving, one) {
				is.Leaving = append(is.Leaving, one)
			}
		}
		if is.At = v.ledger.DueAt(w.ID); !is.At.After(v.now) {
			is.Ends, is.Latest = v.findEnds(w)
		}
	}
	if !v.quotas.Covers(w) {
		is.Spare, is.OverQuota = w.Spare, !w.Spare
	}
	if is.WasPreempted = v.stopOf(w); is.WasPreempted == nil && len(is.Leaving) == 0 && !is.Spare && !is.OverQuota {
		return nil
	}
	return &is
}

// findEnds returns Ends and Latest of a prospect whose notices are over. Only its host knows a container's stop timeout.
func (v *Standings) findEnds(w *ledger.Placement) (ends, latest time.Time) {
	for _, p := range v.ledger.LeavingFor(w.ID) {
		signalled := v.now.UTC().Truncate(time.Second)
		if p.IsStopping() {
			signalled = p.Preemption.At
		}
		ends, latest = later(ends, signalled.Add(p.Preemption.Grace)), later(latest, signalled.Add(v.quotas.LongestGrace(p)))
	}
	if ends.After(v.now) {
		return ends, latest
	}
	return latest, latest
}

// HideStanding returns a standing, which may be nil, without the names that a reader may not see.
func HideStanding(s *protocol.Standing, sees func(owner string) bool) *protocol.Standing {
	if s == nil || s.Stop == nil {
		return s
	}
	seen := *s
	seen.Stop = HideStop(s.Stop, sees)
	return &seen
}

// HideStop is [HideStanding] for a stop.
func HideStop(stop *protocol.Stop, sees func(owner string) bool) *protocol.Stop {
	if stop == nil || sees(stop.User) {
		return stop
	}
	return &protocol.Stop{Stage: stop.Stage, Reason: stop.Reason, At: stop.At}
}

// HideProspect is [HideStanding] for a prospect.
func HideProspect(is *protocol.Prospect, sees func(owner string) bool) *protocol.Prospect {
	if is == nil {
		return nil
	}
	seen := *is
	seen.WasPreempted, seen.Leaving = HideStop(is.WasPreempted, sees), slices.Clone(is.Leaving)
	for i := range seen.Leaving {
		if one := &seen.Leaving[i]; !sees(one.User) {
			one.Name, one.User = "", sched.Somebody
		}
	}
	return &seen
}

// FitsByPreemption reports whether there would be capacity for a container that lacks it, on enough of the nodes, if all were
// preempted for which there is a reason. W waits in the queue, or has no ID and no ports. Others in the queue may come first.
func (v *Standings) FitsByPreemption(w *ledger.Placement, nodes []string) bool {
	gone := func(p *ledger.Placement) bool {
		s := v.Of(p)
		return s != nil && slices.ContainsFunc(s.Reasons, func(r protocol.Reason) bool { return ledger.MayPreempt(w, p, ledger.Reason(r)) })
	}
	needed, helped := 1, false
	if g := w.Gang(); g != nil {
		needed = g.Size
	}
	for _, node := range nodes {
		if v.ledger.Node(node) == nil || v.ledger.HasFullDisk(node) {
			continue
		}
		if capacity := v.ledger.Vacancy(node, w); capacity.FitsByPreemption(w, v.quotas, gone) {
			needed, helped = needed-1, helped || !capacity.Fits(w, func(*ledger.Placement) bool { return false })
		}
	}
	return needed <= 0 && helped
}

// NextLimit returns the time limit of the member with the next deadline, or else of the first queued member with a limit.
func NextLimit(members ...*ledger.Placement) (next protocol.RunLimit) {
	for _, p := range members {
		if p.TimeLimit() == 0 || p.State() == ledger.StateResting {
			continue
		}
		at := p.Deadline()
		if next.TimeLimit == 0 || !at.IsZero() && (next.Deadline.IsZero() || at.Before(next.Deadline)) {
			next = protocol.RunLimit{TimeLimit: int64(p.TimeLimit() / time.Second), Deadline: at}
		}
	}
	return next
}

// EndAtDeadline takes the times out of a standing that a member will not reach. The deadline may be zero.
func EndAtDeadline(s *protocol.Standing, deadline time.Time) {
	isTooLate := func(at time.Time) bool { return !deadline.IsZero() && at.After(deadline) }
	if isTooLate(s.KeptUntil) {
		s.KeptUntil = deadline
	}
	for _, at := range []*time.Time{&s.OverAt, &s.IdleAt} {
		if isTooLate(*at) {
			*at = time.Time{}
		}
	}
}
