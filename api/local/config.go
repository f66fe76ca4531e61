package local

import (
	"context"
	"io"
	"log/slog"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/accounts"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
	"ddocker/machine/files"
	"ddocker/machine/gpu"
	"ddocker/machine/image"
	"ddocker/machine/usage"
	"ddocker/protocol"
	"ddocker/trust/audit"
)

// Log is the replicated ledger, as far as the API needs it.
type Log interface {
	Changed() <-chan struct{}
	Propose(ctx context.Context, c ledger.Command) (ledger.Result, uint64, error)
	Read(ctx context.Context) error
	Wait(ctx context.Context, index uint64) error
	View(func(*ledger.Ledger))
}

// Node places containers in the cluster, and does on this machine what the cluster decided about
// containers, networks and volumes. Work on a container continues when ctx ends.
type Node interface {
	// HasLostMount reports whether the machine certainly has no network file system at a mount point now.
	HasLostMount(path string) bool
	Place(ctx context.Context, c ledger.Reserve) (*ledger.Placement, uint64, error)
	// ChooseForData returns the nodes that lack only the datasets of a new container, best first. It returns nil if the container
	// can start now where its datasets are, or fits nowhere.
	ChooseForData(ctx context.Context, c ledger.Reserve) []string
	Kick()
	Abandon(ctx context.Context, placement string) error
	Realize(ctx context.Context, placement string, index uint64, version string, body []byte, platform ...string) (status int, reply []byte, err error)
	Removed(ctx context.Context, container string) error
	// ReleaseAbsent is Removed for a container that the engine did not have. It may come back.
	ReleaseAbsent(ctx context.Context, container string) error
	// These call send in the turn of the container's runner, with the container's present ID: see package runner.
	StartContainer(ctx context.Context, container string, cause ledger.Occasion, admit func() error, send func(id string)) error
	StopContainer(ctx context.Context, container string, run *uint64, send func(id string) bool) (prevented bool, err error)
	StopForRestart(ctx context.Context, container string, send func(id string)) error
	SignalContainer(ctx context.Context, container string, run *uint64, hangup bool, send func(id string) bool) error
	RenameContainer(ctx context.Context, container string, send func(id string)) error
	RemoveContainer(ctx context.Context, container string, force bool, send func(id string)) error
	// StopMember stops a job's member so that it can save a checkpoint. It reports false for a container that is left to the engine.
	StopMember(container string, seconds *int, wait bool) (stopped bool, err error)
	// ReadyContainer prepares a start without making it, and GiveUpPlace takes that back.
	ReadyContainer(ctx context.Context, container string) (id string, err error)
	GiveUpPlace(ctx context.Context, container string)
	// ListVolumes returns those of a container that may move. LendVolumes lets the engine copy the container's other files, and
	// FetchVolumes returns when the files of the volumes are on this node.
	ListVolumes(ctx context.Context, container string) ([]string, error)
	LendVolumes(ctx context.Context, names []string, inspection []byte) (done func(), err error)
	FetchVolumes(ctx context.Context, container string, names []string) error
	// LendData is LendVolumes for datasets, which are named by their paths in the container. Done may be called repeatedly.
	LendData(ctx context.Context, links map[string]engine.DataLink) (empty []string, done func(), err error)
	// CheckUnstopped returns an error if a user has stopped a container since it was made ready.
	CheckUnstopped(container string) error
	// FreeUnstarted frees the place of a container that has never run, unless its start is under way.
	FreeUnstarted(ctx context.Context, placement string)
	// FreePlaces frees the places of all containers that have ended.
	FreePlaces(ctx context.Context)
	// MustStopFirst reports whether a container must stop before it is made ready for a restart.
	MustStopFirst(ctx context.Context, container string) (bool, error)
	// Update changes the limits of a container.
	Update(ctx context.Context, container, version string, body []byte) (status int, reply []byte, err error)
	// ExamineForMove returns what would be lost if a container were recreated on another host.
	ExamineForMove(ctx context.Context, container string) (what string, err error)
	// KeepHere makes a container that never ran stay on this node, because files are about to be
	// copied into it.
	KeepHere(ctx context.Context, container string) error
	// RemoveMoved removes a container that has moved to another host from this engine, with its
	// volumes. If somebody has used it, it stays, and RemoveMoved returns what was done with it.
	RemoveMoved(ctx context.Context, container string) (what string, err error)
	// CheckUnfrozen returns an error if a container must not be started or changed, because its files are travelling.
	CheckUnfrozen(container string) error
	// MigrationProgress returns how many bytes of files this node has received for a placement, and how many it expects.
	MigrationProgress(placement string) (received, bytes int64)
	// TransferProgress is the same for a volume that is moving here by itself. Full says that it waits for disk space.
	TransferProgress(volume string) (received, bytes int64, full bool)
	// EnsureNetwork makes this node's engine create a network of the cluster, unless it has it.
	EnsureNetwork(ctx context.Context, network string) error
	// JoinNetworks lets the other hosts of a placement's networks know it, when it is connected to one.
	JoinNetworks(ctx context.Context, placement string) error
	// KeepAnonymous and KeepOldVolume make the volumes of removed containers ordinary ones of their owners: see node.Node.
	KeepAnonymous(ctx context.Context, owners map[string]string) error
	KeepOldVolume(ctx context.Context, name, owner string) error
	// RemoveOldVolume removes a volume of a displaced container that is gone.
	RemoveOldVolume(ctx context.Context, name string) error
	// RemoveLeftover makes this node's engine remove what is left of a network or a volume that was
	// removed from the cluster.
	RemoveLeftover(ctx context.Context, kind ledger.Kind, name string) error
	// ReportNamesakes tells the ledger which unmanaged volumes of this node have the names of adopted volumes.
	ReportNamesakes(ctx context.Context) error
	// ReportVolumes tells the ledger the names of this node's unmanaged volumes.
	ReportVolumes(ctx context.Context) error
	// RenameUnmanagedVolume gives a new name to a volume that no container mounts.
	RenameUnmanagedVolume(ctx context.Context, name, to string) error
}

// Images carries out on this node what the cluster decided about images.
type Images interface {
	// Commit makes an image of a container of this node. It continues when ctx ends. The name,
	// owner, claim and index of i are those of the claim. Without a claim the image gets no name.
	// The rest is the request for the engine.
	Commit(ctx context.Context, i ledger.Image, version, query string, body []byte) (status int, reply []byte, err error)
	// CommitFiles makes an image without a name that has a container's files and none of its variables, and returns the cluster's
	// ID of it. Only the container's owner may use the image. The node removes it after [engine.FilesAge] unless it is in use.
	CommitFiles(container string) (id string, err error)
	// Bring makes sure that this node has the image with the ID, under the name if that is not
	// empty. Any goroutine may call report until Bring returns.
	Bring(ctx context.Context, id, name string, purpose disk.Purpose, report func(image.Progress)) error
	// Fetches returns the images that are arriving here, and those whose last copy has failed.
	Fetches() []protocol.Fetch
	// Extend makes an image without a name: see [image.Mover.Extend].
	Extend(ctx context.Context, e image.Extension) (id string, err error)
	// Flatten makes an image without a layer of changes, and SaveFlat writes such images: see [image.Mover.Flatten].
	Flatten(ctx context.Context, f image.Flat) error
	SaveFlat(ctx context.Context, w io.Writer, images []image.Flat) error
	// SaveDirectory makes an image whose top layer is a directory of a container of this node. The draft needs no Size, and its
	// Write reads the directory through the engine.
	SaveDirectory(ctx context.Context, container, dir string, draft image.Draft) error
	// OpenCode returns what reads the submitted directory in an image of this host's archive or engine.
	OpenCode(ctx context.Context, id string) files.OpenCode
	// CompareCode compares the files of a member on this host with the directory that was sent.
	CompareCode(ctx context.Context, p *ledger.Placement) (map[string]protocol.SentFile, error)
	// NameImage gives an image of this engine a name of the cluster. The image's ID may be the
	// engine's or the cluster's. Without a claim, the name is taken away from the owner's image
	// that had it.
	NameImage(ctx context.Context, claim string, i ledger.Image) error
	// HoldClaim keeps the node from settling the claim of a running pull until release is called.
	HoldClaim(claim string) (release func())
	// DoubtClaim lets the node fulfil the claim if its engine gets the name, and else give it up soon.
	DoubtClaim(claim string)
	// WithholdNames keeps the node from publishing new names of the repository until release is called.
	// Withholds reports whether the name is such a one.
	WithholdNames(repo string) (release func())
	Withholds(name string) bool
	// NoteBuild says that the engine builds an image until end is called.
	NoteBuild() (end func())
	// SettleImages waits until this node knows the log up to the index, and makes the engine's
	// names of images agree with the ledger's. It returns the images that it removed for that.
	SettleImages(ctx context.Context, index uint64) ([]engine.RemovedImage, error)
	// MoveName gives the cluster a name that this engine has given to an image on its own. If
	// another image of the same owner had the name, it loses it.
	MoveName(ctx context.Context, i ledger.Image) error
}

// Files reads volumes on any node: see [files.Store].
type Files interface {
	IsPlaceholder(ctx context.Context, name string) (bool, error)
	Read(ctx context.Context, node string, x files.Excerpt) (io.ReadCloser, error)
}

// ImageIDs translates between the engine's IDs of images and the cluster's.
type ImageIDs interface {
	image.IDTranslator
	// OwnIDs reports at once whether the two may differ.
	OwnIDs() bool
}

// Config has what this package needs to answer other nodes.
type Config struct {
	// Self is this node's ID, and Name the name that people use.
	Self, Name   string
	Log          Log
	Node         Node
	Images       Images
	Datasets     Datasets
	DatasetStore *dataset.Store
	Engine       *engine.Engine
	// ImageIDs may be nil if the engine identifies images as the cluster does.
	ImageIDs ImageIDs
	// SMI returns the output of nvidia-smi on this machine for these arguments.
	SMI func(ctx context.Context, args []string) (string, error)
	// GPUs returns this machine's GPUs, with only the work of the containers that hold them.
	GPUs func() gpu.State
	// Audit records who did what through this node.
	Audit *audit.Log
	// Usage knows which containers are idle, and counts who held this machine's GPUs.
	Usage *usage.Meter
	// Disks measures the engine's file systems.
	Disks *disk.Monitor
	// Archive has the ended members that have left the engine. It may be nil.
	Archive *archive.Archive
	// Accounts has this machine's users.
	Accounts *accounts.Book
	// SSHDir has the keys of this machine's sshd. It may be empty.
	SSHDir string
	// BootMounts returns where the machine is set up to have network file systems. It may be nil.
	BootMounts func() []string
	// AdmittedDir is a directory for notes on the running containers that were checked. It need not exist.
	AdmittedDir string
	// BuiltFile has what is [Built]. Tests may leave it empty.
	BuiltFile string
	// BuildKey is a secret that all nodes have. What separates the users' build caches derives from it.
	BuildKey []byte
	// Socket is where this node serves local clients. A container that mounts the engine's socket
	// gets this one instead.
	Socket string
	Logger *slog.Logger
	// Crash is told of each step, for tests. It is nil in production.
	Crash crash.Point
}
