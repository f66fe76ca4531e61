package fleet

import (
	"context"
	"net/http"
	"time"

	"ddocker/api/local"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/gossip"
	"ddocker/gossip/silence"
	"ddocker/machine/engine/survey"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// Raft shows and controls the replicated log itself, for administrators.
type Raft interface {
	Status() consensus.Status
	Servers() []consensus.Server
	TransferLeadership(ctx context.Context, id string) error
	Snapshot(ctx context.Context) error
}

// Members is this node's membership in the cluster, and the secrets that all members share.
type Members interface {
	// Leave takes this node out of the cluster for good, at the request of the user by. It returns
	// when that is decided, and the agent stops soon after. With force, the node leaves although it
	// holds containers.
	Leave(ctx context.Context, by string, force bool) error
	// WarnOfLeave names what plain docker could not do with this node's containers, each with its remedy.
	WarnOfLeave(ctx context.Context) []string
	// RootCerts returns the certificates by which clients recognize this cluster's hosts, as PEM.
	RootCerts() []byte
	// NewToken makes a join token. text is what a person types, and hash is the hash of its secret.
	NewToken() (text, hash string, err error)
	// Rotate starts the replacement of a secret that all nodes share or trust. The leader completes
	// it.
	Rotate(ctx context.Context, kind ledger.Secret, by string) error
	// NodeKeys returns the state of these secrets on the live nodes that answer before ctx ends.
	NodeKeys(ctx context.Context) []protocol.NodeKeys
}

// Files asks any node about the files of containers: see [files.Store].
type Files interface {
	Measure(ctx context.Context, from files.Source, parts files.Parts) (files.Size, error)
	ExamineVolume(ctx context.Context, node, name string, limit int64) (files.VolumeFacts, error)
	CheckSpaceOn(ctx context.Context, node string, size files.Size) error
	Check(ctx context.Context, node string, x files.Excerpt) error
	StagedOn(ctx context.Context, node, stage string) (files.Description, error)
	local.Files
}

// Config has everything that the API works with. A field is required unless its comment says
// otherwise.
type Config struct {
	local.Config
	Version string // ddocker's own
	Raft    Raft
	Members Members
	Files   Files
	// Peer returns what carries requests to the Local of another node. The host in the URL does not
	// matter. An error means that the node was not reached, or that the connection broke off.
	Peer func(node string) http.RoundTripper
	// Alive reports whether gossip takes the node for alive.
	Alive func(node string) bool
	// Load returns what gossip knows of a node. Tests may leave it nil.
	Load func(node string) (gossip.Load, bool)
	// Wait returns nil unless the agent waits for the upgrade of the cluster. Tests may leave it nil.
	Wait func(context.Context) *Wait
	// Contents has this host's disks and what fills them.
	Contents *survey.Contents
	// Machines tells whether the machines of other nodes answer, with or without their agents. Tests may leave it nil.
	Machines silence.Machines
	// Caller returns the user who sent a request. If the user is refused, the error says why, in
	// words for people.
	Caller func(r *http.Request) (Caller, error)
	// PlanPreemption returns what the leader would propose next so that containers are preempted, and false if nothing. Seen has
	// the hosts' activities by node.
	PlanPreemption func(l *ledger.Ledger, now time.Time, seen map[string]map[string]protocol.Activity) (ledger.Command, bool)
	// Checks returns what is wrong in the cluster: at the last looks of its hosts, or now.
	Checks func(ctx context.Context, now bool) protocol.Checks
	// OwnChecks returns what this host found at its last look. It does not block. Tests may leave it
	// nil.
	OwnChecks func() protocol.Checks
	// TestGPUs tests this host's free GPUs with containers of the caller.
	TestGPUs func(context.Context, Caller) []protocol.GPUStep
	// HostReport returns this host's part of a bug report.
	HostReport func(context.Context) protocol.HostReport
	// NoticesFile remembers what has been told. Tests may leave it empty.
	NoticesFile string
	// ExecsDir remembers the exec sessions whose streams are open. Tests may leave it empty.
	ExecsDir string
}
