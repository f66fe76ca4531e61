package why

import (
	"cmp"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// explainPreemption adds to an explanation how close those in the way are to preemption. If w waits, or is a reservation
// from [containers.AsWaiter], it also adds who is preempted for it, or why none is.
func (a *Explainer) explainPreemption(c *fleet.Call, x *protocol.Explanation, w *ledger.Placement) {
	var nodes []string // those that lack only capacity
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range x.Hosts {
			if n := l.NodeNamed(h.Host); n != nil && len(h.InWay) > 0 {
				nodes = append(nodes, n.Node)
			}
		}
	})
	running, sees := a.AskRunning(c.Context(), func(string) bool { return len(nodes) > 0 }), a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		view := status.NewStandings(l, running, time.Now())
		for _, h := range x.Hosts {
			for i := range h.InWay {
				if p := l.PlacementOf(h.InWay[i].ID); p != nil {
					h.InWay[i].Standing = status.HideStanding(view.Of(p), sees)
				}
			}
		}
		if w.ID != "" {
			if w = l.EntryOf(l.Placement(w.ID)); !w.Waits() {
				return
			}
		}
		is := view.Prospect(w)
		if x.Prospect = status.HideProspect(is, sees); is != nil && len(is.Leaving) > 0 {
			for i := range x.Hosts {
				if n := l.NodeNamed(x.Hosts[i].Host); n != nil && slices.Contains(w.QueueEntry.Earmarked, n.Node) {
					x.Hosts[i].FitsAt = chooseFitTime(x.Hosts[i].FitsAt, is)
				}
			}
		} else if l.UsesPreemption() && l.Quotas().Covers(w) && len(nodes) > 0 && !w.IsEarmarked() {
			fitsByPreemption := view.FitsByPreemption(w, slices.DeleteFunc(nodes, func(node string) bool { return w.HasFailedOn(node, time.Now()) }))
			x.Says += explainNoPreemption(l, w, fitsByPreemption && (w.ID == "" || !w.HasFailedAfterStop(time.Now())))
		}
	})
}

// chooseFitTime returns when there should be capacity for a container in the queue. FitsAt and the prospect may be nil.
func chooseFitTime(fitsAt *time.Time, is *protocol.Prospect) *time.Time {
	if is == nil || len(is.Leaving) == 0 {
		return fitsAt
	}
	if at := cmp.Or(is.Ends, is.At); at.After(time.Now()) && (fitsAt == nil || at.Before(*fitsAt)) {
		return &at
	}
	return fitsAt
}

func sayTooFew(l *ledger.Ledger) string {
	if l.Settings().Limits == nil {
		return "too few containers are spare"
	}

	const tooFew = "too few containers are idle, past their time limit, spare or over quota"
	if l.HasExemptGPUs() {
		return tooFew + ", not counting those with --rm or of compose"
	}
	return tooFew
}

// explainNoPreemption returns a sentence about a container within its owner's quota for which none is being preempted.
func explainNoPreemption(l *ledger.Ledger, w *ledger.Placement, fitsByPreemption bool) string {
	switch {
	case fitsByPreemption && w.ID == "":
		return " Other containers would be preempted for it."
	case fitsByPreemption:
		return " Other containers can be preempted for it, unless those ahead of it in the queue need the same resources."
	}
	return " Nothing can be preempted for it now: " + cmp.Or(findHindrance(l, w, time.Now()), sayTooFew(l)) + "."
}

// findHindrance returns why fewer containers are preempted for this one than for others within their quotas, or "".
func findHindrance(l *ledger.Ledger, w *ledger.Placement, now time.Time) string {
	if w.Waits() && w.HasFailedAfterStop(now) {
		return "it failed to start after an earlier preemption, so nothing is preempted for it for an hour"
	}
	for _, try := range w.Tried {
		if n := l.Node(try.Node); n != nil && w.HasFailedOn(try.Node, now) {
			return "host " + n.Name + " could not create it, or get its image or volumes, so nothing is preempted there for an hour"
		}
	}
	switch {
	case w.WasPreempted() && w.Preemption.Reason == ledger.ReasonIdle:
		return "it was itself preempted for being idle, so it can only preempt containers that are spare or over quota"
	case w.WasPreempted() && w.Preemption.Reason == ledger.ReasonTime:
		return "it was itself preempted for passing its time limit, so it cannot preempt others for passing theirs"
	}
	return ""
}

// noteUnaided adds to a row of the queue why none is preempted for an entry within its owner's quota that lacks capacity.
func noteUnaided(l *ledger.Ledger, w *ledger.Placement, row *Waiter, now time.Time) {
	if is := row.Prospect; !l.UsesPreemption() || w.IsEarmarked() || w.QueueEntry.Away || is != nil && (is.OverQuota || is.Spare) {
		return
	}
	more := "; nothing can be preempted for it: " + cmp.Or(findHindrance(l, w, now), sayTooFew(l))
	row.Why, row.why.owner = row.Why+more, row.why.owner+more
}
