package queue

import (
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// A reserved GPU is closed only to small shares. A request for a whole GPU could therefore pass a share that stands before it in the
// queue, and the entry that has the reservation would gain nothing from that.

// planPassedShare returns the commands that give a reserved GPU to a queued share, if a plan would give that GPU to a later entry.
// They go before the plan, whose dispatch the ledger then refuses unless both fit. The next plan renews the reservation.
func (s *reserver) planPassedShare(queue []*ledger.Placement, fitsOn []string, plan []ledger.Command) []ledger.Command {
	at := slices.IndexFunc(queue, func(w *ledger.Placement) bool { return len(w.QueueEntry.GPUs) > 0 })
	if at < 0 {
		return nil
	}
	holder := queue[at]

	candidates := map[string][]string{}
	for _, c := range plan {
		if c.Dispatch != nil {
			candidates[c.Dispatch.Placement] = c.Dispatch.Candidates
		}
	}

	var passed []*ledger.Placement
	for i, w := range queue {
		if w == holder {
			continue
		}
		if w.Request.Share() > 0 && fitsOn[i] == "" {
			passed = append(passed, w)
		}

		for _, node := range candidates[w.ID] {
			host := s.l.Host(node)
			taken := listTakenGPUs(host, w, holder.QueueEntry.GPUs)
			if share := s.findShareFor(host, taken, passed); share != nil {
				return []ledger.Command{releaseGPUs(holder, taken), s.dispatchTo(s.l, share, node)}
			}
		}
	}
	return nil
}

// listTakenGPUs returns those of the reserved GPUs that an entry would get on a host.
func listTakenGPUs(h *sched.Host, w *ledger.Placement, reserved []string) []string {
	grant, _, fits := sched.Allocate(h, sizeOf(w), 0, nil)
	if !fits {
		return nil
	}
	return slices.DeleteFunc(grant.GPUs, func(uuid string) bool { return !slices.Contains(reserved, uuid) })
}

// findShareFor returns the first of the shares that could start on a host if these GPUs were not reserved, or nil.
func (s *reserver) findShareFor(h *sched.Host, uuids []string, shares []*ledger.Placement) *ledger.Placement {
	if len(uuids) == 0 {
		return nil
	}

	open := *h
	open.GPUs = slices.Clone(h.GPUs)
	for i := range open.GPUs {
		if slices.Contains(uuids, open.GPUs[i].UUID) {
			open.GPUs[i].Reserved = 0
		}
	}

	gate := s.l.GateAt(s.now)
	for _, w := range shares {
		if _, fits := sched.Fit(&open, sizeOf(w)); !fits || gate.Blocker(w) != ledger.QueueBlockerNone {
			continue
		}
		if w.IsMade() && s.mayDispatch(s.l, w, h.ID) && s.l.Eligibility(w, ledger.ForQueue).Allows(h.ID) {
			return w
		}
	}
	return nil
}

// sizeOf returns what an entry asks for, apart from hosts and ports. The ledger checks those at the dispatch.
func sizeOf(w *ledger.Placement) *sched.Request {
	r := w.Request
	r.Host, r.Only, r.Ports = "", nil, nil
	return &r
}

// releaseGPUs returns the command that takes some GPUs out of an entry's reservation.
func releaseGPUs(w *ledger.Placement, uuids []string) ledger.Command {
	entry := w.QueueEntry
	kept := slices.DeleteFunc(slices.Clone(entry.GPUs), func(uuid string) bool { return slices.Contains(uuids, uuid) })
	return ledger.Command{Arrange: &ledger.Arrange{
		Placement: w.ID, Away: entry.Away, Host: entry.Host, More: entry.More, Until: entry.Until, Soft: entry.Soft, GPUs: kept,
	}}
}
