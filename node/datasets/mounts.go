package datasets

import (
	"context"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
)

// ProvideFor fetches the datasets of a container that may come to this host. It skips versions that are removed or pending, so that
// the container's own files can still come.
func (n *Datasets) ProvideFor(ctx context.Context, p *ledger.Placement) error {
	for _, m := range p.Data {
		d := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Dataset { return l.Dataset(m.ID) })
		if d == nil || d.IsPending() || n.Check(ctx, m.ID) == nil {
			continue
		}
		if err := n.provide(ctx, m.ID, disk.ForFiles); err != nil {
			return err
		}
	}
	return nil
}
