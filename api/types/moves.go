package types

import "time"

// MoveRequest asks for a container's move with its files: POST /ddocker/containers/NAME/move.
type MoveRequest struct {
	// Host is the name of the target. Without it, and without another size, it is the best other host.
	Host string `json:"host,omitempty"`
	// Start starts the container on the target even if it does not run now.
	Start bool `json:"start,omitempty"`
	// DryRun only answers with the plan.
	DryRun bool `json:"dryRun,omitempty"`
}

// MovePlan is the answer to a [MoveRequest].
type MovePlan struct {
	// ID identifies the move. It is 0 after a dry run.
	ID   uint64 `json:"id,omitempty"`
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`
	// Running says that the container is stopped for the last bytes, and started again.
	Running bool `json:"running,omitempty"`
	// Bytes and Files are its own, with those of Volumes. ImageBytes are what the target lacks of its image.
	Bytes      int64    `json:"bytes"`
	Files      int64    `json:"files"`
	ImageBytes int64    `json:"imageBytes,omitempty"`
	Volumes    []string `json:"volumes,omitempty"`
}

// MoveStage is how far a move has come.
type MoveStage string

// The stages.
const (
	MoveCopying   MoveStage = "copying"   // the container may run
	MoveSwitching MoveStage = "switching" // it is stopped for the last bytes, and made on the target
	MoveDone      MoveStage = "done"
	MoveFailed    MoveStage = "failed" // it is where it was
)

// Move is a container's present or latest move: GET /ddocker/containers/NAME/move. DELETE cancels it.
type Move struct {
	ID    uint64    `json:"id"`
	Stage MoveStage `json:"stage"`
	From  string    `json:"from"`
	To    string    `json:"to"`
	By    string    `json:"by,omitempty"`
	// Received is how many bytes of files the target has got so far.
	Received int64 `json:"received,omitempty"`
	// Ended is when it was done or has failed, and Why why it has failed.
	Ended time.Time `json:"ended,omitzero"`
	Why   string    `json:"why,omitempty"`
}
