package ledger

import (
	"fmt"
	"slices"
	"time"

	"ddocker/protocol"
)

const (
	// blockerPatience is how long a container must have been queued until those in its way are told.
	blockerPatience = time.Minute
	// idleWithoutLimit stands for the limit idle where there is none. It only leads to a notice.
	idleWithoutLimit = time.Hour
)

// ReasonStopped is no reason for a preemption: under the setting "hold", a stopped container keeps its resources.
const ReasonStopped Reason = "stopped"

// Blocker is a container that keeps a queued one waiting, and for which only its owner can make room. It is only shown: Apply and
// the queue never read it.
type Blocker struct {
	Holder *Placement
	Reason Reason
}

// ListBlockers returns the blockers of a node whose owners are yet to be told. Running has the node's running containers by their IDs.
func (l *Ledger) ListBlockers(node string, running map[string]protocol.Activity, now time.Time) (blockers []Blocker) {
	quotas := l.Quotas()
	var due, suspects []Blocker
	for _, p := range l.Live(node) {
		if reason := quotas.findReasonToYield(p, running, now); reason != "" {
			due = append(due, Blocker{p, reason})
			if !quotas.wouldPreempt(p, reason) && l.DraftReport(p, protocol.ChangeInTheWay, "", "", now) != nil {
				suspects = append(suspects, Blocker{p, reason})
			}
		}
	}
	if len(suspects) == 0 {
		return nil
	}

	waiters := l.listWaitersFor(node, now)
	for _, h := range suspects {
		isInWay := func(w *Placement) bool { return l.isInWay(h.Holder, w, quotas.listYielding(due, w)) }
		if slices.ContainsFunc(waiters, isInWay) {
			blockers = append(blockers, h)
		}
	}
	return blockers
}

// findReasonToYield returns why a container should leave its resources to others, whether or not it can be preempted, or "".
func (s *Quotas) findReasonToYield(p *Placement, running map[string]protocol.Activity, now time.Time) Reason {
	if p.State() != StateHolding || !p.IsMade() || !p.Occupies() || p.IsMigrating() || p.IsStopping() {
		return ""
	}
	hasCome := func(at time.Time) bool { return !at.IsZero() && !at.After(now) }

	activity, runs := running[p.Container]
	isIdleWithoutLimit := s.Of(p.CountsFor()).Idle == 0 && activity.Idle >= idleWithoutLimit
	switch {
	case !runs && !s.ledger.MayRest(p) && now.Sub(p.HeldSince()) >= blockerPatience:
		return ReasonStopped
	case !runs:
		return ""
	case p.Spare:
		return ReasonSpare
	case hasCome(s.IdleAt(p, activity.Idle, now)):
		return ReasonIdle
	case s.IsOverQuota(p):
		return ReasonQuota
	case hasCome(s.OverAt(p)):
		return ReasonTime
	case isIdleWithoutLimit:
		return ReasonIdle
	}
	return ""
}

// wouldPreempt reports whether the cluster itself stops a container for the reason.
func (s *Quotas) wouldPreempt(p *Placement, r Reason) bool {
	lacksLimit := r == ReasonIdle && s.Of(p.CountsFor()).Idle == 0
	return r != ReasonStopped && !lacksLimit && !s.ledger.NeverPreempted(p)
}

// listYielding returns the containers whose reasons count for a queue entry. One that is unused is in everybody's way.
func (s *Quotas) listYielding(due []Blocker, w *Placement) (list []*Placement) {
	for _, h := range due {
		isUnused := h.Reason == ReasonIdle || h.Reason == ReasonStopped
		if isUnused || s.Covers(w) && MayPreempt(w, h.Holder, h.Reason) {
			list = append(list, h.Holder)
		}
	}
	return list
}

// listWaitersFor returns those at the head of the queue that have waited a while, and could run on the node, one of each kind.
func (l *Ledger) listWaitersFor(node string, now time.Time) (waiters []*Placement) {
	gate, isListed := l.GateAt(now), map[string]bool{}
	queue := l.Queue(now)
	for _, entry := range queue[:min(len(queue), maxAhead)] {
		if entry.IsEarmarked() || now.Sub(entry.QueueEntry.Since) < blockerPatience || gate.Blocker(entry) != QueueBlockerNone {
			continue
		}
		for _, w := range l.Entrants(entry) {
			kind := fmt.Sprintln(w.CountsFor(), w.Spare, w.Request.Demand(), w.Request.Host, w.Request.Only, w.Request.Ports)
			if !isListed[kind] && l.Eligibility(w, ForQueue).Allows(node) {
				isListed[kind], waiters = true, append(waiters, w)
			}
		}
	}
	return waiters
}

// isInWay reports whether w would fit on the node of p if some of the yielding containers were gone, and p is needed among them.
func (l *Ledger) isInWay(p, w *Placement, yielding []*Placement) bool {
	gone := map[*Placement]bool{}
	for _, q := range yielding {
		gone[q] = true
	}
	fits := func() bool { return l.FitsWithout(w, p.Node, func(q *Placement) bool { return gone[q] }) }
	if !gone[p] || !fits() {
		return false
	}

	// All others stay that can.
	for _, q := range yielding {
		if q != p {
			gone[q] = false
			gone[q] = !fits()
		}
	}
	gone[p] = false
	return !fits()
}
