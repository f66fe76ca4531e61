package fleet

import (
	"context"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
)

// DataToFetch is [ledger.Ledger.DataToFetch] for this replica.
func (a *Fleet) DataToFetch(mounts []ledger.DataMount, node string) []ledger.DataMount {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []ledger.DataMount { return l.DataToFetch(mounts, node) })
}

// BringData makes a node fetch the datasets of a container that is about to start there.
func (a *Fleet) BringData(ctx context.Context, mounts []ledger.DataMount, node string) error {
	for _, m := range a.DataToFetch(mounts, node) {
		if err := a.BringDataset(ctx, node, m.ID, disk.ForImage); err != nil {
			return err
		}
	}
	return nil
}
