package consensus

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// Time limits. They are virtual in a synctest bubble.
const (
	holdLeaderless  = 5 * time.Second         // how long a call waits for a leader to appear
	attemptTimeout  = 3 * time.Second         // one attempt of a call at one node
	helloTimeout    = time.Second             // a request that any node answers from memory
	rpcTimeout      = 2 * time.Second         // raft's own reads and writes on a stream
	transferTimeout = 1500 * time.Millisecond // transferring leadership while stopping
	stopTimeout     = time.Second             // writing a last snapshot
	shutdownTimeout = 5 * time.Second         // waiting for raft's goroutines to end, also on a busy machine
	changeTimeout   = 5 * time.Second         // one change of raft's configuration
	stallTimeout    = 10 * time.Second        // after which a leader that commits nothing gives up
	leaderTimeout   = 1500 * time.Millisecond // of silence, after which raft gives up on a leader: see takeOver
	commitTimeout   = time.Second             // how often followers of an idle log learn the commit index: see nudge
)

// Size limits.
const (
	maxUnsaved     = 256     // commands that a reader applies before it saves its state again: see saveIfDue
	maxUnsnapped   = 4096    // entries after which a server writes a snapshot; raft keeps 10,240, so the one before will also do
	maxBody        = 4 << 20 // bytes of a forwarded request
	maxCommand     = 1 << 20 // bytes of an encoded command
	maxLeaderCalls = 64      // concurrent calls of this node to the leader
)

// Config connects a Consensus to the rest of the agent: the node's identity, its disk and its
// network. The functions may be called from any goroutine. Address, Resolve and Members must
// return at once, from memory.
type Config struct {
	// ID is this node's ID, fixed for the life of its stores.
	ID string
	// Stores hold the log, the votes and the snapshots: see OpenStores and NewStores. The caller
	// must not use them after Open.
	Stores *Stores
	// Address returns the host:port at which other nodes reach this one.
	Address func() string
	// Streams accepts the raft streams that other nodes open. Run closes it.
	Streams net.Listener
	// Dial opens a raft stream to the node id, whose last known address is addr.
	Dial func(ctx context.Context, id, addr string) (net.Conn, error)
	// Resolve returns the current address of node id. It must work without a quorum.
	Resolve func(id string) (addr string, ok bool)
	// Forward sends body to the Serve method of node id and returns its answer. A nil error means
	// that the node answered.
	Forward func(ctx context.Context, id string, body []byte) ([]byte, error)
	// Members returns the nodes that gossip knows, including dead ones.
	Members func() []Member
	// CheckHeirs returns an error while the voters that stay still need something from a drained voter. It may be nil.
	CheckHeirs func(ctx context.Context, from string, heirs []string) error
	// Logger receives messages about leadership and membership. Nil means slog.Default.
	Logger *slog.Logger
	// Crash is called at each step at which tests can crash the node. Nil in production.
	Crash crash.Point
	// Level is that of this program. Zero means [ledger.Version]; tests set it to play an earlier release.
	Level int
}

// Member is a node as gossip sees it.
type Member struct {
	ID    string
	Name  string // shown to users; ID if empty
	Alive bool
}

func (m Member) label() string {
	if m.Name == "" {
		return m.ID
	}
	return m.Name
}

func (cfg *Config) check() error {
	switch {
	case cfg.ID == "":
		return errors.New("open consensus: no node ID")
	case cfg.Stores == nil:
		return errors.New("open consensus: no stores")
	case cfg.Streams == nil || cfg.Dial == nil || cfg.Forward == nil:
		return errors.New("open consensus: no network")
	case cfg.Address == nil || cfg.Resolve == nil || cfg.Members == nil:
		return errors.New("open consensus: no address or membership functions")
	}
	cfg.Level = cmp.Or(cfg.Level, ledger.Version)
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return nil
}
