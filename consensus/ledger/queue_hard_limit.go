package ledger

import (
	"fmt"
	"maps"
	"slices"

	"ddocker/protocol/advice"
	"ddocker/sched"
)

// Preemption cannot bring a user back within the quota if the containers are exempt from it. So the GPUs of a user's
// exempt containers have a hard limit, and every grant is checked against it. Only settings of level 16 have one.

// Draft returns the placement that a reservation would make, as far as limits, the queue and its [Crowd] look at it.
func (c *Reserve) Draft() *Placement {
	return &Placement{Name: c.Name, Owner: c.Owner, Account: c.Account, Request: c.Request, Spare: c.Spare, Time: c.Time, Job: c.Job,
		AutoRemove: c.AutoRemove, Project: c.Project, Labels: c.Labels, Replaces: c.Replaces, Avoids: c.Avoids, Failover: c.Failover}
}

// hasHardLimit reports whether the GPUs of a placement count for a hard limit.
func (l *Ledger) hasHardLimit(p *Placement) bool {
	return l.settings.Limits != nil && l.NeverPreempted(p) && l.findHardLimit(p) != NoLimit
}

func (l *Ledger) findHardLimit(p *Placement) sched.GPUCount {
	return CountLimit(l.settings.Limits.Of(p.CountsFor()).HardGPUs)
}

// exemptGPUs is what counts for a user's hard limit.
type exemptGPUs struct {
	held gpuSet
	// promised is the number of GPUs that queued containers are about to get.
	promised sched.GPUCount
}

// noteExempt keeps the index of exempt containers, after a placement was added or changed.
func (l *Ledger) noteExempt(p *Placement) {
	l.exempt.set(p.ID)
	isExempt := p.AutoRemove || p.Job == nil && l.IsComposed(p) // an index must not depend on the level
	if isExempt && (len(p.Grant.GPUs) > 0 || p.IsEarmarked() || p.Migration != nil) {
		l.exempt.set(p.ID, p.CountsFor())
	}
}

// HasExemptGPUs reports whether a container that is never preempted has GPUs, or is about to get some.
func (l *Ledger) HasExemptGPUs() bool { return len(l.exempt.ids) > 0 }

// findExemptGPUs returns what counts for an owner's hard limit, without the placement but.
func (l *Ledger) findExemptGPUs(owner, but string) *exemptGPUs {
	has := &exemptGPUs{held: gpuSet{}}
	for _, p := range l.listUnder(&l.exempt, owner) {
		if p.ID == but {
			continue
		}
		if p.IsEarmarked() {
			has.promised += l.countWanted(p)
		}
		has.held.merge(l.findHeldGPUs(p))
	}
	return has
}

// CountExemptGPUs returns how many GPUs count for an owner's hard limit.
func (l *Ledger) CountExemptGPUs(owner string) sched.GPUCount {
	return l.findExemptGPUs(owner, "").held.sum()
}

// findHeldGPUs returns the GPUs of a placement. A migration holds two places and ends with one, so the larger counts.
func (l *Ledger) findHeldGPUs(p *Placement) gpuSet {
	own, other := gpuSet{}, gpuSet{}
	l.addGPUs(own, p, p.Node, &p.Grant)
	if m := p.Migration; m != nil && m.Other.Holds && l.nodes[m.Other.Node] != nil {
		l.addGPUs(other, p, m.Other.Node, &m.Other.Place)
	}
	if other.sum() > own.sum() {
		return other
	}
	return own
}

// CheckHardLimit refuses a grant on a node, in place of what the placement holds, if the grant takes the owner beyond
// the hard limit. A grant that adds nothing passes also after the limit was lowered, so a move or a recreate still works.
func (l *Ledger) CheckHardLimit(p *Placement, node string, g *sched.Grant) *Refusal {
	evacuated := ""
	if from := l.nodes[p.Node]; from != nil && p.Node != node && from.host.Unschedulable != "" {
		evacuated = p.Node
	}
	return l.checkHardLimitOfAll([]*Placement{p}, node, []sched.Grant{*g}, evacuated)
}

// checkHardLimitOfAll is CheckHardLimit for placements that get their grants together. Evacuated is the drained or failed node
// that they leave, or "". Its GPUs are not in the footprint, or else neither of two shares of one GPU could leave first.
func (l *Ledger) checkHardLimitOfAll(group []*Placement, node string, grants []sched.Grant, evacuated string) *Refusal {
	added := map[string]sched.GPUCount{} // by owner: what earlier placements of the group have gained
	for i, p := range group {
		if len(grants[i].GPUs) == 0 || !l.hasHardLimit(p) {
			continue
		}
		others, wanted := l.findExemptGPUs(p.CountsFor(), p.ID), gpuSet{}
		l.addGPUs(wanted, p, node, &grants[i])
		before, after := maps.Clone(others.held), maps.Clone(others.held)
		if now := l.Placement(p.ID); now != nil {
			before.merge(l.findHeldGPUs(now))
		}
		after.merge(wanted)
		beside := others.promised + added[p.CountsFor()]
		if after.sum() > before.sum() && after.sum()+beside > l.findHardLimit(p) {
			return l.refuseOverLimit(p, wanted.sum(), others.held.sum()+beside)
		}
		// In old logs, a hard limit counted shares by their sizes.
		if refusal := l.checkFootprint(p, group, node, grants, evacuated); refusal != nil && !l.replaysBelow(30) {
			return refusal
		}
		added[p.CountsFor()] += max(0, after.sum()-before.sum())
	}
	return nil
}

// checkCouldWait refuses a place in the queue to a placement that is beyond the hard limit even alone.
func (l *Ledger) checkCouldWait(p *Placement, node string, g *sched.Grant) *Refusal {
	if !l.hasHardLimit(p) {
		return nil
	}
	wanted := gpuSet{}
	if l.addGPUs(wanted, p, node, g); wanted.sum() <= l.findHardLimit(p) {
		return nil
	}
	return l.refuseOverLimit(p, wanted.sum(), 0)
}

// allocateOver is [sched.Allocate] for a reservation that takes the GPUs of the placement that it replaces first.
func (l *Ledger) allocateOver(host *sched.Host, c *Reserve, old *Placement) (*sched.Grant, bool) {
	over := *c
	r := &over.Request
	r.GPUs = slices.Clone(r.GPUs)
	for i := range min(len(r.GPUs), len(old.Grant.GPUs)) {
		if w := &r.GPUs[i]; w.UUID == "" && w.Index == "" {
			w.UUID = old.Grant.GPUs[i]
		}
	}
	grant, _, ok := l.allocateAsBefore(host, &over)
	return grant, ok
}

const hardLimitWords = "containers with --rm or of a compose project are never preempted, so their GPUs have a hard limit, which is %s for %s"

// refuseOverLimit returns the refusal of a placement that wants some GPUs while its owner's other exempt containers hold some.
func (l *Ledger) refuseOverLimit(p *Placement, wanted, held sched.GPUCount) *Refusal {
	limit := l.findHardLimit(p)
	r := &Refusal{Code: Full, OverLimit: true, Prospect: Later}
	head := fmt.Sprintf(hardLimitWords, limit, p.CountsFor())
	if wanted > limit {
		r.Prospect = Unfit
		r.Message = fmt.Sprintf(`%s; this container asks for %s: ask for fewer, or run it without --rm and compose, for example with "ddocker submit"`, head, wanted)
	} else {
		r.Message = fmt.Sprintf(`%s; such containers already hold %s, and this one asks for %s more: see "%s"`, head, held, wanted, p.listCommand())
	}
	return r
}

// listCommand returns the shell command that lists the containers of the placement's account.
func (p *Placement) listCommand() string {
	if p.Account == "" {
		return "ddocker ps --filter label=ddocker.owner=" + p.Owner
	}
	return "ddocker ps --filter label=ddocker.account=" + advice.Shell(p.Account)
}

// CheckHardLimit is [Ledger.CheckHardLimit] for a placement that has no grant yet, or a [Reserve.Draft].
func (g *Gate) CheckHardLimit(p *Placement) *Refusal {
	if !g.ledger.hasHardLimit(p) {
		return nil
	}
	return g.CheckHardLimitFor(p, g.ledger.countWanted(p))
}

// CheckHardLimitFor is [Gate.CheckHardLimit] if the placement gets this many GPUs.
func (g *Gate) CheckHardLimitFor(p *Placement, wanted sched.GPUCount) *Refusal {
	l := g.ledger
	if wanted == 0 || !l.hasHardLimit(p) {
		return nil
	}
	has := g.exemptOf(p.CountsFor())
	held := has.held.sum() + has.promised
	if p.IsEarmarked() {
		held -= l.countWanted(p)
	}
	if held+wanted <= l.findHardLimit(p) {
		return l.checkFootprintAhead(p, wanted)
	}
	return l.refuseOverLimit(p, wanted, held)
}

func (g *Gate) exemptOf(owner string) *exemptGPUs {
	if g.exempt == nil {
		g.exempt = map[string]*exemptGPUs{}
	}
	if g.exempt[owner] == nil {
		g.exempt[owner] = g.ledger.findExemptGPUs(owner, "")
	}
	return g.exempt[owner]
}

// preferCurable returns the refusal for the user, of an earlier one that may be nil and another. With all GPUs of a host, waiting
// may help on one host and not on a larger one.
func preferCurable(earlier, other *Refusal) *Refusal {
	if earlier != nil && earlier.Prospect == Later {
		return earlier
	}
	return other
}
