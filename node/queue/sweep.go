package queue

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
)

// followPatience is how long a sweep waits, after the step before it, until its volumes may follow it to a better host.
const followPatience = 5 * time.Second

// steerSweeps changes the dispatches of sweeps that share a volume, so that each begins on the host that fits most members. Only
// the first member is dispatched there. The others follow in the next plan, when the volume is on its way.
func (f Facts) steerSweeps(l *ledger.Ledger, plan []ledger.Command, now time.Time) (steered []ledger.Command) {
	isDiverted := map[string]bool{} // by job
	for _, c := range plan {
		if c.Dispatch == nil || l.Placement(c.Dispatch.Placement).Job == nil {
			steered = append(steered, c)
			continue
		}
		p := l.Placement(c.Dispatch.Placement)
		diverted, isDecided := isDiverted[p.Job.Name]
		if !isDecided {
			var better string
			better, diverted = f.findSweepHost(l, p, c.Dispatch.Candidates, now)
			isDiverted[p.Job.Name] = diverted
			if better != "" {
				steered = append(steered, ledger.Command{Dispatch: &ledger.Dispatch{Placement: p.ID, Candidates: []string{better}}})
			}
		}
		if !diverted {
			steered = append(steered, c)
		}
	}
	return steered
}

// findSweepHost reports whether another node fits more of p's sweep than the planned one. The node is "" while the sweep waits for
// the permission to take its volumes there.
func (f Facts) findSweepHost(l *ledger.Ledger, p *ledger.Placement, planned []string, now time.Time) (node string, found bool) {
	members := l.ListConfined(p)
	hasBegun := slices.ContainsFunc(members, func(m *ledger.Placement) bool { return !m.Rests() })
	if members == nil || hasBegun || p.Gang() != nil || p.IsEarmarked() || p.WaitsWithFiles() {
		return "", false
	}
	queued := len(slices.DeleteFunc(members, func(m *ledger.Placement) bool { return !m.Waits() }))
	best := l.CountSlots(planned[0], p, queued)
	for _, h := range l.Hosts() {
		slots := l.CountSlots(h.ID, p, queued)
		switch {
		case slots.Compare(best) <= 0, !f.mayDispatch(l, p, h.ID):
		case !p.QueueEntry.Follows:
			return "", isJustUnblocked(l, p, now)
		case l.FindHostAgain(p, &ledger.Reserve{Request: p.Request, Time: p.Time}, now, []string{h.ID}) != "":
			node, best = h.ID, slots
		}
	}
	return node, node != ""
}

// isJustUnblocked reports whether another job that p runs after, or that mounts its volumes, has ended within followPatience.
func isJustUnblocked(l *ledger.Ledger, p *ledger.Placement, now time.Time) bool {
	var before []*ledger.Placement
	for _, job := range p.Job.Needs {
		before = append(before, l.Members(job)...)
	}
	for _, name := range p.Volumes {
		if o := l.Object(ledger.Volume, name); o != nil && !o.Cache {
			before = append(before, l.LiveUsersOf(o)...)
		}
	}
	return slices.ContainsFunc(before, func(q *ledger.Placement) bool {
		isOtherJob := q.Job == nil || q.Job.Name != p.Job.Name
		return isOtherJob && q.End != nil && now.Sub(q.End.At).Abs() < followPatience
	})
}
