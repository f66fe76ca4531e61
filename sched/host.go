package sched

import (
	"cmp"
	"maps"
	"math"
)

// Core is one whole core, in the unit of MilliCPU.
const Core = 1000

// Host is one machine: its resources, and how much of them is held.
type Host struct {
	ID, Name string
	// Unschedulable says why the host takes no new containers, such as "drained"; empty: it does.
	Unschedulable string `json:"Closed"`
	// Cores are all cores that containers on this host may use.
	Cores CPUSet `json:",omitzero"`
	// Memory is in bytes.
	Memory int64
	GPUs   []GPU `json:"Cards"`
	// Topology says which cores are near each other; zero: unknown.
	Topology Topology `json:",omitzero"`
	// Buffer is the part that stays free for the machine itself.
	Buffer Buffer
	Held   Held
	// IgnoresSizes means that small GPUs are not preferred: see [Host.GPUSize].
	IgnoresSizes bool `json:"-"`
	// HidesHolders marks a copy without its containers, whose open GPUs a refusal must not call free.
	HidesHolders bool `json:"-"`
}

// GPU is a device that a container can get: a physical GPU, or a MIG device of one.
type GPU struct {
	UUID string
	// Index is the GPU's number on the host: "0", or "0:1" for a MIG device.
	Index string `json:",omitempty"`
	// Model is the driver's name for the GPU, such as "NVIDIA TITAN Xp".
	Model string
	// Profile is the profile of a MIG device, such as "3g.40gb"; empty: a whole GPU.
	Profile string `json:",omitempty"`
	// Of is the UUID of the GPU that a MIG device is cut from. Different containers never hold the
	// GPU and its MIG device at the same time.
	Of string `json:",omitempty"`
	// Memory is in bytes.
	Memory int64 `json:",omitempty"`
	// Nominal is the size under which the GPU is sold, in bytes, if that is more than Memory.
	Nominal int64 `json:",omitempty"`
	// Overhead is how many bytes of Memory no share can get, if that is more than [MinOverhead]: the driver's reserve,
	// a desktop's memory and small leaks, as the host measures them.
	Overhead int64 `json:",omitempty"`
	// Near are the cores in the GPU's NUMA node; empty: unknown.
	Near CPUSet `json:",omitzero"`
	// Far has the distances to all GPUs of the host, in their order, from 0 (the same GPU) to 6
	// (across NUMA nodes); empty: unknown.
	Far []int `json:",omitempty"`
	// Traits decide which images the GPU can run; zero: unknown.
	Traits Traits `json:",omitzero"`
	// Sharing says whether the GPU takes shares.
	Sharing Sharing `json:",omitempty"`
	// Reserved is the smallest share that the GPU takes while it is reserved for a queued container, in bytes.
	Reserved int64 `json:"-"`
	// Unavailable says why the GPU takes no new containers. It is a temporary state, so it is not part of
	// the JSON.
	Unavailable Unavailability `json:"-"`
}

// Topology groups the cores of a machine.
type Topology struct {
	// Nodes has the cores of each NUMA node, by the node's number. The element is empty for a node
	// with only memory, and for a number that does not exist.
	Nodes []CPUSet `json:",omitempty"`
	// Physical has the threads of each physical core, ordered by the lowest thread.
	Physical []CPUSet `json:",omitempty"`
}

// Buffer is the part of a host that is never granted.
type Buffer struct {
	Cores int
	// Memory is in bytes.
	Memory int64
}

// Binding is a granted port on the host, and the port in the container behind it.
type Binding struct {
	// IP is the address on the host; empty: all addresses.
	IP        string `json:",omitempty"`
	Host      uint16
	Container uint16
	Proto     string
}

// Port returns the port on the host, without the address.
func (b Binding) Port() Port { return Port{b.Host, b.Proto} }

// Socket returns the port on the host, with the address.
func (b Binding) Socket() Socket { return Socket{b.Host, b.Proto, b.IP} }

// Grant is what one container holds on a host.
type Grant struct {
	// Cores are pinned: no other container gets them.
	Cores CPUSet `json:",omitzero"`
	// MilliCPU is a quota on the cores that are not pinned, in thousandths of a core. If it is 0
	// and there are no Cores, the container shares these cores without a limit.
	MilliCPU int64 `json:",omitempty"`
	// Memory is a limit in bytes; 0: no limit.
	Memory int64 `json:",omitempty"`
	// GPUs are UUIDs.
	GPUs []string `json:",omitempty"`
	// Share is set if the container has only a part of its one GPU.
	Share Share `json:",omitzero"`
	// Of are the UUIDs of the GPUs that the MIG devices among GPUs are cut from. They stay known
	// here when the driver does not list the devices any more.
	Of    []string  `json:",omitempty"`
	Ports []Binding `json:",omitempty"`
}

// IsUnpinned reports whether the container runs on the cores that are not pinned.
func (g *Grant) IsUnpinned() bool { return g.Cores.Count() == 0 }

// Held is the sum of the grants on a host. The zero value holds nothing.
type Held struct {
	Cores    CPUSet
	MilliCPU int64
	// Sharers counts the containers that need a core that is not pinned.
	Sharers int
	// Containers counts all containers.
	Containers int
	Memory     int64
	// Whole means that a port is always held at all addresses of the host.
	Whole   bool
	gpus    map[string]int64 // the bytes that are held of each GPU, or wholeGPU
	sockets sockets
}

// Add adds a grant.
func (h *Held) Add(g *Grant) {
	h.Cores = h.Cores.Union(g.Cores)
	h.MilliCPU = sum(h.MilliCPU, g.MilliCPU)
	h.Memory = sum(h.Memory, g.Memory)
	h.Containers++
	if g.IsUnpinned() {
		h.Sharers++
	}
	for _, uuid := range g.GPUs {
		if h.gpus == nil {
			h.gpus = map[string]int64{}
		}
		h.gpus[uuid] = sum(h.gpus[uuid], cmp.Or(g.Share.Bytes, wholeGPU))
	}
	for _, b := range g.Ports {
		h.AddSocket(b.Socket())
	}
}

// sum adds two amounts without overflow, in any order. A container that was created outside the
// cluster may have a nearly infinite limit. Negative amounts count as 0.
func sum(a, b int64) int64 { return a + min(max(0, b), math.MaxInt64-a) }

// AddOutside adds what a container holds that was created outside the cluster. Such a container is
// not kept off pinned cores, so no core must be left for it to share.
func (h *Held) AddOutside(g *Grant) {
	h.Add(g)
	if g.IsUnpinned() {
		h.Sharers--
	}
}

// Clone returns a copy that can be changed independently.
func (h *Held) Clone() Held {
	c := *h
	c.gpus, c.sockets = maps.Clone(h.gpus), maps.Clone(h.sockets)
	return c
}

// HasGPU reports whether the GPU is held, whole or by shares.
func (h *Held) HasGPU(uuid string) bool { return h.gpus[uuid] > 0 }

// Shared returns the cores that are not pinned. Containers without cores of their own run there.
func (h *Host) Shared() CPUSet { return h.Cores.Minus(h.Held.Cores) }

// FreeMilliCPU returns how much CPU can still be granted, in thousandths of a core.
func (h *Host) FreeMilliCPU() int64 {
	unpinned := h.Cores.countMinus(h.Held.Cores) - h.Buffer.Cores
	return max(0, int64(max(0, unpinned))*Core-h.Held.MilliCPU)
}

// FreeMemory returns how much memory can still be granted, in bytes.
func (h *Host) FreeMemory() int64 {
	return max(0, max(0, h.Memory-h.Buffer.Memory)-h.Held.Memory)
}
