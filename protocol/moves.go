package protocol

import "time"

// PathMove is the move of a container with its files. A POST of a [MoveRequest] answers with a [MovePlan], a GET with a
// [Move], and a DELETE cancels it. With the query "stage", a GET waits up to half a second for another stage than that.
const PathMove = "/ddocker/containers/{}/move"

// MoveRequest asks for a move. What it does not say of the size stays as it is.
type MoveRequest struct {
	// Host is the name of the target. Without it, and without another size, it is the best other host.
	Host string `json:"host,omitempty"`
	// Type is the name or number of an instance type. It sets cores, memory and GPUs, unless the next fields do.
	Type string `json:"type,omitempty"`
	// NanoCPUs and Memory are as in Docker's HostConfig; 0 takes the limit away.
	NanoCPUs *int64 `json:"nanoCpus,omitempty"`
	Memory   *int64 `json:"memory,omitempty"`
	// GPUs replace those that it has. One empty request gives them back.
	GPUs []GPURequest `json:"gpus,omitempty"`
	// Start starts the container on the target even if it does not run now.
	Start bool `json:"start,omitempty"`
	// Wait puts a container that does not run in the queue for its own host and all to which it can move. It keeps its size.
	// Without Start, the client starts it when it has its place.
	Wait bool `json:"wait,omitempty"`
	// DryRun only answers with the plan.
	DryRun bool `json:"dryRun,omitempty"`
}

// Resizes reports whether the request says something of the size.
func (r *MoveRequest) Resizes() bool {
	return r.Type != "" || r.NanoCPUs != nil || r.Memory != nil || len(r.GPUs) > 0
}

// GPURequest asks for GPUs like a device request of Docker's. Count is -1 for all GPUs of a host.
type GPURequest struct {
	Count   int               `json:"count,omitempty"`
	Devices []string          `json:"devices,omitempty"`
	Options map[string]string `json:"options,omitempty"` // "model", "mem", "mig" and "share"
}

// MovePlan is the answer to a [MoveRequest].
type MovePlan struct {
	// ID identifies the move. It is 0 if none has begun.
	ID   uint64 `json:"id,omitempty"`
	Name string `json:"name"`
	From string `json:"from"`
	// To is empty if the container waits for a host.
	To string `json:"to"`
	// Stays says that there is nothing to do: it has that host and that size.
	Stays bool `json:"stays,omitempty"`
	// Size is the new size in words, such as "4 cores, 1 GPU". It is empty if the size stays.
	Size string `json:"size,omitempty"`
	// Running says that the container is stopped for the last bytes, and started again.
	Running bool `json:"running,omitempty"`
	// Bytes and Files are its own, with those of Volumes. ImageBytes are what the target lacks of its image.
	Bytes      int64    `json:"bytes"`
	Files      int64    `json:"files"`
	ImageBytes int64    `json:"imageBytes,omitempty"`
	Volumes    []string `json:"volumes,omitempty"`
	// DataBytes is the size of the datasets that the target fetches first.
	DataBytes int64 `json:"dataBytes,omitempty"`
	// Behind are the stopped containers that stay where a volume was.
	Behind []string `json:"behind,omitempty"`
	// Warnings say what will be different on the target.
	Warnings []string `json:"warnings,omitempty"`
}

// TotalBytes returns all that the move copies.
func (p *MovePlan) TotalBytes() int64 { return p.Bytes + p.ImageBytes + p.DataBytes }

// MoveStage is how far a move has come.
type MoveStage string

// The stages.
const (
	MoveCopying   MoveStage = "copying"   // the container may run
	MoveSwitching MoveStage = "switching" // it is stopped for the last bytes, and made on the target
	MoveStarting  MoveStage = "starting"  // it is being started there, or after a failure where it was
	MoveDone      MoveStage = "done"
	MoveFailed    MoveStage = "failed" // it is where it was
)

// IsUnderWay reports whether another stage follows.
func (s MoveStage) IsUnderWay() bool {
	return s == MoveCopying || s == MoveSwitching || s == MoveStarting
}

// Move says where a container is, and describes its present or latest move. ID is 0 if it has never had one.
type Move struct {
	ID    uint64    `json:"id,omitempty"`
	Stage MoveStage `json:"stage,omitempty"`
	From  string    `json:"from,omitempty"`
	To    string    `json:"to,omitempty"`
	By    string    `json:"by,omitempty"`
	// Received is how many bytes of files the target has got so far, and Bytes how many it expects; 0 if that is not known yet.
	Received int64 `json:"received,omitempty"`
	Bytes    int64 `json:"bytes,omitempty"`
	// Dataset is set while the target fetches that version. Received and Bytes are then the dataset's.
	Dataset string `json:"dataset,omitempty"`
	// Silent are the hosts that it waits for, because they do not answer.
	Silent []string `json:"silent,omitempty"`
	// Early says that a drain copies the container ahead, and lets it run until its time.
	Early bool `json:"early,omitempty"`
	// With is the container whose move takes a volume along. The volume has no move of its own then.
	With string `json:"with,omitempty"`
	// Ended is when it was done or has failed, and Why why it has failed.
	Ended time.Time `json:"ended,omitzero"`
	Why   string    `json:"why,omitempty"`

	// Host has the container now, and Drained says that it is drained.
	Host    string `json:"host"`
	Drained bool   `json:"drained,omitempty"`
	// The others are missing while a move is under way. Waits says that the container waits in the queue, and Unstarted why its
	// start after the move has failed.
	Runs      bool       `json:"runs,omitempty"`
	Waits     bool       `json:"waits,omitempty"`
	Unstarted string     `json:"unstarted,omitempty"`
	GPUs      []NamedGPU `json:"gpus,omitempty"`
	// WouldQueue says that a plain start would queue the container for its own host, which is full.
	WouldQueue bool `json:"wouldQueue,omitempty"`
	// Fetches says that a volume or dataset is on its way to the container's host, or has just arrived. Its start takes longer then.
	Fetches bool `json:"fetches,omitempty"`
	// Succeeded says that Unstarted is only about an early exit with code 0.
	Succeeded bool `json:"succeeded,omitempty"`
	// Watched says that the move has started the container only a moment ago. If it fails soon, Unstarted will say so.
	Watched bool `json:"watched,omitempty"`
}

// NamedGPU is a device as people know it.
type NamedGPU struct {
	Index string `json:"index"`
	Model string `json:"model"`
	Share int64  `json:"share,omitempty"` // bytes, if the container has only a part
}
