package host

import (
	"context"
	"log/slog"

	"ddocker/consensus/ledger"
	"ddocker/gossip"
	"ddocker/gossip/silence"
	"ddocker/internal/crash"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
	"ddocker/machine/gpu"
	"ddocker/machine/image"
	"ddocker/machine/image/store"
	"ddocker/network/isolation"
	"ddocker/network/mesh"
	"ddocker/network/mesh/names"
	"ddocker/network/relay"
	"ddocker/protocol"
	"ddocker/sched"
)

// Log is the replicated ledger: package consensus, or a single replica without raft.
type Log interface {
	// Propose returns the command's result and log index when a quorum has stored the command. If
	// the ledger refuses it, the error is a *ledger.Refusal.
	Propose(ctx context.Context, c ledger.Command) (ledger.Result, uint64, error)
	// Read returns when View shows everything that was acknowledged before the call.
	Read(ctx context.Context) error
	// Wait returns when View shows the entry with this log index.
	Wait(ctx context.Context, index uint64) error
	// View calls the function with the ledger, which is valid only during the call. The function
	// must not block.
	View(func(*ledger.Ledger))
}

// Peers tells what is known of the other nodes apart from the ledger. All of it is a hint.
type Peers interface {
	// Alive reports whether the node is believed to answer.
	Alive(node string) bool
	// Load returns the load that the node last reported.
	Load(node string) sched.Load
	// HasImage asks the node itself whether it has an image that the ledger may not know. It
	// returns within a second.
	HasImage(ctx context.Context, node, ref string) bool
	// Bring asks the node to fetch the image with this ID, and to give it the cluster's name. It
	// returns when the node has done so or ctx ends, and fails soon if the transfer makes no
	// progress. The node refuses with an *image.NoSpaceError if it has no room for that purpose.
	Bring(ctx context.Context, node, id, name string, purpose disk.Purpose) error
}

// Formers asks the former host of a container that has never run.
type Formers interface {
	// Answers reports whether the node and its engine are expected to answer.
	Answers(node string) bool
	// InspectUnused returns the engine's inspection of the container with this name, or an error if it has been used. A
	// *ledger.Refusal means that another try would fail as well.
	InspectUnused(ctx context.Context, name string, was ledger.Instance) ([]byte, error)
	// RemoveUnused removes the container with its empty volumes. If it was used meanwhile, it stays, and the error says how.
	RemoveUnused(ctx context.Context, was ledger.Instance) (used bool, err error)
}

// Machine reads the state of the machine itself.
type Machine interface {
	// GPUs returns what is known of the GPUs and of the processes that use them.
	GPUs() gpu.State
	// Topology returns how the cores of the machine are grouped.
	Topology() sched.Topology
	// Listening returns the ports on which any process of the host listens, and the IP addresses
	// that only this host has, sorted.
	Listening() (ports []sched.Socket, addresses []string, err error)
	// Mounts returns the machine's network file systems, sorted by path. It asks its automounter for
	// the wanted paths, which other hosts have.
	Mounts(wanted []string) ([]ledger.Mount, error)
	// Usage returns the CPU and memory in use, in percent.
	Usage() (cpu, memory int)
}

// Mesh carries the packets of networks that spread: see [mesh.Mesh].
type Mesh interface {
	Ability() mesh.Ability
	Apply(context.Context, mesh.Plan) error
	Probe(ctx context.Context, node string) error
}

// Names answers for the containers of such networks: see [names.Server].
type Names interface {
	Set(context.Context, names.Table) error
	Notice(ctx context.Context, container string)
}

// Guard keeps containers apart on the default network: see [isolation.Guard].
type Guard interface {
	Restore() error
	Protect(isolation.Bridge, isolation.Senders) error
	Remove() error
	Ports(bridge string, isKnown func(index int) bool) ([]isolation.Port, error)
	Assign(index int, group isolation.Group) error
	Watch(ctx context.Context, changed func())
}

// Spreading is what a host needs for networks that spread, and for the default network. Tests may leave it empty.
type Spreading struct {
	Guard Guard
	Mesh  Mesh
	Names Names
	// CheckNames says why Names cannot work on this machine, and Routes returns the machine's routes.
	CheckNames func() error
	Routes     func() ([]mesh.Route, error)
	// Ping is [mesh.Mesh.ProbeAgain].
	Ping func(ctx context.Context, node string) error
	// HasRDMA reports whether the machine has an active port of InfiniBand or RoCE.
	HasRDMA func() bool
	// NetworksFile keeps the devices and names that the host should have.
	NetworksFile string
	// SyncNetworks returns when another node has applied the log up to index to its networks. Fault is what has
	// failed there.
	SyncNetworks func(ctx context.Context, node string, index uint64) (fault string, err error)
}

// Config identifies a node, and connects it to the rest of the agent. All fields are needed, except
// Peak, Work, ListUnused, Started, Watching, Missed, Event, Leads, Formers, Admit and Crash.
type Config struct {
	ID, Name string
	// Address is host:port of the node's one port, as others reach it.
	Address string
	// Version is ddocker's own.
	Version string
	// Key is the hash of the node's public key.
	Key string
	Log Log
	// Changed returns a channel that is closed at the next change of what Log.View shows.
	Changed func() <-chan struct{}
	Engine  *engine.Engine
	Peers   Peers
	Machine Machine
	// Peak returns the peaks of a job's member that still has its place.
	Peak func(container string) ledger.Peak
	// Work returns how much that member has computed. ListUnused returns the members whose owners should hear of an unused GPU.
	Work       func(container string) (whole, recent *ledger.Work)
	ListUnused func() (containers []string)
	// IsStarved reports whether the kernel has killed a process of that member for memory. It may be nil.
	IsStarved func(container string) bool
	// IsShuttingDown reports whether the machine is being shut down. It may be nil.
	IsShuttingDown func(context.Context) bool
	// OutgoingPorts is the machine's port range for outgoing connections.
	OutgoingPorts engine.PortRange
	// Images brings images to this node's engine, Library reads what they consist of.
	Images  *image.Mover
	Library *store.Library
	// Files copies the files of containers that move.
	Files Files
	// Archive has the ended members that have left the engine. Tests may leave it nil, or with ArchivesAll keep none there.
	Archive     *archive.Archive
	ArchivesAll bool
	// Datasets has this host's copies. BringDataset makes any node fetch one, and returns when the ledger knows of it.
	Datasets     *dataset.Store
	BringDataset func(ctx context.Context, node, id string, purpose disk.Purpose) error
	// CheckDataset asks another node whether its copy is whole now.
	CheckDataset func(ctx context.Context, node, id string) error
	// CommitDir has the files of the commits that read a container without its engine.
	CommitDir string
	// DatasetsFile lists the spare copies when the agent has ended.
	DatasetsFile string
	// Relay answers on this host's ports for containers on other hosts. It is closed when Run ends.
	Relay *relay.Relay
	Spreading
	// Disks measures the engine's file systems.
	Disks *disk.Monitor
	// Room says how full copies may make them.
	Room *disk.Room
	// Started is called with each container that the engine starts, no matter who asked for it.
	Started func(ctx context.Context, container string)
	// Watching is called whenever the node begins to watch the engine's events: it has missed those before. It
	// must not block.
	Watching func()
	// Missed is called when the ledger has recorded networks or volumes of this node as lost. It must not block.
	Missed func()
	// Event is called with each event of the engine. It must not block.
	Event func(engine.Event)
	// About describes the engine for the ledger, or returns "". Tests may leave it nil.
	About func(context.Context) string
	// Leads reports whether this node leads the cluster.
	Leads func() bool
	// Formers reaches the hosts from which containers are dispatched here.
	Formers Formers
	// Admit checks the mounts of a container that comes from another host, as a create does, and returns its body with this
	// host's socket. A *ledger.Refusal means that another try would fail as well.
	Admit func(ctx context.Context, p *ledger.Placement, body []byte) ([]byte, error)
	// CheckStart returns an error unless a container may run for its present owner.
	CheckStart func(ctx context.Context, container string, cause ledger.Occasion) error
	// PrepareStart precedes a start that no client sends. The caller calls done when the engine has answered.
	PrepareStart func(ctx context.Context, container string) (done func(), err error)
	// TellHalt tells another holder that the round of a gang ends.
	TellHalt func(ctx context.Context, node string, halt ledger.Halt) error
	// Machines tells whether the machines of other nodes answer, with or without their agents. Tests may leave it nil.
	Machines silence.Machines
	// HasLeader reports whether another node can read the ledger. Tests may leave it nil.
	HasLeader func(ctx context.Context, node string) bool
	// Activities asks a node, also this one, about its running containers of the cluster, by their IDs. Preempted
	// writes to the audit log that a container is stopped by a preemption. Both are needed only for preemption.
	Activities func(ctx context.Context, node string) (map[string]protocol.Activity, error)
	Preempted  func(*ledger.Placement)
	// Expired writes to the audit log that a member is stopped at its time limit.
	Expired func(*ledger.Placement)
	// FailedOver writes to the audit log that this host takes a container over. Tests may leave it nil.
	FailedOver func(*ledger.Placement)
	// WhyUnstartable returns why the start of a queued container is bound to fail, or "". Only a leader that preempts needs it.
	WhyUnstartable func(context.Context, *ledger.Placement) string
	// StopsFile keeps the runners' notes on stops and starts.
	StopsFile string
	// ReportLoad passes on this node's load, about every two seconds.
	ReportLoad func(gossip.Load)
	Logger     *slog.Logger
	// Crash is called at the steps at which tests stop the node; nil in production.
	Crash crash.Point
}
