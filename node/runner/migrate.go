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

// Each node does its part of a migration when the ledger shows its stage, so an agent that starts anew goes on where the
// last one ended. See migrate_source.go and migrate_target.go.

// MigrationPatience is how long a migration may fail, or its other host may be silent, until it is aborted.
const MigrationPatience = 30 * time.Second

// maxRenewals is how often a try that fails after it has received files begins the patience anew. A container that writes
// gives each try something to receive, also if all fail at the same file.
const maxRenewals = 20

// askLeaderEvery is how often the host that a migration waits for is asked whether it has a leader.
const askLeaderEvery = 5 * time.Second

// migration is what a runner knows of its placement's migration beyond the ledger.
type migration struct {
	id uint64
	// ctx ends with the migration, or with the agent.
	ctx      context.Context
	cancel   context.CancelFunc
	received atomic.Int64 // bytes of files
	expected atomic.Int64 // likewise, as the source has measured them

	heard      time.Time // when the other host was last believed to answer; belongs to watchMoves
	asked      time.Time // when it was last asked for its leader; likewise
	leaderless time.Time // since when it has none; belongs to checkLeader

	// The fields below belong to the work on the present stage.
	failing   time.Time // since when
	renewals  int       // see maxRenewals
	switched  bool      // this life of the agent has proposed the switch
	installed string    // the new container, once it has its files
	tried     bool      // it has begun to revive a copy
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
		r.move = &migration{id: p.Migration.ID, heard: time.Now(), asked: time.Now()}
		r.move.ctx, r.move.cancel = context.WithCancel(n.Life)
	}
}

// watchMoves watches the other hosts of this host's migrations, and wakes the runners whose migration is over.
func (n *Runners) watchMoves(moving []*ledger.Placement) {
	watched := map[*migration]*ledger.Placement{}
	n.mu.Lock()
	for key, r := range n.all {
		if r.move == nil {
			continue
		}
		at := slices.IndexFunc(moving, func(p *ledger.Placement) bool { return p.ID == key && p.Migration.ID == r.move.id })
		if at >= 0 {
			watched[r.move] = moving[at]
		}
		if at < 0 || n.isDrainDue(moving[at]) {
			n.wake(r)
		}
	}
	n.mu.Unlock()
	for m, p := range watched {
		n.watchOtherHost(p, m)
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

func (n *Runners) isCommitted(p *ledger.Placement) bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsCommitted(p) })
}

// watchOtherHost aborts a migration that waits for a host that does not answer, or has no leader.
func (n *Runners) watchOtherHost(p *ledger.Placement, m *migration) {
	other := p.Target()
	if other == n.Cfg.ID && !p.HasReached(ledger.MigrationSwitched) {
		other = p.Source()
	}
	if other == n.Cfg.ID || n.Cfg.Peers.Alive(other) || n.isCommitted(p) {
		m.heard = time.Now()
	} else if time.Since(m.heard) > MigrationPatience {
		n.InBackground("abort "+p.ID, func() error { return n.abortMigration(p, fmt.Errorf("host %s does not answer", n.HostName(other))) })
	}
	if other != n.Cfg.ID && n.Cfg.HasLeader != nil && time.Since(m.asked) >= askLeaderEvery {
		m.asked = time.Now()
		n.InBackground(fmt.Sprint("leader ", m.id), func() error { return n.checkLeader(p, m, other) })
	}
}

// checkLeader aborts a migration if the other host cannot propose its step, although this one could. That host cannot
// abort it either.
func (n *Runners) checkLeader(p *ledger.Placement, m *migration, other string) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(m.ctx, host.ProposeTimeout)
	defer cancel()
	switch {
	case hasStage(p, n.Cfg.ID), n.isCommitted(p), n.Cfg.HasLeader(ctx, other), m.ctx.Err() != nil, n.ReadLedger() != nil:
		m.leaderless = time.Time{}
	case m.leaderless.IsZero():
		m.leaderless = began
	case time.Since(m.leaderless) >= MigrationPatience:
		return n.abortMigration(p, fmt.Errorf("host %s does not reach the cluster's leader", n.HostName(other)))
	}
	return nil
}

// tryStage does some of this host's work on a stage. It aborts the migration if that fails for good, or for too long.
func (n *Runners) tryStage(p *ledger.Placement, m *migration, work func() error) error {
	before := m.received.Load()
	err := work()
	if err == nil || m.ctx.Err() != nil {
		m.failing = time.Time{}
		return nil
	}
	n.Log.Warn("container not moved yet", "container", p.Name, "stage", p.Migration.Stage, "err", err)
	hasProgressed := !p.IsFrozen() && m.received.Load() > before && m.renewals < maxRenewals
	if m.failing.IsZero() || hasProgressed {
		m.failing, m.renewals = time.Now(), m.renewals+1
	}
	if host.IsFinal(err) || time.Since(m.failing) >= MigrationPatience {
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
	if p.IsReviving() {
		return p.Copying().Copy.Stage
	}
	return StageName(p.Migration.ID)
}

// StageName returns the name of the stage with the files of a migration.
func StageName(migration uint64) string { return fmt.Sprint(MigrationStages, migration) }

// MigrationStages begins the names of those stages.
const MigrationStages = "move-"
