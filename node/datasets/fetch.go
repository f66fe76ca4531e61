package datasets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

const (
	// fetchLinger is how long a fetch other than a repair goes on without a caller. A new leader or a repeated command then finds it under way.
	fetchLinger = 5 * time.Minute
	// failureLife is how long a failed fetch is shown. A host that still needs the copy tries again before that.
	failureLife = 5 * time.Minute
)

var errRemoved = errors.New(`the dataset has been removed: see "ddocker dataset ls"`)

// fetch is one try to get a copy.
type fetch struct {
	purpose disk.Purpose
	total   int64
	done    atomic.Int64
	callers atomic.Int32
	over    chan struct{}
	// ended and err are set under [Datasets.mu], before over is closed.
	ended time.Time
	err   error
}

// Provide returns when this host has a whole copy of a version, and its replica of the ledger says so. Simultaneous calls share one
// fetch, which goes on for a while if ctx ends.
//
// A second copy is asked for with [disk.ForFiles]. Such a copy evicts nothing, unless a drain waits for it.
func (n *Datasets) Provide(ctx context.Context, id string, purpose disk.Purpose) error {
	hasDrainedHolder := func(l *ledger.Ledger) bool {
		d := l.Dataset(id)
		return d != nil && len(l.LastingCopies(d)) < len(d.Nodes)
	}
	if purpose == disk.ForFiles && !ledger.See(n.Cfg.Log, hasDrainedHolder) {
		purpose = disk.ForOptional
	}
	return n.provide(ctx, id, purpose)
}

func (n *Datasets) provide(ctx context.Context, id string, purpose disk.Purpose) error {
	if isLocked := n.noteProvided(id); !isLocked && n.checkCounted(ctx, id) == nil {
		return nil
	}
	d := n.find(id)
	if !d.IsOn(n.Cfg.ID) { // the caller's replica may be ahead
		if err := n.Cfg.Log.Read(ctx); err != nil {
			return err
		}
		d = n.find(id)
	}
	switch {
	case d == nil:
		return errRemoved
	case d.IsPending():
		return fmt.Errorf(`dataset %s has no files yet, because a job makes it: see "ddocker dataset ls"`, d.Ref())
	}
	for {
		f := n.startFetch(d, purpose)
		err := f.wait(ctx)
		if f.purpose == purpose || !errors.Is(err, dataset.ErrNoSpace) { // another purpose may use more of the disk
			return err
		}
	}
}

// noteProvided keeps a copy from being evicted for provideGrace. If the version is locked, an eviction may have begun already.
func (n *Datasets) noteProvided(id string) (isLocked bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.provided, func(_ string, at time.Time) bool { return time.Since(at) > provideGrace })
	n.provided[id] = time.Now()
	return n.locks.IsHeld(id)
}

func (f *fetch) wait(ctx context.Context) error {
	f.callers.Add(1)
	defer f.callers.Add(-1)
	select {
	case <-f.over:
		return f.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startFetch returns the fetch of a version that is under way, or a new one.
func (n *Datasets) startFetch(d *ledger.Dataset, purpose disk.Purpose) *fetch {
	n.mu.Lock()
	defer n.mu.Unlock()
	if f := n.fetches[d.ID]; f != nil && f.ended.IsZero() {
		return f
	}
	f := &fetch{purpose: purpose, total: d.Content.Bytes, over: make(chan struct{})}
	n.fetches[d.ID] = f
	end := func(err error) {
		f.ended, f.err = time.Now(), err
		if err == nil || errors.Is(err, context.Canceled) {
			delete(n.fetches, d.ID)
		}
		close(f.over)
	}
	isStarted := n.Go(func() {
		err := n.runFetch(d.ID, f)
		n.mu.Lock()
		defer n.mu.Unlock()
		end(err)
	})
	if !isStarted {
		end(fmt.Errorf("host %s: the agent is stopping", n.Cfg.Name))
	}
	return f
}

func (n *Datasets) runFetch(id string, f *fetch) error {
	wanted := time.Now()
	ctx, cancel := n.while(n.Life, func() bool {
		if f.callers.Load() > 0 {
			wanted = time.Now()
		}
		d := n.find(id)
		return d != nil && (time.Since(wanted) < fetchLinger || d.StateOn(n.Cfg.ID) == ledger.DamagedCopy)
	})
	defer cancel()
	unlock, err := n.locks.Lock(n.Life, id)
	if err != nil {
		return err
	}
	defer unlock()
	err = n.copyHere(ctx, id, f)
	if err != nil && n.ReadLedger() == nil && n.find(id) == nil {
		n.warn(n.Life, "cannot delete the files of a removed dataset", n.deleteCopy(n.Life, id))
		return errRemoved
	}
	n.noteProvided(id)
	return err
}

func (n *Datasets) copyHere(ctx context.Context, id string, f *fetch) error {
	d := n.find(id)
	if d == nil {
		return errRemoved
	}
	if err := n.checkAndReport(ctx, d); !errors.Is(err, dataset.ErrMissing) && !errors.Is(err, dataset.ErrDamaged) {
		return err
	}

	d = cmp.Or(n.find(id), d)
	from := n.liveOthers(d.Nodes)
	if len(d.Nodes) == 0 && d.StateOn(n.Cfg.ID) == ledger.DamagedCopy {
		from = n.liveOthers(d.Damaged) // their damage may be in other files
	}
	if len(from) == 0 {
		return n.explainNoSource(d)
	}

	if err := n.store.Fetch(ctx, dataset.Fetch{Version: versionOf(d), From: from, Purpose: f.purpose, Report: f.done.Store}); err != nil {
		return err
	}
	return n.report(id, ledger.WholeCopy)
}

func (n *Datasets) explainNoSource(d *ledger.Dataset) error {
	for _, node := range d.Nodes {
		if node != n.Cfg.ID {
			return fmt.Errorf(`dataset %s is only on hosts that are down, such as %s: see "ddocker dataset ls" and "ddocker nodes"`, d.Ref(), n.HostName(node))
		}
	}
	if len(d.Damaged) > 0 {
		return fmt.Errorf(`dataset %s is damaged on host %s, and no host has a whole copy: "ddocker dataset cp" still reads its other files, `+
			`and "ddocker dataset create" makes a new version`, d.Ref(), n.HostName(d.Damaged[0]))
	}
	return fmt.Errorf(`no host has a copy of dataset %s: bring back a host that had it, or make a new version with "ddocker dataset create"`, d.Ref())
}

// Fetches returns the copies that are arriving here, and those whose last try has failed.
func (n *Datasets) Fetches() (list []protocol.Fetch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.fetches, func(_ string, f *fetch) bool { return f.err != nil && time.Since(f.ended) > failureLife })
	for _, id := range slices.Sorted(maps.Keys(n.fetches)) {
		f := n.fetches[id]
		one := protocol.Fetch{Host: n.Cfg.Name, ID: id, Done: f.done.Load(), Total: f.total}
		if f.err != nil {
			one.Failure, one.NoSpace = f.err.Error(), errors.Is(f.err, dataset.ErrNoSpace)
		}
		list = append(list, one)
	}
	return list
}
