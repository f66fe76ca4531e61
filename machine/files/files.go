package files

import (
	"encoding/json"
	"errors"
)

// Parts says which files of a container are meant. Its writable layer and its log always are.
type Parts struct {
	// Volumes are the paths at which it mounts the volumes that are meant, too.
	Volumes []string `json:"volumes,omitempty"`
}

// Source is a container or a volume on a node, which may be this one. A volume is one part, and [Parts] does not apply to it.
type Source struct {
	Node, Container, Volume string
	// Transfer is the one for which the volume must be sealed. With 0 its files must be live.
	Transfer uint64
}

// Description is what a node says about one of its containers.
type Description struct {
	// Inspection is the engine's own, with the values of secrets.
	Inspection json.RawMessage `json:"inspection"`
	// Image is the cluster's ID of the image below its writable layer, which may have no name.
	Image string `json:"image"`
	// Volume is set in place of the others in the stage of a volume. It has no size and no users.
	Volume *VolumeFacts `json:"volume,omitempty"`
}

// Size is how much space files take. Holes take none, and hard links count once.
type Size struct {
	Layer   int64 `json:"layer"`   // bytes of the writable layer and the log
	Volumes int64 `json:"volumes"` // bytes
	Files   int64 `json:"files"`
	// These are the parts of the three sums that may go to other disks than the rest.
	Log        int64 `json:"log,omitempty"`        // of Layer
	Datasets   int64 `json:"datasets,omitempty"`   // of Volumes, in the plan of a move
	LayerFiles int64 `json:"layerFiles,omitempty"` // of Files
	// Mounts are paths in the container at which the host has mounted something inside these parts. No pass enters them.
	Mounts []string `json:"mounts,omitempty"`
	// Remap, if it is set, is that of the files' host. A host with another [engine.Storage.Remap] has no space for them.
	Remap *string `json:"remap,omitempty"`
	// IsLocal says that the files are copied within their host, which a full host allows too.
	IsLocal bool `json:"local,omitempty"`
}

// Bytes returns the size of all parts.
func (s Size) Bytes() int64 { return s.Layer + s.Volumes }

// Pull is one pass that makes a stage equal to the files of a container. It sends only what the stage lacks.
type Pull struct {
	// Stage names the copy on this host: letters, digits and dashes.
	Stage string
	From  Source
	Parts Parts
	// Final makes the pass fail unless the container was stopped from before its beginning until after its end.
	// Otherwise files may change and vanish while they are read.
	Final bool
	// Atomic keeps the stage's last complete pass as it is until this one is complete. The pass is repeated to find out
	// whether the files fit each other.
	Atomic bool
	// EvictsNothing limits the pass and its reservation to free space.
	EvictsNothing bool
	// Pause lets an atomic pass ask the source to pause the writers, if the files never stand still.
	Pause bool
	// Basis, unless it is empty, is another stage of this host with an earlier atomic pass. It stays as it is, and shares its
	// unchanged files with this one.
	Basis string
	// Seeds take the place of Basis for the parts that they name. Unless the pass is atomic, call [Store.Separate] before the
	// stage is installed. A seed that this host lacks is ignored.
	Seeds Pieces
	// Draft describes the stage until it has a label. Unlike a label, it does not protect the stage.
	Draft []byte
	// Report, unless it is nil, is called with the bytes of files that this pass has received so far.
	Report func(bytes int64)
}

// Pulled is the result of a [Pull].
type Pulled struct {
	// Bytes are those of files that were received, also before an error. Unshared are those that an atomic pass has not linked.
	Bytes, Unshared int64
	// Change is nil if an atomic pass has left a state that the source had at one moment.
	Change *Change
	// OwnChange is Change without the other passes of [Store.PullTogether].
	OwnChange *Change
	// Pause is zero unless one was asked for and needed.
	Pause Pause
	// Empty says that an atomic pass has found nothing but directories.
	Empty bool
}

// ErrNoSpace means that the disk of this host is too full for a stage.
var ErrNoSpace = errors.New("not enough disk space")

// ErrUnsupported means that a host's engine keeps the files of containers where or how the agent cannot use them.
var ErrUnsupported = errors.New("the files of its containers cannot be moved")

// ErrRunning means that a container has run during a final pass.
var ErrRunning = errors.New("the container ran while its files were copied")

// ErrIncomplete means that a stage does not exist, or has no complete pass.
var ErrIncomplete = errors.New("there is no complete copy of the files")

// ErrOccupied means that a stage is a restore point, or has unknown files, and so is neither overwritten nor dropped as scratch.
var ErrOccupied = errors.New("it has the files of another backup")

// ErrDamaged means that files of a stage were removed or changed.
var ErrDamaged = errors.New("the copy is damaged")

// ErrUncounted means that a stage is there, and that it is not known how many files it should have.
var ErrUncounted = errors.New("the files of the copy were not counted")

// ErrPlaceholder means that a host has only the placeholder of a volume, or has sealed its files.
var ErrPlaceholder = errors.New("the volume is moving, or is on another host")

// ErrHasFiles means that a volume has files that must not be replaced.
var ErrHasFiles = errors.New("it has other files")

// ErrInUse means that a container runs on a volume, or that a start or a cp is under way.
var ErrInUse = errors.New("a container uses it")

// ErrMounted means that a volume is a mount point, or has one.
var ErrMounted = errors.New("the host has mounted a file system inside it")
