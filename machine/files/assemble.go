package files

import "context"

// Piece is the files of a volume in a whole stage of some node. Path is where the stage's container mounts that volume. It is
// empty for the stage of a volume.
type Piece struct{ Node, Stage, Path string }

// Pieces has pieces by the paths at which a container mounts them. The path of a volume by itself is [WholeVolume].
type Pieces map[string]Piece

// WholeVolume is the path of a volume in its own stage.
const WholeVolume = volumeRoot

// Assembly is a new stage made of restore points, which stay as they are.
type Assembly struct {
	Stage string
	// Container is the stage on this host with the layer, the log and the description. It is empty for a volume by itself.
	Container string
	// Volumes are all that the new stage gets.
	Volumes Pieces
	// Report is as in [Pull].
	Report func(bytes int64)
}

// Assemble makes a stage, and returns when that is on the disk. It links this host's files, so call [Store.Separate] before the
// stage is installed. It leaves a stage alone that is complete or installed.
func (s *Store) Assemble(ctx context.Context, a Assembly) error { return ErrUnsupported }

// Separate gives a stage files of its own in place of those that it shares with restore points. If the disk has no room for
// that, the stage stays linked, which is no error.
func (s *Store) Separate(ctx context.Context, stage string) error { return ErrUnsupported }

// IsLinked reports whether a stage, which may be installed, shares files with restore points. These must be given up before
// anything writes to the files.
func (s *Store) IsLinked(stage string) (bool, error) { return false, ErrUnsupported }
