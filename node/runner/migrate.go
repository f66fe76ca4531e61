package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// Each node does its part of a migration when the ledger shows its stage, so an agent that starts again goes on where the
// last one ended. See migrate_source.go and migrate_target.go.

// migration is what a runner knows of its placement's migration beyond the ledger.
type migration struct {
	id uint64
	// ctx ends with the migration, or with the agent.
	ctx      context.Context
	cancel   context.CancelFunc
	received atomic.Int64 // bytes of files
	expected atomic.Int64 // likewise, as the source has measured them

	// The fields below belong to the work on the present stage.
	tries     host.Tries
	switched  bool   // this life of the agent has proposed the switch
	installed string // the new container, once it has its files
	tried     bool   // it has begun to restore a copy
}

// MigrationProgress returns how many bytes of files this node has received for the migration of a placement, and how many
// it expects.
func (n *Runners) MigrationProgress(placement string) (received, bytes int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.all[placement]; r != nil && r.move != nil {
		return r.move.received.Load(), r.move.expected.Load()
	}
	return 0, 0
}

// takesPart reports whether the placement, which may be nil, is moving from or to this host.
func (n *Runners) takesPart(p *ledger.Placement) bool {
	return p.IsMigrating() && (p.Source() == n.Cfg.ID || p.Target() == n.Cfg.ID)
}

// followMove gives a runner the migration that its placement has, once the tasks of an earlier one have ended. The caller must
// have the turn, and hold mu.
func (n *Runners) followMove(r *runner, p *ledger.Placement) {
	takesPart := n.takesPart(p)
	if r.move != nil && (!takesPart || p.Migration.ID != r.move.id) {
		r.move.cancel()
		if r.memory.Tasks.has(Moving | Stopping) {
			return
		}
		r.move = nil
		n.Kick() // removes the stage
	}
	if r.move == nil && takesPart {
		m := &migration{id: p.Migration.ID}
		m.ctx, m.cancel = context.WithCancel(n.Life)
		r.move = m
		n.Go(func() { n.watchOtherHost(m.ctx, p) })
	}
}

// watchMoves wakes the runners whose migration is over, or must freeze its container.
func (n *Runners) watchMoves(moving []*ledger.Placement) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key, r := range n.all {
		if r.move == nil {
			continue
		}
		at := slices.IndexFunc(moving, func(p *ledger.Placement) bool { return p.ID == key && p.Migration.ID == r.move.id })
		if at < 0 || n.isDrainDue(moving[at]) {
			n.wake(r)
		}
	}
}

// isDrainDue reports whether a container that a drain has let run must be frozen now. The drain's deadline may have changed.
func (n *Runners) isDrainDue(p *ledger.Placement) bool {
	if !p.Migration.Early || p.Migration.Stage != ledger.MigrationCopied || p.Source() != n.Cfg.ID {
		return false
	}
	drain := n.evacuationOf(p)
	return drain == nil || !time.Now().Before(drain.Due)
}

// watchOtherHost aborts a migration that waits for a host that cannot do its part. It returns when ctx ends.
func (n *Runners) watchOtherHost(ctx context.Context, first *ledger.Placement) {
	other := func() (node string, proposes bool) {
		n.Cfg.Log.View(func(l *ledger.Ledger) {
			switch p := l.Placement(first.ID); {
			case !n.takesPart(p), l.IsCommitted(p):
			case p.Target() != n.Cfg.ID:
				node, proposes = p.Target(), !hasStage(p, n.Cfg.ID)
			case p.Source() != n.Cfg.ID && !p.HasReached(ledger.MigrationSwitched):
				node, proposes = p.Source(), !hasStage(p, n.Cfg.ID)
			}
		})
		return node, proposes
	}
	for why := n.WatchOther(ctx, other); why != nil; why = n.WatchOther(ctx, other) {
		if err := n.abortMigration(first, why); err != nil {
			n.Log.Debug("move not aborted yet", "container", first.Name, "err", err)
		}
	}
}

// tryStage does some of this host's work on a stage. It aborts the migration if that fails for good, or for too long.
func (n *Runners) tryStage(p *ledger.Placement, m *migration, work func() error) error {
	before := m.received.Load()
	err := work()
	if err == nil || m.ctx.Err() != nil {
		m.tries.Succeed()
		return nil
	}
	n.Log.Warn("container not moved yet", "container", p.Name, "stage", p.Migration.Stage, "err", err)
	hasProgressed := !p.IsFrozen() && m.received.Load() > before
	if m.tries.Fail(hasProgressed) || host.IsFinal(err) {
		return errors.Join(err, n.abortMigration(p, err))
	}
	return err
}

// proceed takes a migration to the next stage, unless it has ended.
func (n *Runners) proceed(p *ledger.Placement, next ledger.Proceed) error {
	next.Placement, next.Migration, next.Node = p.ID, p.Migration.ID, n.Cfg.ID
	_, err := n.Record(ledger.Command{Proceed: &next})
	return err
}

func (n *Runners) abortMigration(p *ledger.Placement, why error) error {
	_, err := n.Record(ledger.Command{Abort: &ledger.Abort{Placement: p.ID, Migration: p.Migration.ID, Why: why.Error()}})
	return err
}

// stageOf returns the name of the stage from which a migrating placement's new container gets its files.
func stageOf(p *ledger.Placement) string {
	if p.IsRestoring() && p.Migration.Restore.Point == nil {
		return p.RestoredCopy().Stage
	}
	return StageName(p.Migration.ID)
}

// StageName returns the name of the stage with the files of a migration.
func StageName(migration uint64) string { return fmt.Sprint(MigrationStages, migration) }

// MigrationStages begins the names of those stages.
const MigrationStages = "move-"
