package datasets

import (
	"context"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
)

// splitUnknown returns the copies that the ledger does not know. A known copy here has the same files as a duplicate, as after
// a repeated create. The others may be last copies, so only an administrator deletes them.
func splitUnknown(records map[string]*ledger.Dataset, copies []dataset.Copy, now time.Time) (duplicates, others []dataset.Copy) {
	isKept := map[string]bool{} // by digest
	for _, c := range copies {
		if d := records[c.ID]; d != nil && !d.Removed && !c.IsDamaged && d.Content == c.Content {
			isKept[d.Content.Digest] = true
		}
	}
	for _, c := range copies {
		switch {
		case records[c.ID] != nil, now.Sub(c.Arrived).Abs() < 2*publishPatience: // it may be recorded in a moment
		case isKept[c.Content.Digest]:
			duplicates = append(duplicates, c)
		default:
			others = append(others, c)
		}
	}
	return duplicates, others
}

func (n *Datasets) deleteDuplicates(ctx context.Context, copies []dataset.Copy) error {
	duplicates, _ := splitUnknown(ledger.See(n.Cfg.Log, (*ledger.Ledger).DatasetRecords), copies, time.Now())
	if len(duplicates) == 0 {
		return nil
	}
	uses, err := findUses(ctx, n.Cfg.Engine, usedByStopped)
	for _, c := range duplicates {
		if unlock, busy := n.locks.Try(c.ID); busy == nil {
			if err == nil && uses[c.ID] == unused && n.find(c.ID) == nil {
				err = n.store.Remove(ctx, c.ID)
			}
			unlock()
		}
	}
	return err
}

// ListUnknown describes the copies that stay although the ledger does not know them.
func (n *Datasets) ListUnknown(ctx context.Context) []string {
	if len(n.Cfg.Disks.Paths()) == 0 { // the engine has never answered
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	copies, _ := n.store.Recall(ctx) // other checks name a silent engine or a broken disk
	_, others := splitUnknown(ledger.See(n.Cfg.Log, (*ledger.Ledger).DatasetRecords), copies, time.Now())
	return describeCopies(ctx, n.store, others)
}
