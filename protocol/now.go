package protocol

import "time"

// Now is the picture of the cluster, as far as the caller may see it. A client that asks [PathNow] again and again,
// about once a second, passes the last answer's Stamp as "since" and gets only what has changed. In a large cluster
// hosts are asked in turns; "watch" names one that is asked next. With "jobs=1" the answer has Jobs, and the
// members of a job share one row of Queue.
type Now struct {
	Time  time.Time // when it was made
	Stamp string
	User  string // the caller
	Admin bool
	// Partial says that Hosts has only those that changed after "since", and that Queue is null unless it
	// changed. No host has come or gone then.
	Partial bool
	Queue   []Waiting `json:"Line"`       // the next one first
	Hosts   []NowHost `json:",omitempty"` // by name
	// Lost has the containers in the state lost, oldest first. A partial answer has it only if it changed.
	Lost []NowContainer `json:",omitzero"`
	// Jobs are without their members, oldest first. JobsPartial says that it has only those that came or changed
	// after "since". No job has gone then.
	Jobs        []Job `json:",omitempty"`
	JobsPartial bool  `json:",omitempty"`
	// OlderJobs counts the jobs that "recent=1" has left out: see [RecentJobs].
	OlderJobs int `json:",omitempty"`
}

// Waiting is a container in the queue. If the caller may not see it, its Name is "-" and its User "somebody".
type Waiting struct {
	Name, ID, User string
	Account        string `json:",omitempty"` // see [LabelAccount]
	Wants          string
	Since          time.Time
	// Size is Wants in numbers, for each member if there are Nodes.
	Size *Resources `json:",omitempty"`
	// FitsAt is when there should be capacity, if that is known.
	FitsAt *time.Time `json:"Room,omitempty"`
	Why    string
	// Blocked is set for a job that cannot start without a user's help, if the caller may see it.
	Blocked   *Blocked `json:",omitempty"`
	NeedsHelp bool     `json:",omitempty"` // it is blocked by what Why says, and starts when that is gone
	// Prospect is only set in a cluster with limits or spare containers.
	Prospect *Prospect `json:",omitempty"`
	// Nodes is the number of members if the row stands for a job whose members run together. Name is then the job's,
	// and ID that of rank 0.
	Nodes int `json:",omitempty"`
	// Only in a Now with jobs: the row stands for Count containers and describes the first, which is at Place
	// in the queue, from 1. Job is the job of which they are members, if the caller may see that.
	Job          string `json:",omitempty"`
	Place, Count int    `json:",omitempty"`
}

// NowHost is a host with its GPUs and containers.
type NowHost struct {
	Name, Address, Version string
	State                  string      // alive, drained, unready or down
	Reason                 string      // why it takes no new containers, or does not offer its GPUs
	NamelessReason         string      `json:"-"` // Reason without who has unavailable GPUs
	Note                   string      // why readings are missing, such as that it does not answer
	Drained                bool        // also while it is unready or down
	DrainReason            string      `json:",omitempty"` // as in [Node]
	Order                  *DrainOrder `json:",omitempty"`
	Role                   string      // leader, voter, nonvoter or reader
	Cores                  int
	FreeMilliCPU           int64
	Memory, FreeMemory     int64    // bytes
	Disk                   HostDisk `json:",omitzero"`
	GPUs                   []NowGPU `json:"Cards"`
	// Containers are sorted by name. Members of jobs are left out while they wait, and when they have ended.
	Containers []NowContainer
}

// NowGPU is a device or a MIG device. A free one can be had only if its host is alive.
type NowGPU struct {
	GPUReading
	State  string // free, held, busy, unknown or lost
	Reason string `json:",omitempty"`
	// NamelessReason is Reason without who has the GPU.
	NamelessReason string `json:"-"`
	// Container is the name of its holder. It is empty, like Owner and Until, if the GPU is shared or the caller may not see that.
	Container string    `json:",omitempty"`
	Owner     string    `json:",omitempty"`
	Until     time.Time `json:",omitzero"` // when the holder ends, as its owner says
	// Reserved says that the GPU is reserved for a queued container, so new shares may not get its free memory.
	Reserved bool `json:",omitempty"`
	CardShares
}

// GPUReading is what a host says about a GPU. What could not be read is left out.
type GPUReading struct {
	UUID, Index, Model string
	Profile            string    `json:",omitempty"` // of a MIG device
	Memory             int64     // bytes
	Used               *int64    `json:",omitempty"` // bytes
	Utilization        *int      `json:",omitempty"` // percent
	Temperature        *int      `json:",omitempty"` // degrees Celsius
	Power              *int      `json:",omitempty"` // milliwatts
	Idle               time.Time `json:",omitzero"`  // since when no process has run on it
	// Hour has the mean utilization of each of the last 60 minutes, the present one last: percent, or
	// NoReading. In JSON it is base64.
	Hour []byte `json:",omitempty"`
}

// NoReading stands in GPUReading.Hour for a minute in which the GPU was not read.
const NoReading = 255

// NowContainer is a container of a host.
type NowContainer struct {
	ID, Name, Image string
	Owner           string // empty if it was made outside the cluster
	Account         string `json:",omitempty"` // see [LabelAccount]
	// State is Docker's, such as running or exited, or waiting (in the queue), or starting (its turn has come), or
	// unknown. Status is Docker's sentence, such as "Up 2 hours".
	State, Status string
	Type          string    // what it holds while it runs
	Ports         []string  `json:",omitempty"`
	Until         time.Time `json:",omitzero"`
	Why           string    `json:",omitempty"` // why it could not start when its turn had come
	Job           string    `json:",omitempty"` // of which it is a member
	Standing      *Standing `json:",omitempty"`
	// AutoRemove says that it has --rm. It is unset for a container that was made outside the cluster.
	AutoRemove bool `json:",omitempty"`
	// IsTied says that it is queued only for its own host, which has its files. A move may start it sooner.
	IsTied bool `json:",omitempty"`
	// Moving says that it is stopped for a move. Its State is then starting if it will run afterwards, or else exited.
	Moving     bool        `json:",omitempty"`
	Conditions []Condition `json:",omitempty"`
	Host       string      `json:",omitempty"` // its last host, only in [Now.Lost]
}
