package ledger

import (
	"slices"

	"ddocker/sched"
	"ddocker/settings"
)

// The rules of reserved hosts up to level 29. Older logs are replayed with them.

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

// bindsUntil29 is [ReservedHosts.Binds] below level 30.
func (k *ReservedHosts) bindsUntil29(w, p *Placement, node string) bool {
	// In old logs, a reserved host bound all other containers.
	if w.ID == p.ID || k.ledger.replaysBelow(22) {
		return w.ID != p.ID
	}
	k.count()
	if !k.quotas.Covers(w) && w.QueueEntry.First == 0 && k.quotas.CoversGPUs(p, k.countOn(p, node), k.listReplaced(p)) {
		return false
	}
	if !w.QueueEntry.Soft || k.yields(p, w, node) {
		return true
	}
	// The host has drained. The last members of the sweep, which come first now, must not take it after all.
	_, fits := sched.Fit(k.ledger.nodes[node].host, new(w.next(node)))
	return fits && w.Gang() == nil && !isPutBefore(p, w)
}

// yields reports whether p must stay off the node if that is reserved softly for the entry w: see [QueueEntry.Soft].
//
// The owner's queued containers count, too. A sweep's owner drops within her quota whenever a member ends, and the next
// member would take that place for ever. Between users without a quota, the measure is what w's owner would hold, and
// only jobs yield.
func (k *ReservedHosts) yields(p, w *Placement, node string) bool {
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
	if k.hasQuota(p.CountsFor()) {
		asked := k.quotas.countHeld(p.CountsFor(), gone) + k.quotas.earmarked[p.CountsFor()] + coming
		return asked > k.quotas.GPUs(p.CountsFor()) || !k.quotas.CoversGPUs(p, wanted, gone)
	}
	asksForMore := k.held[p.CountsFor()]+coming > k.held[w.CountsFor()]+k.ledger.countWanted(w)
	return asksForMore && p.Job != nil && len(gone) == 0 && !k.hasQuota(w.CountsFor())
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

// hasQuota reports whether the settings limit the GPUs that a user can count on.
func (k *ReservedHosts) hasQuota(user string) bool {
	return k.ledger.settings.Limits.Of(user).GPUs != settings.Unlimited
}
