package protocol

// Node is one node in the answer of /ddocker/nodes.
type Node struct {
	ID, Name, Address  string
	State              string // alive, drained, unready (see Reason) or down
	Role               string // leader, voter or nonvoter; reader if it has no copy of the log
	Version, Engine    string
	Driver, CUDA       string // versions of NVIDIA's driver and of the newest CUDA that it supports; empty: unknown
	Cores              int
	FreeMilliCPU       int64
	Memory, FreeMemory int64    // bytes
	Disk               HostDisk `json:",omitzero"`
	GPUs               []NodeGPU
	Containers         int
	Reason             string // why it takes no new containers, or does not offer its GPUs
	Store              string // how images are read from its engine
	Labels             map[string]string
	Order              *DrainOrder `json:",omitempty"` // to move its containers
	// DrainReason is what the administrator has said who drained the host. Reason includes it.
	DrainReason string       `json:",omitempty"`
	DrainedGPUs []DrainedGPU `json:",omitempty"`
	// ClusterLevel is the same for all nodes. Below [Level], upgraded hosts wait for the others.
	ClusterLevel int `json:",omitempty"`
}

// NodeGPU is one device of a node.
type NodeGPU struct {
	UUID, Index, Model string
	Profile            string // of a MIG device
	Memory             int64  // bytes
	Free               bool
	Closed             string // why no new container gets it, even if it is free
	// Sharing is "enforced" or "watched" if the GPU takes shares. Otherwise WhyUnshared is set.
	Sharing, WhyUnshared string `json:",omitempty"`
	// Shared is how many bytes its shares have, and FreeForShares how many are left for more.
	Shared, FreeForShares int64 `json:",omitempty"`
	Reserved              bool  `json:",omitempty"` // for a queued container, against smaller shares
}

// NodeDetail is the answer of /ddocker/nodes/NAME.
type NodeDetail struct {
	Node
	Placements []PlacedContainer // by name
	Unmanaged  []PlacedContainer `json:"Outsiders"` // containers that were made outside the cluster
}

// PlacedContainer is a container on a node. Type says what it holds.
type PlacedContainer struct {
	Name, ID, Owner, Type string
}

// QueryRemovedWith names a further host that the same command removes, so that a [Departure] does not count on its backups. It may
// be repeated.
const QueryRemovedWith = "with"

// Departure is what the cluster loses with a host. It is the answer of /ddocker/leave, and of the
// removal of a node.
type Departure struct {
	Node, Role string
	Containers []PlacedContainer // first the cluster's by name, then those made outside it
	Networks   []string          // those that no other host has
	Volumes    []string          // likewise, with their data
	Images     []string          // names of images that no other host has
	Datasets   []string          `json:",omitempty"` // likewise, as NAME@VERSION
	Backups    []string          `json:",omitempty"` // names of the containers, also lost ones, whose copy it has
	Copied     []string          `json:",omitempty"` // names of those of its containers that have a copy on another host
	// Archived counts the archived members of jobs, which are not among Containers.
	Archived int `json:",omitempty"`
	// CopiedVolumes is Copied for Volumes.
	CopiedVolumes []string `json:",omitempty"`
	Warnings      []string `json:",omitempty"`
	// HandsBack says that the host makes its containers work with plain docker when it leaves. It is always set.
	HandsBack bool `json:",omitempty"`
	// Moving is how many of the cluster's containers and volumes are on their way to another host.
	Moving int `json:",omitempty"`
}
