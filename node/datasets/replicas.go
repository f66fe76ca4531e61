package datasets

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/node/host"
)

const (
	// downGrace is how long the copy of a host that is down still counts. A reboot takes less.
	downGrace = 10 * time.Minute
	// copiesAtOnce is how many second copies one holder asks for at a time.
	copiesAtOnce = 4
	// After a failure a host is not asked for that version for firstPause. The pause doubles up to longestPause.
	firstPause   = 5 * time.Second
	longestPause = 2 * time.Minute
)

// replica is a copy of a version on a node.
type replica struct{ id, node string }

// setback counts the failures of a replica in a row.
type setback struct {
	pause time.Duration
	until time.Time
}

// outlook is what a holder knows besides the ledger.
type outlook struct {
	self     string
	down     map[string]time.Time // since when, by node
	underWay map[string]bool      // by version
	setbacks map[replica]setback
}

func (o *outlook) isUp(node string) bool { return o.down[node].IsZero() }

// wasJustUp is isUp for an agent that stops together with the others.
func (o *outlook) wasJustUp(node string) bool {
	return o.down != nil && (o.isUp(node) || time.Since(o.down[node]) < time.Minute)
}

// chooseTarget returns the node that this holder should ask for a further copy now, or "". Only the first live holder asks.
func (o *outlook) chooseTarget(l *ledger.Ledger, d *ledger.Dataset, now time.Time) string {
	first := slices.IndexFunc(d.Nodes, o.isUp)
	if d.Removed || o.underWay[d.ID] || first < 0 || d.Nodes[first] != o.self {
		return ""
	}
	needsSuccessor := func(node string) bool {
		isLost := !o.isUp(node) && now.Sub(o.down[node]) >= downGrace
		return isLost || l.HasFullDisk(node) // a full host can then evict its copy
	}
	if len(slices.DeleteFunc(l.LastingCopies(d), needsSuccessor)) >= ledger.DatasetCopies {
		return ""
	}
	targets := slices.DeleteFunc(l.CopyTargets(d, o.isUp), func(m *ledger.Node) bool {
		return now.Before(o.setbacks[replica{d.ID, m.Node}].until)
	})
	if len(targets) == 0 {
		return ""
	}
	related, stored := map[string]int{}, map[string]int64{}
	for _, other := range l.DatasetRecords() {
		for _, node := range slices.Concat(other.Nodes, other.Damaged) {
			stored[node] += other.Content.Bytes
			if other.Name == d.Name && !other.Removed {
				related[node] = max(related[node], other.Number)
			}
		}
	}
	return slices.MinFunc(targets, func(a, b *ledger.Node) int {
		return cmp.Or(
			cmp.Compare(o.setbacks[replica{d.ID, a.Node}].pause, o.setbacks[replica{d.ID, b.Node}].pause),
			cmp.Compare(related[b.Node], related[a.Node]), // such a host needs only the changed files
			cmp.Compare(min(len(b.Capacity.GPUs), 1), min(len(a.Capacity.GPUs), 1)),
			cmp.Compare(stored[a.Node], stored[b.Node]),
		)
	}).Node
}

// replicator asks other hosts for the missing copies of this host's versions.
type replicator struct {
	host *Datasets
	mu   sync.Mutex // guards the outlook
	outlook
}

func newReplicator(n *Datasets) *replicator {
	return &replicator{host: n, outlook: outlook{self: n.Cfg.ID, underWay: map[string]bool{}, setbacks: map[replica]setback{}}}
}

func (r *replicator) run(ctx context.Context) {
	var copying sync.WaitGroup
	defer copying.Wait()
	r.host.follow(ctx, host.SampleEvery, func(map[string]*ledger.Dataset) {
		for _, c := range r.beginDue(time.Now()) {
			copying.Go(func() {
				// ForReplica would stop at image_disk_percent, which the disks of a used lab have reached.
				r.end(ctx, c, r.host.Cfg.BringDataset(ctx, c.node, c.id, disk.ForFiles))
			})
		}
	})
}

// beginDue updates the outlook, and returns the replicas to ask for.
func (r *replicator) beginDue(now time.Time) (due []replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.setbacks, func(_ replica, s setback) bool { return now.Sub(s.until) > time.Hour })
	r.host.Cfg.Log.View(func(l *ledger.Ledger) {
		down := map[string]time.Time{}
		for _, m := range l.Nodes() {
			if m.Node != r.self && !r.host.Cfg.Peers.Alive(m.Node) || m.Observed.Unschedulable == ledger.EngineSilent {
				down[m.Node] = cmp.Or(r.down[m.Node], now)
			}
		}
		r.down = down
		for _, d := range l.DatasetsOn(r.self) {
			if len(r.underWay) == copiesAtOnce {
				return
			}
			if node := r.chooseTarget(l, d, now); node != "" {
				r.underWay[d.ID] = true
				due = append(due, replica{d.ID, node})
			}
		}
	})
	return due
}

func (r *replicator) end(ctx context.Context, c replica, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.underWay, c.id)
	if err == nil || r.host.find(c.id) == nil {
		delete(r.setbacks, c)
		return
	}
	pause := min(max(2*r.setbacks[c].pause, firstPause), longestPause)
	r.setbacks[c] = setback{pause, time.Now().Add(pause)}
	if pause == firstPause {
		r.host.warn(ctx, "a dataset is not copied to another host yet", err)
	}
}
