package protocol

import "time"

// States of a GPU, in [GPU] and [NowGPU].
const (
	GPUFree    = "free"
	GPUHeld    = "held"    // granted to a container, whether or not that uses it
	GPUBusy    = "busy"    // used by a process or container that it was not granted to
	GPUUnknown = "unknown" // cannot be determined, or the GPU is not offered to the cluster
	GPULost    = "lost"    // its host no longer shows it
	GPUDrained = "drained" // an administrator has taken it out of service, and no container holds it
)

// GPU is one device in the answer of /ddocker/gpus. Values that could not be read are null.
type GPU struct {
	Host, Index, UUID, Model string
	Profile                  string // of a MIG device
	Memory                   int64  // bytes
	Used                     *int64 // bytes
	Utilization              *int   // percent
	Temperature              *int   // degrees Celsius
	Power                    *int   // milliwatts
	Bus                      string
	NUMA                     *int
	Driver, CUDA             string
	State, Reason            string
	Container                *CardHolder // the container that was granted the GPU, or its first share
	Idle                     *time.Time  // since when no process has run on it
	Processes                []GPUProcess
	CardShares
}

// CardHolder is a container that was granted a GPU.
type CardHolder struct {
	ID    string // empty until the container is created
	Name  string
	Owner string // empty if the container was not created through the cluster
	// Account replaces the owner in quotas and usage, if it is set.
	Account string `json:",omitempty"`
}

// GPUProcess is one process on a GPU. Container is empty if the process runs outside any
// container.
type GPUProcess struct {
	PID                    int
	User, Command          string
	Memory                 *int64 // bytes of the GPU
	Container, Name, Owner string
}

// GrantedGPU is a container's GPU, as shown in a list of containers.
type GrantedGPU struct {
	UUID, Index string
	Utilization *int // percent; nil if unknown
}
