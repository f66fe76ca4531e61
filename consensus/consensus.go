package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"ddocker/consensus/ledger"
)

// Consensus is this node's replica of the ledger and its connection to the leader. Its methods may
// be called from any goroutine, even before Run.
type Consensus struct {
	cfg          Config
	log          *slog.Logger
	raftLog      hclog.Logger
	stores       *Stores
	patientStore *patientStore
	fsm          *fsm
	streams      *streams

	raft        atomic.Pointer[raft.Raft] // nil until Run
	stopped     chan struct{}             // closed when Run ends
	elected     signal                    // fires when the leader or this node's raft state changes
	ready       atomic.Uint64             // the last term in which this node led and had applied all earlier entries
	commits     progress
	round       round
	hellos      atomic.Int64  // under way: see maxHellos
	leaderCalls chan struct{} // limits concurrent calls to the leader
	leaderReads chan struct{} // the same for reads, which must not wait behind proposals
	// memberLock is a lock. On the leader, the goroutine that removes a node or changes raft's
	// configuration holds it.
	memberLock chan struct{}
	nudge      *nudge // set before raft
	remote     remoteView
	snapshots  snapshotCache
	saved      savedState
	waiting    atomic.Int64 // callers of Wait that lack a command
	electing   atomic.Bool  // takeOver has just started an election
	fetching   atomic.Bool  // see fetchFromLeader
	needed     signal       // fires when there is one more

	lastRollCall atomic.Pointer[rollCall]
}

// Open returns a Consensus on the stores of cfg, with the ledger as it was last saved there. It
// starts no goroutine; Run does. The stores belong to the Consensus until Run returns.
func Open(cfg Config) (*Consensus, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	streams := newStreams(cfg)
	c := &Consensus{
		cfg: cfg, log: cfg.Logger, raftLog: newRaftLogger(cfg.Logger),
		fsm:          newFSM(cfg.Stores, cfg.Crash),
		streams:      streams,
		stores:       cfg.Stores,
		patientStore: newPatientStore(cfg.Stores, cfg.Logger, streams.isolate),
		stopped:      make(chan struct{}),
		leaderReads:  make(chan struct{}, maxLeaderCalls),
		leaderCalls:  make(chan struct{}, maxLeaderCalls), memberLock: make(chan struct{}, 1),
	}
	c.loadState()
	c.fsm.learnConf(c.stores.lastConf())
	return c, nil
}

// Fresh reports whether the stores have never belonged to a cluster.
func (c *Consensus) Fresh() bool {
	if c.Applied() > 0 {
		return false
	}
	used, err := raft.HasExistingState(c.stores.log, c.stores.stable, c.stores.snapshots)
	return err == nil && !used
}

// Found makes this node the only voter of a new cluster. It must be called before Run, and fails
// unless the stores are fresh.
func (c *Consensus) Found(context.Context) error {
	servers := []raft.Server{{
		Suffrage: raft.Voter,
		ID:       raft.ServerID(c.cfg.ID),
		Address:  peerAddress(c.cfg.ID, c.cfg.Address()),
	}}
	err := raft.BootstrapCluster(c.raftConfig(), c.stores.log, c.stores.stable, c.stores.snapshots, nil, raft.Configuration{Servers: servers})
	if errors.Is(err, raft.ErrCantBootstrap) {
		return errors.New("found cluster: this node already belongs to one")
	}
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	return nil
}

func (c *Consensus) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(c.cfg.ID)
	conf.Logger = c.raftLog
	conf.NoLegacyTelemetry = true
	conf.ShutdownOnRemove = false // the agent decides when to stop
	conf.CommitTimeout = commitTimeout
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = leaderTimeout, leaderTimeout, leaderTimeout
	conf.SnapshotInterval, conf.SnapshotThreshold = saveEvery/2, maxUnsnapped
	return conf
}

// View calls look with this replica's ledger, which may lag behind the leader's. The ledger is
// locked for reading meanwhile: look must not block, must not call methods of c that use the
// ledger, and must not keep pointers except those that package ledger allows.
func (c *Consensus) View(look func(*ledger.Ledger)) { c.fsm.view(look) }

// Applied returns the log index of the last command in this replica's ledger.
func (c *Consensus) Applied() uint64 { return c.fsm.applied() }

// Changed returns a channel that is closed at the next change of this replica's ledger. Get the
// channel before reading the ledger, or a change in between is missed.
func (c *Consensus) Changed() <-chan struct{} { return c.fsm.changed.next() }

// Wait returns nil once this replica has applied the command at index, an index that Propose
// returned. It returns an error when ctx ends or Run has ended.
func (c *Consensus) Wait(ctx context.Context, index uint64) error {
	var late <-chan time.Time
	for {
		changed := c.Changed()
		if c.Applied() >= index {
			return nil
		}
		if late == nil {
			t := time.NewTimer(lateAfter)
			defer t.Stop()
			late = t.C
			c.waiting.Add(1)
			defer c.waiting.Add(-1)
			c.needed.fire()
		}
		select {
		case <-changed:
		case <-late:
			go c.fetchFromLeader(ctx)
		case <-c.stopped:
			return ErrStopped
		case <-ctx.Done():
			return fmt.Errorf("wait for log index %d: %w", index, ctx.Err())
		}
	}
}
