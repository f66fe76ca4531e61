package datasets

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
)

const (
	// draftLife is how long an interrupted upload or copy can be resumed.
	draftLife = 24 * time.Hour
	// Each copy is read once in verifyEvery. In each hour, no further copy is begun after verifyBudget.
	verifyEvery  = 7 * 24 * time.Hour
	verifyBudget = 3 * time.Minute
)

func (n *Datasets) upkeepLoop(ctx context.Context) {
	failed := map[string]time.Time{}
	for clock.Sleep(ctx, time.Hour) {
		copies, err := n.store.List(ctx)
		if err != nil {
			n.Log.Debug("datasets not listed", "err", err)
			continue
		}
		n.warn(ctx, "cannot delete abandoned uploads of datasets", n.store.Sweep(ctx, draftLife))
		if len(copies) > 0 && n.ReadLedger() == nil {
			n.warn(ctx, "cannot delete duplicate copies of datasets", n.deleteDuplicates(ctx, copies))
			n.verifyOldest(ctx, copies, failed)
		}
	}
}

// verifyOldest reads the copies that are due, and damaged ones, whose files an administrator may have put back. Failed has the
// recent failures by ID, which would otherwise be first every time.
func (n *Datasets) verifyOldest(ctx context.Context, copies []dataset.Copy, failed map[string]time.Time) {
	maps.DeleteFunc(failed, func(_ string, at time.Time) bool { return time.Since(at) >= 24*time.Hour })
	slices.SortFunc(copies, func(a, b dataset.Copy) int { return a.Verified.Compare(b.Verified) })
	began := time.Now()
	for _, c := range copies {
		isDue := c.IsDamaged || time.Since(c.Verified).Abs() >= verifyEvery
		if !isDue || !failed[c.ID].IsZero() || time.Since(began) >= verifyBudget {
			continue
		}
		if err := n.verify(ctx, c.ID); err != nil {
			n.Log.Debug("copy of a dataset not verified", "dataset", c.Name, "id", c.ID, "err", err)
			failed[c.ID] = time.Now()
		}
	}
}

// verify reads a copy. The store remembers the result, and the next reconciliation reports it.
func (n *Datasets) verify(ctx context.Context, id string) error {
	d := n.find(id)
	state := d.StateOn(n.Cfg.ID)
	if state == ledger.NoCopy {
		return nil
	}
	ctx, cancel := n.while(ctx, func() bool { return n.find(id).StateOn(n.Cfg.ID) == state }) // a deletion or repair would wait
	defer cancel()
	err := n.store.Verify(ctx, versionOf(d))
	if errors.Is(err, dataset.ErrDamaged) {
		n.startFetch(d, disk.ForOptional) // also if all other copies are damaged
	}
	return err
}
