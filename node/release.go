package node

import (
	"context"
	"fmt"

	"ddocker/consensus/ledger"
)

// Removed records that a container is gone from this node's engine, which frees what it held. It
// returns when that is durable. If it fails or ctx ends, Reconcile does it later.
func (n *Node) Removed(ctx context.Context, container string) error {
	return n.releaseContainer(ctx, container, ledger.Release{})
}

// ReleaseAbsent is Removed for a container that was to be removed, and that the engine did not have. The engine
// may run without its data, so the ledger remembers the owner.
func (n *Node) ReleaseAbsent(ctx context.Context, container string) error {
	return n.releaseContainer(ctx, container, ledger.Release{Unseen: true})
}

// releaseContainer completes the command for the container's placement, and proposes it.
func (n *Node) releaseContainer(ctx context.Context, container string, release ledger.Release) error {
	p := n.placementOf(container)
	if p == nil && n.Cfg.Log.Read(ctx) == nil {
		p = n.placementOf(container) // it may have been confirmed so recently that this replica did not know it
	}
	if p == nil && !release.Unseen {
		p = n.unseenPlacement(container)
	}
	if p == nil {
		return n.forgetOutsider(ctx, container)
	}
	release.Placement, release.Node = p.ID, n.Cfg.ID
	_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Release: &release})
	if ledger.ExceptRefusal(err) != nil { // a refusal means that it was already released
		n.Kick()
		return fmt.Errorf("release what %s held: %w", p.Name, err)
	}
	if !p.Grant.Shares() {
		n.Kick() // other containers may use its cores again
	}
	return nil
}

// placementOf returns the placement of a container of this node, or nil if this replica does not
// know one.
func (n *Node) placementOf(container string) (p *ledger.Placement) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if t, refusal := l.Resolve(n.Cfg.ID + "/" + container); refusal == nil && t.Container == container {
			p = t.Placement
		}
	})
	return p
}

// unseenPlacement returns the placement of a container of this node that was released because the engine
// lacked it, or nil.
func (n *Node) unseenPlacement(container string) *ledger.Placement {
	all := ledger.See(n.Cfg.Log, (*ledger.Ledger).RememberedPlacements)
	for i := range all {
		if p := &all[i].Placement; p.Node == n.Cfg.ID && p.Container == container {
			return p
		}
	}
	return nil
}

// Abandon releases a placement. The caller must be certain that its holder was never asked to
// realize it. The error is that of a log without a leader, or a *ledger.Refusal if the placement
// was realized after all.
func (n *Node) Abandon(ctx context.Context, placement string) error {
	n.Mu.Lock()
	delete(n.Images.Fetching, placement) // its host did not fail to fetch the image
	n.Mu.Unlock()
	if _, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Release: &ledger.Release{Placement: placement, Expired: true}}); err != nil {
		return fmt.Errorf("release placement %s: %w", placement, err)
	}
	return nil
}
