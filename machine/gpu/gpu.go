package gpu

import (
	"slices"
	"sync"
	"time"
)

// Unread is the value of a reading that a GPU does not offer.
const Unread = -1

// GPU is one device that a container can get: a physical GPU, or a MIG device of one. A GPU that is divided
// into MIG devices is not listed itself.
type GPU struct {
	// UUID identifies the GPU permanently: "GPU-5c2f…", "MIG-…".
	UUID string `json:"uuid"`
	// Index is its number on this host until the next boot, as in nvidia-smi and in Docker's
	// "device=": "0", or "0:1" for a MIG device.
	Index string `json:"index"`
	// Model is the name from NVML: "NVIDIA TITAN Xp", or "TITAN Xp" with old drivers.
	Model string `json:"model"`
	// Brand is the name by which images mean the GPU's brand, such as "geforce", and Arch its compute
	// capability, such as "8.6"; empty if unknown.
	Brand string `json:"brand,omitempty"`
	Arch  string `json:"arch,omitempty"`
	// Profile is that of a MIG device, such as "3g.40gb"; empty for a whole GPU.
	Profile string `json:"profile,omitempty"`
	// Of is the UUID of a MIG device's GPU; empty for a whole GPU.
	Of string `json:"of,omitempty"`
	// Node is the GPU's device file, "/dev/nvidia0"; empty if unknown, and for a MIG device.
	Node string `json:"node,omitempty"`
	// Numbers are the device numbers, such as "195:0", of all character devices that a program
	// needs for the GPU, including those of the driver itself, as far as they are known.
	Numbers []string `json:"numbers,omitempty"`
	// Bus is the PCI address, "00000000:3B:00.0". NUMA is the number of its NUMA node, or Unread if
	// that is unknown.
	Bus  string `json:"bus,omitempty"`
	NUMA int    `json:"numa"`
	// Far has the distance to each GPU of the host, in the order of the GPUs, from Self to
	// System; empty if unknown.
	Far []int `json:"far,omitempty"`
	// Memory and Used are in bytes. If Memory is 0, both are unknown.
	Memory int64 `json:"memory"`
	Used   int64 `json:"used"`
	// Reserved is how many bytes of Memory the driver keeps for itself. They are not part of Used.
	Reserved int64 `json:"reserved,omitempty"`
	// KernelManaged says that the GPU's memory is a NUMA node of the machine, as on a GH200. Used then includes caches.
	KernelManaged bool `json:"kernelManaged,omitempty"`
	// Utilization is the share of the last sample during which a kernel ran, 0 to 100 per cent, or
	// Unread.
	Utilization int `json:"utilization"`
	// Bursts grows with each reading before which a kernel has run, also one that Utilization has missed. It begins
	// again with each child process.
	Bursts int `json:"bursts,omitempty"`
	// Temperature is in degrees Celsius, Power in milliwatts; either may be Unread.
	Temperature int `json:"temperature"`
	Power       int `json:"power"`
	// Processes are those that use the GPU, sorted by PID.
	Processes []Process `json:"processes,omitempty"`
	// HidesProcesses says that there may be others: the driver lists none, or names one that this machine's /proc lacks.
	HidesProcesses bool `json:"hidesProcesses,omitempty"`
	// ByProcess says that the driver has told which of them have worked.
	ByProcess bool `json:"byProcess,omitempty"`
	// Exclusive says that its compute mode admits one process or none, and Unified that its memory is the machine's.
	Exclusive bool `json:"exclusive,omitempty"`
	Unified   bool `json:"unified,omitempty"`
	// TakesLimits says that the driver can limit the memory of containers. Limits then has the limit in bytes, or 0 for
	// none, by the ID of each container that has a process on the GPU and whose limit could be read.
	TakesLimits bool             `json:"takesLimits,omitempty"`
	Limits      map[string]int64 `json:"limits,omitempty"`
	// Unavailable is the reason why new containers cannot get the GPU although it can be read; empty if
	// they can.
	Unavailable string `json:"closed,omitempty"`
	// Fault is the kind of Unavailable.
	Fault Fault `json:"fault,omitempty"`
	// Record is the file that keeps the GPU unavailable after a fatal Xid, if the driver will not show the reset.
	// An administrator removes it after the reset.
	Record string `json:"-"`
	// Idle is the time since when no process has used the GPU and no kernel has run on it; zero while the GPU is
	// in use. A [Source] leaves it to package usage, which follows the readings.
	Idle time.Time `json:"idle,omitzero"`
}

// MemoryOf returns how many bytes of the GPU the processes of a container use together. A process whose memory the
// driver does not tell adds nothing, and makes known false.
func (g *GPU) MemoryOf(container string) (sum int64, known bool) {
	known = true
	for _, p := range g.Processes {
		if p.Container == container && container != "" {
			sum, known = sum+max(p.Memory, 0), known && p.Memory != Unread
		}
	}
	return sum, known
}

// Process is a process that uses a GPU.
type Process struct {
	PID int `json:"pid"` // in the host's PID namespace
	// Container is the full ID of the container in which it runs; empty if it runs in none.
	Container string `json:"container,omitempty"`
	// User is the name, or else the number, of the host's user as which it runs.
	User    string `json:"user"`
	Command string `json:"command"` // the program's name without arguments
	// Memory is how many bytes of the GPU's memory it uses, or Unread.
	Memory int64 `json:"memory"`
	// Utilization is as in [GPU], if that has ByProcess.
	Utilization int `json:"utilization,omitempty"`
	// Graphics is true if it only draws with the GPU, and does not compute.
	Graphics bool `json:"graphics,omitempty"`
	// Desktop is true if it counts as a program of a desktop, even if it also computes.
	Desktop bool `json:"desktop,omitempty"`
}

const (
	// desktopMemory is more than a desktop program uses on a GPU, in bytes.
	desktopMemory = 1 << 30
	// mps is the name of MPS's own programs, which the kernel truncates here.
	mps = "nvidia-cuda-mps"
)

// Bystander reports whether others can use the GPU in spite of this process. That is so for
// desktop programs, which draw with little memory and use every GPU of the host, and for MPS
// itself, whose clients are separate processes.
func (p *Process) Bystander() bool {
	return p.Desktop || p.Graphics && p.Memory < desktopMemory || p.Command == mps
}

// Distances between two GPUs in NVML's topology.
const (
	Self     = 0 // the same GPU, or MIG devices of the same GPU
	NVLink   = 1
	Switch   = 2 // connected by one PCIe switch (PIX)
	Switches = 3 // by several PCIe switches (PXB)
	Bridge   = 4 // by a PCIe host bridge (PHB)
	Node     = 5 // by several host bridges of one NUMA node (NODE)
	System   = 6 // on different NUMA nodes (SYS)
)

// State is what is known about the GPUs of this host.
type State struct {
	// GPUs are sorted by index. They must not be changed.
	GPUs []GPU `json:"Cards"`
	// At is when they were read, on this host.
	At time.Time `json:"-"`
	// Driver and CUDA are versions, such as "550.54.15" and "12.4".
	Driver, CUDA string
	// Unchecked says that NVIDIA's container toolkit is set to ignore what images require of a driver.
	Unchecked bool `json:",omitempty"`
	// Known is false if the GPUs could not be read. Then there are no GPUs, and Reason says why.
	// If Known is true, Reason names the GPUs that could not be read and are left out.
	Known  bool
	Reason string
	// Fault is the kind of Reason.
	Fault Fault `json:",omitempty"`
}

// Source provides the state of the GPUs: a [Reader], or a [Simulated].
type Source interface {
	// State returns the latest state. It does not block.
	State() State
}

// lastState is the latest state of the GPUs.
type lastState struct {
	mu    sync.Mutex
	state State
}

func (w *lastState) get() State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

func (w *lastState) set(s State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = s
}

// Simulated is a [Source] in memory, for tests. With the zero value, the GPUs are unknown. It is
// safe for concurrent use.
type Simulated struct{ last lastState }

// State returns the state that was set last, as a reading that is renewed as often as a [Reader]'s.
func (s *Simulated) State() State {
	now := s.last.get()
	now.At = time.Now().Truncate(2 * time.Second)
	return now
}

// Set replaces the host's GPUs.
func (s *Simulated) Set(gpus ...GPU) { s.last.set(State{GPUs: gpus, Known: true}) }

// SetUtilization changes the utilization of one of the GPUs that were set. It may be Unread.
func (s *Simulated) SetUtilization(uuid string, percent int) {
	s.last.mu.Lock()
	defer s.last.mu.Unlock()
	gpus := slices.Clone(s.last.state.GPUs)
	for i := range gpus {
		if g := &gpus[i]; g.UUID == uuid {
			if g.Utilization > 0 {
				g.Bursts++
			}
			g.Utilization = percent
		}
	}
	s.last.state.GPUs = gpus
}

// SetDriver changes the versions of the driver and of CUDA, until the GPUs are set again.
func (s *Simulated) SetDriver(driver, cuda string) {
	now := s.State()
	now.Driver, now.CUDA = driver, cuda
	s.last.set(now)
}

// Lose makes the GPUs unknown, for this reason.
func (s *Simulated) Lose(reason string) { s.last.set(State{Reason: reason}) }

// LeaveAlone makes the GPUs unknown, as they are while the reader keeps away from a drained host's driver.
func (s *Simulated) LeaveAlone() { s.last.set(State{Reason: LeftAlone, Fault: FaultLeftAlone}) }
