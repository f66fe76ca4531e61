package runner

import (
	"context"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/sched"
)

// SettleLimits makes placements hold what their containers have, if the outcome of a change of
// limits is unknown because the agent died or the engine did not answer. The engine may still carry
// out what it was asked for, so SettleLimits waits for a while after the last change has ended. It
// belongs to the loop that reconciles.
func (n *Runners) SettleLimits(placed []*ledger.Placement, list []engine.Container) {
	seen := map[string]host.Mismatch{}
	for _, p := range placed {
		at := slices.IndexFunc(list, func(c engine.Container) bool { return p.Container != "" && c.ID == p.Container })
		if at < 0 || p.Rests() || create.HasOldSize(p, list[at].Labels[engine.LabelResized]) { // it gets its limits when it starts
			continue
		}
		if _, more := actualLimits(p, &list[at]); !more || n.recallOf(p.Container).Updating {
			continue
		}
		first := n.limitMismatches[p.ID]
		if first.Of != p { // it was changed since
			first = host.Mismatch{Of: p, Since: time.Now()}
		}
		seen[p.ID] = first
		if time.Since(first.Since) >= host.InheritedGrace {
			n.settleOne(p)
		}
	}
	n.limitMismatches = seen
}

// settleOne looks at the container again, and corrects the placement. It does nothing if the
// container's limits are being changed, or were changed since.
func (n *Runners) settleOne(p *ledger.Placement) {
	ctx, cancel := context.WithTimeout(n.Life, leaderPatience)
	defer cancel()
	r, _, err := n.take(ctx, p.Container)
	if err != nil {
		return
	}
	defer n.release(r)
	c, err := n.container(p.Container)
	if err != nil || n.PlacementOf(p.Container) != p {
		return
	}
	if has, more := actualLimits(p, c); more {
		n.Log.Info("placement corrected to the limits of its container", "container", p.Name, "placement", p.ID)
		n.settleLimit(has)
	}
}

// actualLimits returns the container's limits. More reports whether the placement holds others as
// well: two grants at once, or more than the container has. It is false for a container that a user
// gave more on this host.
func actualLimits(p *ledger.Placement, c *engine.Container) (has ledger.Limit, more bool) {
	g, on := &p.Grant, sched.CPUs(c.Cores...)
	has = ledger.Limit{Placement: p.ID, MilliCPU: sched.Thousandths(c.NanoCPUs), Memory: c.Memory}
	owned := on.Count() > 0 && on.Minus(g.Cores).Count() == 0 && (has.MilliCPU == 0 || has.MilliCPU == int64(on.Count())*sched.Core)
	switch {
	case owned && on.Equal(p.Request.Cores):
		has.MilliCPU, has.Cores, has.Pin = 0, on, on
	case owned:
		has.MilliCPU, has.Pin = int64(on.Count())*sched.Core, on
	case has.MilliCPU > 0 && has.MilliCPU%sched.Core == 0:
		return has, false // whole cores that are not its own: the cluster did not set this
	}
	if holdsBoth(p) {
		return has, true
	}
	less := g.Memory > 0 && 0 < c.Memory && c.Memory < g.Memory
	fits := c.Memory == g.Memory || less
	if owned {
		return has, fits && (less || on.Count() < g.Cores.Count())
	}
	fewer := 0 < has.MilliCPU && has.MilliCPU < g.MilliCPU
	return has, g.IsUnpinned() && fits && (fewer || less && has.MilliCPU == g.MilliCPU)
}

// holdsBoth reports whether the placement holds something else than it asks for: its old limits
// together with the new ones.
func holdsBoth(p *ledger.Placement) bool {
	g, pinned := &p.Grant, p.Request.Pinned()
	if pinned > 0 {
		return g.Memory != p.Request.Memory || g.Cores.Count() != pinned || g.MilliCPU != 0
	}
	return g.Memory != p.Request.Memory || !g.IsUnpinned() || g.MilliCPU != p.Request.MilliCPU
}
