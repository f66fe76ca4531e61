package runner

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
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

// migrations has the migrations in which this node takes part, by placement.
type migrations struct {
	mu      sync.Mutex
	running map[string]*migration
}

// migration is what this life of the agent knows of one beyond the ledger.
type migration struct {
	id uint64
	// ctx ends with the migration, or with the agent. Done is closed when this node's work has ended, too.
	ctx        context.Context
	cancel     context.CancelFunc
	done       chan struct{}
	heard      time.Time    // when the other host was last believed to answer; belongs to WatchMigrations
	asked      time.Time    // when it was last asked for its leader; likewise
	leaderless time.Time    // since when it has none; belongs to checkLeader
	received   atomic.Int64 // bytes of files
	expected   atomic.Int64 // likewise, as the source has measured them
	switched   bool         // this life of the agent has proposed the switch; belongs to runMigration
	installed  string       // the new container, once it has its files; likewise
	tried      bool         // it has begun to revive a copy; likewise
}

func (all *migrations) find(placement string) *migration {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.running[placement]
}

// MigrationProgress returns how many bytes of files this node has received for the migration of a placement, and how many
// it expects.
func (n *Runners) MigrationProgress(placement string) (received, bytes int64) {
	if m := n.migrations.find(placement); m != nil {
		return m.received.Load(), m.expected.Load()
	}
	return 0, 0
}

// WatchMigrations starts and ends this node's work on migrations, in the background.
func (n *Runners) WatchMigrations() {
	mine := map[string]*ledger.Placement{}
	var remnants []ledger.Remnant
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		remnants = l.Remnants(n.Cfg.ID)
		for _, p := range l.Migrating() {
			if p.Source() == n.Cfg.ID || p.Target() == n.Cfg.ID {
				mine[p.ID] = p
			}
		}
	})
	for _, r := range remnants {
		n.InBackground(fmt.Sprint("sweep ", r.Migration), func() error { return n.keepSweeping(r) })
	}
	all := &n.migrations
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, m := range all.running {
		if p := mine[id]; p == nil || p.Migration.ID != m.id {
			m.cancel()
		} else {
			n.watchOtherHost(p, m)
		}
	}
	for id, p := range mine {
		if all.running[id] == nil {
			n.beginMigration(p)
		}
	}
}

// beginMigration starts this node's work on a migration. It is called with the lock of the migrations.
func (n *Runners) beginMigration(p *ledger.Placement) {
	all, m := &n.migrations, &migration{id: p.Migration.ID, done: make(chan struct{}), heard: time.Now(), asked: time.Now()}
	m.ctx, m.cancel = context.WithCancel(n.Life)
	if all.running == nil {
		all.running = map[string]*migration{}
	}
	all.running[p.ID] = m
	end := func() {
		m.cancel()
		close(m.done)
	}
	if !n.Go(func() {
		defer end()
		n.runMigration(p.ID, m)
		all.mu.Lock()
		delete(all.running, p.ID)
		all.mu.Unlock()
		n.Kick() // gives a container that stays its name back, and removes the stage
	}) {
		end()
	}
}

// watchOtherHost aborts a migration that waits for a host that does not answer, or has no leader.
func (n *Runners) watchOtherHost(p *ledger.Placement, m *migration) {
	other := p.Target()
	if other == n.Cfg.ID && !p.HasReached(ledger.MigrationSwitched) {
		other = p.Source()
	}
	if other == n.Cfg.ID || n.Cfg.Peers.Alive(other) || p.HasReached(ledger.MigrationArrived) {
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
	case n.findStep(p) != nil, p.HasReached(ledger.MigrationArrived), n.Cfg.HasLeader(ctx, other), m.ctx.Err() != nil, n.ReadLedger() != nil:
		m.leaderless = time.Time{}
	case m.leaderless.IsZero():
		m.leaderless = began
	case time.Since(m.leaderless) >= MigrationPatience:
		return n.abortMigration(p, fmt.Errorf("host %s does not reach the cluster's leader", n.HostName(other)))
	}
	return nil
}

// runMigration does this node's part of each stage until the migration has ended.
func (n *Runners) runMigration(placement string, m *migration) {
	var failing time.Time // since when
	renewals := 0
	for read := false; m.ctx.Err() == nil; {
		if !read { // a replica that is catching up shows stages that are over
			if read = n.ReadLedger() == nil; !read {
				clock.Sleep(m.ctx, host.RetryEvery)
				continue
			}
		}
		changed, p := n.Cfg.Changed(), n.Placement(placement)
		if !p.IsMigrating() || p.Migration.ID != m.id {
			return
		}
		step := n.findStep(p)
		if step == nil {
			select {
			case <-changed:
			case <-m.ctx.Done():
			}
			continue
		}
		before := m.received.Load()
		err := step(p, m)
		if err == nil || m.ctx.Err() != nil {
			failing = time.Time{}
			continue
		}
		n.Log.Warn("container not moved yet", "container", p.Name, "stage", p.Migration.Stage, "err", err)
		if failing.IsZero() || !p.IsFrozen() && m.received.Load() > before && renewals < maxRenewals {
			failing, renewals = time.Now(), renewals+1
		}
		if read = false; !host.IsFinal(err) && time.Since(failing) < MigrationPatience || n.abortMigration(p, err) != nil {
			clock.Sleep(m.ctx, host.RetryEvery)
		}
	}
}

// findStep returns what this node must do at the stage of a migration, or nil.
func (n *Runners) findStep(p *ledger.Placement) func(*ledger.Placement, *migration) error {
	switch stage := p.Migration.Stage; {
	case stage == ledger.MigrationCopied, stage == ledger.MigrationStopping:
		if p.Source() == n.Cfg.ID {
			return n.freeze
		}
	case p.Target() != n.Cfg.ID:
	case stage == ledger.MigrationCopying:
		return n.copyMost
	case stage == ledger.MigrationStopped:
		return n.copyRest
	case stage == ledger.MigrationSwitched && p.IsReviving():
		return n.revive
	case stage == ledger.MigrationSwitched:
		return n.makeArrival
	case stage == ledger.MigrationArrived:
		return n.finishMigration
	}
	return nil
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

// awaitMigration returns when this node's work on a migration of the placement has ended, which the ledger shows as over.
func (n *Runners) awaitMigration(p *ledger.Placement) error {
	m := n.migrations.find(p.ID)
	if m == nil || p.IsMigrating() {
		return nil
	}
	select {
	case <-m.done:
		return nil
	case <-n.Life.Done():
		return n.Life.Err()
	}
}

// stageOf returns the name of the stage from which a migrating placement's new container gets its files.
func stageOf(p *ledger.Placement) string {
	if p.IsReviving() {
		return p.Backup.Copy.Stage
	}
	return StageName(p.Migration.ID)
}

// StageName returns the name of the stage with the files of a migration.
func StageName(migration uint64) string { return fmt.Sprint(MigrationStages, migration) }

// MigrationStages begins the names of those stages.
const MigrationStages = "move-"
