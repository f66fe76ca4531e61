package ledger

import (
	"slices"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// The leader reserves hosts for queue entries, so that small containers do not take each GPU as it becomes free.
// This file decides which containers must stay off such a host.

// ReservedHosts applies the reserved hosts to requests. It is valid as long as its ledger does not change. It counts the
// users' GPUs once, and only if a request meets a reserved host.
type ReservedHosts struct {
	ledger *Ledger
	quotas *Quotas
	held   map[string]sched.GPUCount // GPUs by account, spare ones included; nil until count has run
	queued map[string]sched.GPUCount // GPUs that would count for an owner's quota if all queued containers had capacity
}

// ReservedHosts returns the ReservedHosts of the present state.
func (l *Ledger) ReservedHosts() *ReservedHosts { return &ReservedHosts{ledger: l} }

func (k *ReservedHosts) count() {
	if k.held != nil {
		return
	}
	l, gate := k.ledger, k.ledger.Gate()
	k.quotas, k.queued = l.Quotas(), map[string]sched.GPUCount{}
	k.held, _ = l.sumHeld()
	for _, w := range l.listIndexed(l.waiting) {
		if !w.Spare && !w.IsEarmarked() && gate.Blocker(w) == QueueBlockerNone {
			gate.pass(w)
			k.queued[w.CountsFor()] += l.countWanted(w)
		}
	}
}

// For returns the other queue entry because of which p must not run on the node with the request r, or nil. P may
// run there if it ends in time, or takes nothing that the entry lacks. Capacity that is earmarked is reserved against all, and
// a host that is reserved is open for those for which a container there has been preempted.
func (k *ReservedHosts) For(node string, p *Placement, r *sched.Request, now time.Time) *Placement {
	l := k.ledger
	if w := l.findEarmark(l.nodes[node], p, r); w != nil || p.IsEarmarked() && slices.Contains(p.QueueEntry.Earmarked, node) && !p.QueueEntry.Freed.IsZero() {
		return w
	}
	for _, w := range l.listUnder(&l.keptOn, node) {
		endsInTime := p.Time > 0 && !now.Add(p.Time).After(w.QueueEntry.Until)
		if !endsInTime && k.Binds(w, p, node) && !l.isHarmless(l.nodes[node], w, r) {
			return w
		}
	}
	return nil
}

// isHarmless reports whether the waiting container w lacks no more on the node when it also runs r.
func (l *Ledger) isHarmless(n *Node, w *Placement, r *sched.Request) bool {
	wants, with := w.next(n.Node), *n.host
	with.Held = n.host.Held.Clone()
	g, _, ok := sched.Allocate(&with, r, l.settings.StartPort, nil)
	if !ok {
		return true // it has no capacity in any case
	}
	with.Held.Add(g)
	shortages := sched.Shortages(n.host, &wants)
	if !g.Share.IsZero() && slices.ContainsFunc(shortages, func(shortage sched.Shortage) bool { return shortage.Kind == sched.NoGPU }) {
		return false // a shared GPU would never become free
	}
	return slices.Equal(shortages, sched.Shortages(&with, &wants))
}

// Binds reports whether p must respect that the node is reserved for the entry w. P may be a draft, or may move or resize.
func (k *ReservedHosts) Binds(w, p *Placement, node string) bool {
	if w.ID == p.ID || !k.ledger.KeepsJobRepairs() {
		return w.ID != p.ID
	}
	k.count()
	if !k.quotas.Covers(w) && w.QueueEntry.First == 0 && k.quotas.CoversGPUs(p, k.countOn(p, node), k.listReplaced(p)) {
		return false
	}
	if !w.QueueEntry.Soft || k.Yields(p, w, node) {
		return true
	}
	// The host has drained. The last members of the sweep, which come first now, must not take it after all.
	_, fits := sched.Fit(k.ledger.nodes[node].host, new(w.next(node)))
	return fits && w.Gang() == nil && !isPutBefore(p, w)
}

// Yields reports whether p must stay off the node if that is reserved softly for the entry w: see [QueueEntry.Soft].
//
// The owner's queued containers count, too. A sweep's owner drops within her quota whenever a member ends, and the next
// member would take that place for ever. Between users without a quota, the measure is what w's owner would hold, and
// only jobs yield.
func (k *ReservedHosts) Yields(p, w *Placement, node string) bool {
	k.count()
	wanted, gone := k.countOn(p, node), k.listReplaced(p)
	hasThem := func(old *Placement) bool { return old.Node == node && old.Grant.CountGPUs() >= wanted }
	switch {
	case isPutBefore(p, w), slices.ContainsFunc(gone, hasThem):
		return false
	case p.Spare || wanted == 0:
		return p.Spare
	}
	coming := k.queued[p.CountsFor()]
	if !k.ledger.waiting[p.ID] {
		coming += wanted
	}
	if k.HasQuota(p.CountsFor()) {
		asked := k.quotas.countHeld(p.CountsFor(), gone) + k.quotas.earmarked[p.CountsFor()] + coming
		return asked > k.quotas.GPUs(p.CountsFor()) || !k.quotas.CoversGPUs(p, wanted, gone)
	}
	asksForMore := k.Held(p.CountsFor())+coming > k.Held(w.CountsFor())+k.ledger.countWanted(w)
	return asksForMore && p.Job != nil && len(gone) == 0 && !k.HasQuota(w.CountsFor())
}

// isPutBefore reports whether an administrator or the owner of both wants one queued container to start before another.
func isPutBefore(p, w *Placement) bool {
	if !p.Waits() {
		return false
	}
	if p.QueueEntry.First != w.QueueEntry.First {
		return p.QueueEntry.First > w.QueueEntry.First
	}
	return p.CountsFor() == w.CountsFor() && p.QueueEntry.Rank.Before(w.QueueEntry.Rank)
}

// countOn returns how many GPUs a container, with its gang, would get on hosts like the node.
func (k *ReservedHosts) countOn(p *Placement, node string) sched.GPUCount {
	if !p.Request.AllGPUs && p.Waits() {
		return k.ledger.countWanted(p)
	}
	return p.forAllMembers(p.Request.CountOn(k.ledger.nodes[node].host))
}

// listReplaced returns the placements whose GPUs are given back when p gets its place: its own if it moves.
func (k *ReservedHosts) listReplaced(p *Placement) (gone []*Placement) {
	for _, id := range []string{p.ID, p.Replaces} {
		if old := k.ledger.placements[id]; old != nil && !old.Rests() {
			gone = append(gone, old)
		}
	}
	return gone
}

// HasQuota reports whether the settings limit the GPUs that a user can count on.
func (k *ReservedHosts) HasQuota(user string) bool {
	return k.ledger.settings.Limits.Of(user).GPUs != settings.Unlimited
}

// Held returns how many GPUs a user's containers hold, as the order of the queue counts them.
func (k *ReservedHosts) Held(user string) sched.GPUCount {
	k.count()
	return k.held[user]
}
