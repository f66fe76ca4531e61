package ledger

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/sched"
)

// footprint is the GPUs that an account's exempt containers are on. The smallest share keeps its GPU from every request for a whole
// GPU, so the hard limit, rounded up, also bounds their number. At that number, a share can only join one of them.
type footprint struct {
	gpus gpuSet // each counts as a whole GPU
	// pending counts the GPUs of earmarks and moves. No share may join those, because either can be cancelled.
	pending int
	limit   int
}

func (f *footprint) add(set gpuSet) {
	for part := range set {
		f.gpus[gpuPart{node: part.node, uuid: part.uuid}] = sched.OneGPU
	}
}

func (f *footprint) mayGrowBy(gpus int) bool { return len(f.gpus)+f.pending+gpus <= f.limit }

// narrow returns a copy of the host that has only the footprint's GPUs.
func (f *footprint) narrow(h *sched.Host) *sched.Host {
	narrowed := *h
	narrowed.GPUs = except(h.GPUs, func(g *sched.GPU) bool { return f.gpus[gpuPart{node: h.ID, uuid: g.UUID}] == 0 })
	return &narrowed
}

// findFootprint returns the footprint of p's account without some placements. The account must have a hard limit.
func (l *Ledger) findFootprint(p *Placement, without ...*Placement) *footprint {
	f := &footprint{gpus: gpuSet{}, limit: l.findHardLimit(p).RoundUp()}
	isFailingOver := p.Waits() && p.Start == StartArrived && len(p.Failovers) > 0
	for _, other := range l.listUnder(&l.exempt, p.CountsFor()) {
		switch m := other.Migration; {
		case slices.ContainsFunc(without, func(w *Placement) bool { return w.ID == other.ID }):
		case isFailingOver && p.Failovers[len(p.Failovers)-1].From == l.NodeName(other.Node): // as evacuated in checkHardLimitOfAll
		case other.IsEarmarked():
			f.pending += l.countWanted(other).RoundUp()
		case m != nil && m.Other.Holds && !slices.Equal(m.Other.Place.GPUs, other.Grant.GPUs):
			f.pending += len(l.findHeldGPUs(other))
		default:
			f.add(l.findHeldGPUs(other))
		}
	}
	return f
}

// checkFootprint is the footprint's part of checkHardLimitOfAll, for the account of p.
func (l *Ledger) checkFootprint(p *Placement, group []*Placement, node string, grants []sched.Grant, evacuated string) *Refusal {
	before, after := l.findFootprint(p, group...), l.findFootprint(p, group...)
	for i, member := range group {
		if member.CountsFor() != p.CountsFor() || !l.NeverPreempted(member) {
			continue
		}
		if now := l.Placement(member.ID); now != nil {
			before.add(l.findHeldGPUs(now))
		}
		wanted := gpuSet{}
		l.addGPUs(wanted, member, node, &grants[i])
		after.add(wanted)
	}
	grows := len(after.gpus) > len(before.gpus)
	maps.DeleteFunc(after.gpus, func(part gpuPart, _ sched.GPUCount) bool { return part.node == evacuated })
	if !grows || after.mayGrowBy(0) {
		return nil
	}
	return l.refuseFootprint(p, l.findFootprint(p, group...))
}

// checkFootprintAhead is checkFootprint for a placement that has no grant yet, and wants so many GPUs.
func (l *Ledger) checkFootprintAhead(p *Placement, wanted sched.GPUCount) *Refusal {
	f := l.findFootprint(p, p)
	// In old logs, a hard limit counted shares by their sizes.
	if l.replaysBelow(30) || f.mayGrowBy(wanted.RoundUp()) {
		return nil
	}
	for part := range f.gpus {
		h := l.nodes[part.node].host
		_, mayRun := p.Request.Admits(h)
		if p.Node != "" { // it is no draft
			mayRun = l.Eligibility(p, ForQueue).AtLeast(Lasting).Allows(h.ID)
		}
		if mayRun && h.Unschedulable == "" && f.narrow(h).Slack(&p.Request) != sched.NoSlack {
			return nil
		}
	}
	return l.refuseFootprint(p, f)
}

func (l *Ledger) refuseFootprint(p *Placement, f *footprint) *Refusal {
	var names []string
	for part := range f.gpus {
		h, name := l.nodes[part.node].host, part.uuid
		if at := slices.IndexFunc(h.GPUs, func(g sched.GPU) bool { return g.UUID == part.uuid }); at >= 0 && h.GPUs[at].Index != "" {
			name = "GPU " + h.GPUs[at].Index
		}
		names = append(names, name+" of host "+h.Name)
	}
	slices.Sort(names)
	if f.pending > 0 {
		names = append(names, fmt.Sprintf("%d× GPU for a move or a queued start", f.pending))
	}
	const format = hardLimitWords + `; such containers already use %s, and may not spread to more than %d× GPU, however small their shares are: ` +
		`ask for a share that fits there, stop some of them (see "%s"), or run without --rm and compose`
	message := fmt.Sprintf(format, l.findHardLimit(p), p.CountsFor(), strings.Join(names, ", "), f.limit, p.listCommand())
	return &Refusal{Code: Full, OverLimit: true, Prospect: Later, Message: message}
}

// Steer returns the host with only the GPUs that the hard limit lets p's share join. It returns the host itself if the
// share may take any GPU, or does not fit there. P may be a [Reserve.Draft].
func (l *Ledger) Steer(h *sched.Host, p *Placement, r *sched.Request) *sched.Host {
	// In old logs, a hard limit counted shares by their sizes.
	if r.Share() == 0 || l.replaysBelow(30) || !l.hasHardLimit(p) || l.findFootprint(p, p).mayGrowBy(1) {
		return h
	}
	narrowed := l.findFootprint(p).narrow(h)
	if _, fits := sched.Fit(narrowed, r); !fits {
		return h
	}
	return narrowed
}

// filterHardLimit excludes the hosts on which the hard limit would refuse a queued share, so that nothing is preempted or reserved there.
func filterHardLimit(e *Eligibility) check {
	l, p := e.ledger, e.placement
	if p.Request.Share() == 0 || !l.hasHardLimit(p) {
		return nil
	}
	f, left := l.findFootprint(p, p), l.findHardLimit(p)-l.findExemptGPUs(p.CountsFor(), p.ID).held.sum()
	return func(n *Node) objection {
		r := p.requestOn(n.Node)
		if r.CountOn(n.host) <= left && (f.mayGrowBy(1) || f.narrow(n.host).Slack(&r) != sched.NoSlack) {
			return objection{}
		}
		return because("its GPUs would exceed the owner's hard limit")
	}
}

// IsBeyondHardLimit reports whether a container has GPUs and is never preempted, and its account's such containers are on more
// GPUs than the hard limit, rounded up. A lowered limit or a chown can cause that.
func (l *Ledger) IsBeyondHardLimit(p *Placement) bool {
	if len(p.Grant.GPUs) == 0 || !l.hasHardLimit(p) {
		return false
	}
	f := l.findFootprint(p)
	return len(f.gpus) > f.limit
}
