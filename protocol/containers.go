package protocol

import "time"

// FailureMemory is the Failure of a container, and the Why of a [Member], that was killed at its memory limit.
const FailureMemory = "out of memory"

// AwayVolume is a volume that a container needs on its host before it can start.
type AwayVolume struct {
	Volume, Host string
	// Move is set while it moves, and Awaited says that the container starts when it has arrived.
	Move    *VolumeMove `json:",omitempty"`
	Awaited bool        `json:",omitempty"`
}

// String returns a clause such as "volume home is on gpu2".
func (v AwayVolume) String() string {
	if v.Move != nil {
		return v.Move.String()
	}
	return "volume " + v.Volume + " is on " + v.Host
}

// ContainerExtra is what the cluster adds to a container in a list, under "Ddocker".
type ContainerExtra struct {
	Node, Type, Owner string
	Account           string `json:",omitempty"` // see [LabelAccount]
	Ports             []string
	GPUs              []GrantedGPU `json:",omitempty"`
	// Size is Type in numbers.
	Size *Resources `json:",omitempty"`
	// Waits is the container's position in the queue, if it waits for capacity. Until is when it ends, as its
	// owner says. Why says why it could not start when its turn had come.
	Waits int        `json:",omitempty"`
	Until *time.Time `json:",omitempty"`
	Spare bool       `json:",omitempty"`
	Why   string     `json:",omitempty"`
	// MovesTo is the host to which it is moving with its files, which may be its own.
	MovesTo string `json:",omitempty"`
	// Away are its volumes that are not on its host. An inspection has them, too.
	Away []AwayVolume `json:",omitempty"`
	// Old says that it was given up or replaced, and stays only because of its files.
	Old bool `json:",omitempty"`
	// Failure says why its last run has failed, if the exit code does not.
	Failure     string `json:",omitempty"`
	Unreachable bool
	Lost        bool    `json:",omitempty"` // its host was removed from the cluster
	Backup      *Backup `json:",omitempty"`
	// Conditions, Failover, Standing and Prospect are only in the lists that ddocker's own command line asks for.
	Conditions []Condition `json:",omitempty"`
	Failover   *Failover   `json:",omitempty"`
	Standing   *Standing   `json:",omitempty"`
	Prospect   *Prospect   `json:",omitempty"`
}

// VariableCUDADevices lists which of a container's GPUs a CUDA program sees.
const VariableCUDADevices = "CUDA_VISIBLE_DEVICES"
