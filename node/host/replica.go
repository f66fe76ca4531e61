package host

import (
	"context"
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// Record proposes a change of a place on this host, and returns when this replica shows it.
func (n *Host) Record(c ledger.Command) (ledger.Result, error) {
	ctx, cancel := context.WithTimeout(n.Life, ProposeTimeout)
	defer cancel()
	result, index, err := n.Cfg.Log.Propose(ctx, c)
	if err == nil {
		err = n.Cfg.Log.Wait(ctx, index)
	}
	if ledger.ExceptRefusal(err) != nil {
		n.Current.Store(false) // it may be applied later
	}
	return result, err
}

// CatchUp makes sure that this replica shows every rest and every start that this host has asked for,
// also in an earlier life of the agent. While it fails, a container may have lost its place without
// this host knowing it.
func (n *Host) CatchUp() error {
	if n.Current.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(n.Life, ProposeTimeout)
	defer cancel()
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return fmt.Errorf("check whether the container still has its resources: %w", err)
	}
	n.WasCurrent.Store(true)
	n.Current.Store(true)
	return nil
}

// ReadLedgerOnce returns when this replica shows all that was acknowledged before the agent started.
func (n *Host) ReadLedgerOnce(ctx context.Context) error {
	if n.WasCurrent.Load() {
		return nil
	}
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	n.WasCurrent.Store(true)
	return nil
}

// Placement returns the placement with this ID as it is now, or nil.
func (n *Host) Placement(id string) *ledger.Placement {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(id) })
}

// ReadLedger returns when this replica shows all that was acknowledged. It fails if this host hears no leader.
func (n *Host) ReadLedger() error {
	ctx, cancel := context.WithTimeout(n.Life, ProposeTimeout)
	defer cancel()
	return n.Cfg.Log.Read(ctx)
}

// PlacementOf returns the placement of a container of this node, or nil if this replica does not
// know one.
func (n *Host) PlacementOf(container string) (p *ledger.Placement) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if t, refusal := l.Resolve(n.Cfg.ID + "/" + container); refusal == nil && t.Container == container {
			p = t.Placement
		}
	})
	return p
}

// HostName returns the name of a node, or its ID if the ledger does not have the node.
func (n *Host) HostName(node string) string {
	if m := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(node) }); m != nil {
		return m.Name
	}
	return node
}

// Relabel corrects the placements of the listed containers. The label of an enlisted container names another one.
func Relabel(l *ledger.Ledger, list []engine.Container) {
	for i := range list {
		if p := l.PlacementOf(list[i].ID); p != nil {
			list[i].Placement = p.ID
		}
	}
}

// Belongs reports whether the container is the placement's own. A container of a committed image
// has the same labels.
func Belongs(p *ledger.Placement, c *engine.Container) bool {
	if !p.IsMade() {
		return c.Name == p.Name
	}
	return p.Container == c.ID
}

// Mismatch is since when a placement has differed from its container. Of is the placement as it was
// then: the ledger replaces it with every change.
type Mismatch struct {
	Of    *ledger.Placement
	Since time.Time
}
