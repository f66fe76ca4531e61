package datasets

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/disk"
)

// provideGrace is the time that a caller of Provide has to get its grant. From then on the ledger protects the copy.
const provideGrace = 10 * time.Second

// Spares is the [disk.Store] of a host's datasets.
type Spares struct{ *Datasets }

// Dirs implements [disk.Store].
func (n Spares) Dirs(ctx context.Context) []string {
	root, err := n.store.Root(ctx)
	if err != nil { // this host cannot store datasets
		return nil
	}
	return []string{root}
}

// Limit implements [disk.Store].
func (Spares) Limit() disk.Purpose { return disk.ForFiles }

// Spares implements [disk.Store].
func (n Spares) Spares(ctx context.Context, keep string) []disk.Spare {
	spares, err := n.findSpares(ctx, keep)
	n.warn(ctx, "cannot find the spare copies of datasets", err)
	return spares
}

func (n *Datasets) findSpares(ctx context.Context, keep string) ([]disk.Spare, error) {
	used := map[string]time.Time{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, d := range l.Datasets() {
			if d.StateOn(n.Cfg.ID) == ledger.NoCopy {
				continue
			}
			if l.CheckEvictCopy(&ledger.EvictCopy{Node: n.Cfg.ID, ID: d.ID, Others: n.ReliableOthers(l, d.Nodes)}) == nil {
				used[d.ID] = d.Used
			}
		}
	})
	if len(used) == 0 {
		return nil, nil
	}

	uses, err := findUses(ctx, n.Cfg.Engine, usedByRunning)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(used, func(id string, _ time.Time) bool {
		return id == keep || uses[id] == usedByRunning || n.locks.IsHeld(id)
	})
	return n.store.RankSpares(ctx, used)
}

// Evict implements [disk.Store].
func (n Spares) Evict(ctx context.Context, id string) bool {
	d := n.find(id)
	if d == nil {
		return false
	}

	if err := n.evict(ctx, id); err != nil {
		n.Log.Debug("copy of a dataset kept", "dataset", d.Name, "id", id, "err", err)
		return false
	}
	n.Log.Info("copy of a dataset removed to free disk space", "dataset", d.Name, "id", id)
	return true
}

// evict deletes a copy if the ledger permits that. After a crash in between, the copy is reported again.
func (n *Datasets) evict(ctx context.Context, id string) error {
	clock.Sleep(ctx, n.graceLeft(id))
	unlock, busy := n.locks.Try(id)
	if busy != nil {
		return errInUse
	}
	defer unlock()
	d := n.find(id)
	if d == nil || n.graceLeft(id) > 0 {
		return errInUse
	}
	c := ledger.EvictCopy{Node: n.Cfg.ID, ID: id, Others: n.confirmOthers(ctx, d)}
	if refusal := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckEvictCopy(&c) }); refusal != nil {
		return refusal // without an entry in the log
	}
	if _, err := n.Record(ledger.Command{EvictCopy: &c}); err != nil {
		return err
	}
	return n.deleteCopy(n.Life, id)
}

func (n *Datasets) graceLeft(id string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Until(n.provided[id].Add(provideGrace))
}

// confirmOthers returns the other holders that have just checked their copies. The ledger does not know of a disk that was wiped a
// moment ago.
func (n *Datasets) confirmOthers(ctx context.Context, d *ledger.Dataset) []string {
	others := n.liveOthers(d.Nodes)
	var asking sync.WaitGroup
	for i, node := range others {
		asking.Go(func() {
			if n.Cfg.CheckDataset(ctx, node, d.ID) != nil {
				others[i] = ""
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(others, func(node string) bool { return node == "" })
}
