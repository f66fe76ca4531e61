package protocol

import "fmt"

// PathVolumeMove is the move of a volume. It works like [PathMove], with a [VolumeMoveRequest] in the POST. A GET never waits.
const PathVolumeMove = "/ddocker/volumes/{}/move"

// PathVolumeArchive reads the present files of a volume, as Docker's route /containers/{}/archive reads those of a container.
const PathVolumeArchive = "/ddocker/volumes/{}/archive"

// VolumeMoveRequest asks for the move of a volume. Its fields are as in [MoveRequest].
type VolumeMoveRequest struct {
	Host   string `json:"host,omitempty"`
	DryRun bool   `json:"dryRun,omitempty"`
}

// VolumeMove is how far a volume has come on its way to another host.
type VolumeMove struct {
	Volume, From, To string
	// Received is how many bytes the target has, and Bytes how many it expects; 0 if that is not known.
	Received, Bytes int64 `json:",omitempty"`
	// Silent is a host that the move waits for, because it does not answer.
	Silent string `json:",omitempty"`
	// Full says that the restore of a backup waits for disk space on the target.
	Full bool `json:",omitempty"`
}

// String returns a clause such as "volume home is moving to gpu2 (45%)".
func (m VolumeMove) String() string { return "volume " + m.Volume + " is " + m.Status() }

// Status returns a phrase such as "moving to gpu2 (45%)".
func (m VolumeMove) Status() string {
	switch {
	case m.Silent != "":
		return fmt.Sprintf("moving to %s (%s does not answer)", m.To, m.Silent)
	case m.Full:
		return "waiting for disk space on " + m.To
	case m.Bytes > 0:
		return fmt.Sprintf("moving to %s (%d%%)", m.To, min(100, 100*m.Received/m.Bytes))
	}
	return "moving to " + m.To
}
