package datasets

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// action brings the disk and the ledger into agreement on one version. Quick actions come first.
type action uint8

const (
	actionNone action = iota
	actionReport
	actionRepair
	actionDelete
)

// decide compares a version with this host's copy. Either may be nil. See [splitUnknown] for copies without a version.
func decide(d *ledger.Dataset, c *dataset.Copy, self string) action {
	if d == nil || d.IsPending() {
		return actionNone
	}
	has, counted := ledger.WholeCopy, d.StateOn(self)
	if c == nil {
		has = ledger.NoCopy
	} else if c.IsDamaged || c.Content != d.Content {
		has = ledger.DamagedCopy
	}
	switch {
	case has == ledger.NoCopy && counted == ledger.NoCopy:
		return actionNone
	case d.Removed:
		return actionDelete
	case has != counted:
		return actionReport
	case has == ledger.DamagedCopy && len(d.Nodes) > 0:
		return actionRepair
	}
	return actionNone
}

// reconcileLoop reconciles every minute, and at once when the ledger has news for this host.
func (n *Datasets) reconcileLoop(ctx context.Context) {
	var seen map[string]*ledger.Dataset
	var due time.Time
	isSame := func(a, b *ledger.Dataset) bool {
		return a.Removed == b.Removed && a.StateOn(n.Cfg.ID) == b.StateOn(n.Cfg.ID)
	}
	n.follow(ctx, host.ObserveEvery, func(records map[string]*ledger.Dataset) {
		if time.Now().Before(due) && maps.EqualFunc(seen, records, isSame) {
			return
		}
		for _, d := range n.chooseChecked(seen) {
			_ = n.Check(ctx, d.ID) // it reports what it finds
		}
		seen = records
		due = time.Now().Add(clock.Until(host.ReconcileEvery))
		if err := n.reconcile(ctx, records); err != nil {
			n.Log.Debug("datasets not reconciled yet", "err", err)
			due = time.Now().Add(host.RetryEvery)
		}
	})
}

// maxCheckedIdle is how many copies that no container needs are checked at the agent's start. The others are checked before each
// use, and by the hourly upkeep.
const maxCheckedIdle = 32

// chooseChecked returns the copies to check, among those that did not count at the last look. A copy may have been damaged while
// the agent was down, and a restart policy may have started a container on it.
func (n *Datasets) chooseChecked(seen map[string]*ledger.Dataset) []*ledger.Dataset {
	var needed, idle []*ledger.Dataset
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		isMounted := map[string]bool{}
		for _, p := range l.Live(n.Cfg.ID) {
			for _, m := range p.Data {
				isMounted[m.ID] = true
			}
		}

		for _, d := range l.SelectDatasets(func(d *ledger.Dataset) bool { return d.IsOn(n.Cfg.ID) && !seen[d.ID].IsOn(n.Cfg.ID) }) {
			if isMounted[d.ID] {
				needed = append(needed, d)
			} else {
				idle = append(idle, d)
			}
		}
	})

	slices.SortStableFunc(idle, func(a, b *ledger.Dataset) int { return b.Created.Compare(a.Created) })
	return append(needed, idle[:min(len(idle), maxCheckedIdle)]...)
}

// reconcile may decide on outdated facts, because a removal is final, and the other actions check the copy again.
func (n *Datasets) reconcile(ctx context.Context, records map[string]*ledger.Dataset) error {
	list, err := n.store.Recall(ctx)
	if err != nil {
		return err
	}
	copies := map[string]*dataset.Copy{}
	for _, c := range list {
		copies[c.ID] = &c
	}
	due := map[action][]*ledger.Dataset{}
	for id, d := range records {
		if next := decide(d, copies[id], n.Cfg.ID); next != actionNone {
			due[next] = append(due[next], d)
		}
	}
	for _, versions := range due {
		slices.SortFunc(versions, func(a, b *ledger.Dataset) int { return cmp.Compare(a.ID, b.ID) })
	}

	for _, d := range due[actionReport] {
		err = errors.Join(err, n.Check(ctx, d.ID))
	}
	for _, d := range due[actionRepair] {
		n.startFetch(d, disk.ForOptional)
	}
	for _, d := range due[actionDelete] {
		err = cmp.Or(err, n.deleteRemoved(ctx, d.ID)) // after a prune there are thousands
	}
	return err
}

var errInUse = errors.New("the copy is in use")

func (n *Datasets) deleteRemoved(ctx context.Context, id string) error {
	unlock, busy := n.locks.Try(id)
	if busy != nil {
		return errInUse
	}
	defer unlock()
	if err := n.deleteCopy(ctx, id); err != nil {
		return err
	}
	return n.report(id, ledger.NoCopy)
}

// deleteCopy deletes a copy unless a container runs on it. The ledger does not know of a start with plain docker.
func (n *Datasets) deleteCopy(ctx context.Context, id string) error {
	uses, err := findUses(ctx, n.Cfg.Engine, usedByRunning)
	if err != nil {
		return err
	}
	if uses[id] == usedByRunning {
		return errInUse
	}
	return n.store.Remove(ctx, id)
}

// use says which of the engine's containers mount a copy.
type use uint8

const (
	unused use = iota
	usedByStopped
	usedByRunning
)

// findUses returns the use of each copy, by ID, from the least use that matters. A list with stopped containers is slow.
func findUses(ctx context.Context, e *engine.Engine, least use) (map[string]use, error) {
	sources, err := e.BindSources(ctx, least < usedByRunning)
	uses := map[string]use{}
	for source, runs := range sources {
		switch link, isData := engine.ParseDataLink(source); {
		case isData && runs:
			uses[link.Version] = usedByRunning
		case isData:
			uses[link.Version] = max(uses[link.Version], usedByStopped)
		}
	}
	return uses, err
}
