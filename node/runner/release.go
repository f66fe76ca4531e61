package runner

import (
	"context"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// Removed records that a container is gone from this node's engine, which frees what it held. It
// returns when that is durable. If it fails or ctx ends, Reconcile does it later.
func (n *Runners) Removed(ctx context.Context, container string) error {
	return n.releaseContainer(ctx, container, ledger.Release{})
}

// ReleaseAbsent is Removed for a container that was to be removed, and that the engine did not have. The engine
// may run without its data, so the ledger remembers the owner.
func (n *Runners) ReleaseAbsent(ctx context.Context, container string) error {
	return n.releaseContainer(ctx, container, ledger.Release{Unseen: true})
}

// NoteDestroyed releases what a removed container held, so that its name is free at once. The removal
// may come from docker run --rm, or from a user of this host.
func (n *Runners) NoteDestroyed(container string) {
	n.Go(func() {
		ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
		defer cancel()
		if err := n.releaseContainer(ctx, container, ledger.Release{Unasked: true}); err != nil {
			n.Log.Debug("removed container not released yet", "container", container, "err", err)
		}
	})
}

// releaseContainer completes the command for the container's placement, and proposes it.
func (n *Runners) releaseContainer(ctx context.Context, container string, release ledger.Release) error {
	p := n.PlacementOf(container)
	if p == nil && n.Cfg.Log.Read(ctx) == nil {
		p = n.PlacementOf(container) // it may have been confirmed so recently that this replica did not know it
	}
	if p == nil && !release.Unseen {
		p = n.unseenPlacement(container)
	}
	if p == nil {
		return n.forgetUnmanaged(ctx, container)
	}
	release.Placement, release.Node = p.ID, n.Cfg.ID
	_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Release: &release})
	if ledger.ExceptRefusal(err) != nil { // a refusal means that it was already released
		n.Kick()
		return fmt.Errorf("release what %s held: %w", p.Name, err)
	}
	if !p.Grant.IsUnpinned() {
		n.Kick() // other containers may use its cores again
	}
	return nil
}

// unseenPlacement returns the placement of a container of this node that was released because the engine
// lacked it, or nil.
func (n *Runners) unseenPlacement(container string) *ledger.Placement {
	all := ledger.See(n.Cfg.Log, (*ledger.Ledger).RememberedPlacements)
	for i := range all {
		if p := &all[i].Placement; p.Node == n.Cfg.ID && p.Container == container {
			return p
		}
	}
	for _, d := range ledger.See(n.Cfg.Log, (*ledger.Ledger).Deletions) { // the release takes the owner's notice back
		if d.Container == container && d.Key != container && d.By == "" {
			return &ledger.Placement{ID: d.Key, Name: d.Name}
		}
	}
	return nil
}

// forgetUnmanaged reports that a container outside the cluster is gone, so that its name is free at
// once. The next reconciliation frees the rest of what it held.
func (n *Runners) forgetUnmanaged(ctx context.Context, container string) error {
	return n.CorrectUnmanaged(ctx, container, func(o *ledger.Observe) {
		o.Containers = slices.DeleteFunc(slices.Clone(o.Containers), func(c ledger.UnmanagedContainer) bool { return c.ID == container })
	})
}
