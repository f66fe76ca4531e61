package gpus

import (
	"context"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/cdi"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// NVIDIA's hook fails a start wherever it cannot set a limit. So shares are enforced only on GPUs on which a trial
// container with a limit has started, and until the driver shows a container without its limit.

// limits is what trials have shown of memory limits.
type limits struct {
	tried, enforced []string  // UUIDs
	since           time.Time // when enforced has last changed
}

// LimitOf returns the limit in MiB that an alias of these GPUs gets for a share of this many bytes, or 0 for none.
// Known is false until the first trial has ended.
func (n *Inventory) LimitOf(uuids []string, share int64) (mib int64, known bool) {
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	t := &n.gpus.trial
	if len(uuids) == 1 && slices.Contains(t.limits.enforced, uuids[0]) {
		mib = share >> 20
	}
	return mib, t.hasResult()
}

// sharingOf returns the [sched.GPU.Sharing] of a whole GPU. The caller must hold mu.
func (c *gpuMemory) sharingOf(device *gpu.GPU) sched.Sharing {
	switch {
	case device.Unified:
		return sched.SharingUnified
	case device.Exclusive:
		return sched.SharingExclusive
	case slices.Contains(c.trial.limits.enforced, device.UUID):
		return sched.SharingEnforced
	}
	return sched.SharingWatched
}

// listLimitable returns the GPUs for which driver, engine and toolkit have all that a limit needs.
func (n *Inventory) listLimitable(ctx context.Context, driver cdi.Driver) ([]string, error) {
	var uuids []string
	state := n.Cfg.Machine.GPUs()
	n.gpus.mu.Lock()
	before := n.gpus.spec.limitable
	for _, g := range state.GPUs {
		if g.TakesLimits && !g.Unified && !n.gpus.unlimited[g.UUID] {
			uuids = append(uuids, g.UUID)
		}
	}
	n.gpus.mu.Unlock()
	if !state.Known {
		return before, nil
	}
	return n.Cfg.Engine.ListLimitable(ctx, uuids, driver)
}

// tryLimits returns on which GPUs a container starts with a limit. Unless there is a doubt, GPUs are tried only once. So if a
// driver begins to refuse limits while nothing else changes, one start fails. That raises the doubt, and shares of the GPU are
// only watched from then on.
func (n *Inventory) tryLimits(before limits, doubted bool) (limits, error) {
	n.gpus.mu.Lock()
	now := limits{tried: n.gpus.spec.limitable, since: before.since}
	n.gpus.mu.Unlock()
	if !doubted && slices.Equal(now.tried, before.tried) {
		return before, nil
	}
	for groups := [][]string{now.tried}; len(groups) > 0 && len(now.tried) > 0; groups = groups[1:] {
		uuids := groups[0]
		why, err := n.Cfg.Engine.TryAlias(n.Life, cdi.Alias{GPUs: uuids, Limit: sched.MinShare >> 20}, n.Driver())
		switch {
		case err != nil:
			return before, err
		case why == "":
			now.enforced = append(now.enforced, uuids...)
		case len(uuids) > 1: // usually one trial does for all
			groups = slices.AppendSeq(groups, slices.Chunk(uuids, 1))
		case slices.Contains(before.enforced, uuids[0]) || !slices.Contains(before.tried, uuids[0]):
			n.Log.Warn("shares of a GPU are only watched: a container with a memory limit does not start", "gpu", uuids[0], "why", why)
		}
	}
	if !slices.Equal(now.enforced, before.enforced) {
		now.since = time.Now()
	}
	return now, nil
}

// readLimitsBack compares the limits in the driver with the shares of the containers that were started with one. The
// hook of an older toolkit succeeds without doing anything. A GPU that differs is watched until the agent restarts.
func (n *Inventory) readLimitsBack(ctx context.Context) {
	n.gpus.mu.Lock()
	since := n.gpus.trial.limits.since
	n.gpus.mu.Unlock()
	for _, g := range n.Cfg.Machine.GPUs().GPUs {
		for container, has := range g.Limits {
			p := n.PlacementOf(container)
			if p == nil || !slices.Contains(p.Grant.GPUs, g.UUID) {
				continue
			}
			if want, _ := n.LimitOf(p.Grant.GPUs, p.Request.Share()); want == 0 || want == has>>20 || !n.wasStartedWithLimit(ctx, p, since) {
				continue
			}
			n.Log.Warn("shares of a GPU are only watched: the driver does not have a container's memory limit", "gpu", g.UUID, "container", p.Name)
			n.gpus.mu.Lock()
			n.gpus.unlimited[g.UUID] = true
			n.gpus.mu.Unlock()
		}
	}
}

// wasStartedWithLimit reports whether a container has started by its alias since that has had a limit, and so long ago
// that the last reading is of this run.
func (n *Inventory) wasStartedWithLimit(ctx context.Context, p *ledger.Placement, since time.Time) bool {
	has, err := n.Cfg.Engine.Details(ctx, p.Container)
	return err == nil && has.Alias != "" && has.StartedAt().After(since) && time.Since(has.StartedAt()) > DoubtFor
}
