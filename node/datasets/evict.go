package datasets

import (
	"context"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
)

// provideGrace is the time that a caller of Provide has to get its grant. From then on the ledger protects the copy.
const provideGrace = 10 * time.Second

// blockSize is the most that a file takes beyond its content, in bytes.
const blockSize = 4 << 10

// listSpare returns the copies that the ledger would let a node evict, least recently used first.
func listSpare(l *ledger.Ledger, self string, copies []dataset.Copy, live func(nodes []string) []string) (spare []dataset.Copy) {
	used := map[string]time.Time{}
	for _, c := range copies {
		d := l.Dataset(c.ID)
		if d == nil || l.CheckEvictCopy(&ledger.EvictCopy{Node: self, ID: c.ID, Others: live(d.Nodes)}) != nil {
			continue
		}
		spare = append(spare, c)
		used[c.ID] = slices.MaxFunc([]time.Time{d.Used, c.Arrived}, time.Time.Compare)
	}
	slices.SortStableFunc(spare, func(a, b dataset.Copy) int { return used[a.ID].Compare(used[b.ID]) })
	return spare
}

// estimateGain returns the most that the eviction of the spare copies can free. Versions of a name share files, so the
// largest version that stays keeps its part of the name's usage.
func estimateGain(copies, spare []dataset.Copy, usage map[string]int64) (gain disk.Mark) {
	going, staying, isSpare := map[string]int64{}, map[string]int64{}, map[string]bool{}
	for _, c := range spare {
		isSpare[c.ID] = true
		going[c.Name] += c.Content.Bytes
		gain.Files += c.Content.Files
	}
	for _, c := range copies {
		if !isSpare[c.ID] {
			staying[c.Name] = max(staying[c.Name], c.Content.Bytes)
		}
	}
	for name, bytes := range going {
		gain.Bytes += max(0, min(bytes, usage[name]-staying[name]))
	}
	gain.Bytes += gain.Files * blockSize
	return gain
}

// relieveDisk evicts spare copies while the disk is short.
func (n *Datasets) relieveDisk(ctx context.Context) {
	for n.isDiskShort() && n.EvictOne(ctx, disk.Mark{}) {
	}
}

// isDiskShort reports whether the disk of the engine's data root has less free space than a second copy must leave.
func (n *Datasets) isDiskShort() bool {
	disks := n.Cfg.Disks.Read()
	if len(disks) == 0 {
		return false
	}
	usable := n.Cfg.Room.Usable(disk.ForFiles, disks[0].Space)
	return usable.Bytes < 0 || usable.Files < 0
}

// EvictOne reports whether it has evicted a copy. It evicts none if all spare copies together would free less than is lacking.
func (n *Datasets) EvictOne(ctx context.Context, lacking disk.Mark) bool {
	if n.evicting.Acquire(ctx) != nil {
		return false
	}
	defer n.evicting.Release()
	spare, err := n.findEvictable(ctx, lacking)
	n.warn(ctx, "cannot find the spare copies of datasets", err)
	for _, c := range spare {
		err := n.evict(ctx, c.ID)
		if err == nil {
			n.Log.Info("copy of a dataset removed to free disk space", "dataset", c.Name, "id", c.ID)
			return true
		}
		n.Log.Debug("copy of a dataset kept", "dataset", c.Name, "id", c.ID, "err", err)
	}
	return false
}

func (n *Datasets) findEvictable(ctx context.Context, lacking disk.Mark) ([]dataset.Copy, error) {
	copies, err := n.store.List(ctx)
	spare := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []dataset.Copy { return listSpare(l, n.Cfg.ID, copies, n.liveOthers) })
	if err != nil || len(spare) == 0 {
		return nil, err
	}
	uses, err := findUses(ctx, n.Cfg.Engine)
	if err != nil {
		return nil, err
	}
	spare = slices.DeleteFunc(spare, func(c dataset.Copy) bool { return uses[c.ID] == usedByRunning })
	usage, err := n.store.Usage(ctx)
	if gain := estimateGain(copies, spare, usage); err != nil || gain.Bytes < lacking.Bytes || gain.Files < lacking.Files {
		return nil, err
	}
	return spare, nil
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
