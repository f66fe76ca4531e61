package gpu

import (
	"slices"
	"sync"
	"time"
)

// Unread is the value of a reading that a card does not offer.
const Unread = -1

// Card is one device that a container can get: a GPU, or a MIG device of one. A GPU that is divided
// into MIG devices is not a Card itself.
type Card struct {
	// UUID identifies the card permanently: "GPU-5c2f…", "MIG-…".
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
	// needs for the card, including those of the driver itself, as far as they are known.
	Numbers []string `json:"numbers,omitempty"`
	// Bus is the PCI address, "00000000:3B:00.0". NUMA is the number of its NUMA node, or Unread if
	// that is unknown.
	Bus  string `json:"bus,omitempty"`
	NUMA int    `json:"numa"`
	// Far has the distance to each card of the host, in the order of the cards, from Self to
	// System; empty if unknown.
	Far []int `json:"far,omitempty"`
	// Memory and Used are in bytes. If Memory is 0, both are unknown.
	Memory int64 `json:"memory"`
	Used   int64 `json:"used"`
	// Utilization is the share of the last sample during which a kernel ran, 0 to 100 per cent, or
	// Unread.
	Utilization int `json:"utilization"`
	// Bursts grows with each reading before which a kernel has run, also one that Utilization has missed. It begins
	// anew with each child process.
	Bursts int `json:"bursts,omitempty"`
	// Temperature is in degrees Celsius, Power in milliwatts; either may be Unread.
	Temperature int `json:"temperature"`
	Power       int `json:"power"`
	// Processes are those that use the card, sorted by PID.
	Processes []Process `json:"processes,omitempty"`
	// ByProcess says that the driver has told which of them have worked.
	ByProcess bool `json:"byProcess,omitempty"`
	// Exclusive says that its compute mode admits one process or none, and Unified that its memory is the machine's.
	Exclusive bool `json:"exclusive,omitempty"`
	Unified   bool `json:"unified,omitempty"`
	// TakesLimits says that the driver can limit the memory of containers. Limits then has the limit in bytes, or 0 for
	// none, by the ID of each container that has a process on the card and whose limit could be read.
	TakesLimits bool             `json:"takesLimits,omitempty"`
	Limits      map[string]int64 `json:"limits,omitempty"`
	// Closed is the reason why new containers cannot get the card although it can be read; empty if
	// they can.
	Closed string `json:"closed,omitempty"`
	// Fault is the kind of Closed.
	Fault Fault `json:"fault,omitempty"`
	// Record is the file that keeps the card closed after a fatal Xid, if the driver will not show the reset.
	// An administrator removes it after the reset.
	Record string `json:"-"`
	// Idle is the time since when no process has used the card and no kernel has run on it; zero while the card is
	// in use. A [Source] leaves it to package usage, which follows the readings.
	Idle time.Time `json:"idle,omitzero"`
}

// MemoryOf returns how many bytes of the card the processes of a container use together. A process whose memory the
// driver does not tell adds nothing, and makes known false.
func (c *Card) MemoryOf(container string) (sum int64, known bool) {
	known = true
	for _, p := range c.Processes {
		if p.Container == container && container != "" {
			sum, known = sum+max(p.Memory, 0), known && p.Memory != Unread
		}
	}
	return sum, known
}

// Process is a process that uses a card.
type Process struct {
	PID int `json:"pid"` // in the host's PID namespace
	// Container is the full ID of the container in which it runs; empty if it runs in none.
	Container string `json:"container,omitempty"`
	// User is the name, or else the number, of the host's user as which it runs.
	User    string `json:"user"`
	Command string `json:"command"` // the program's name without arguments
	// Memory is how many bytes of the card's memory it uses, or Unread.
	Memory int64 `json:"memory"`
	// Utilization is as in [Card], if that has ByProcess.
	Utilization int `json:"utilization,omitempty"`
	// Graphics is true if it only draws with the card, and does not compute.
	Graphics bool `json:"graphics,omitempty"`
	// Desktop is true if it counts as a program of a desktop, even if it also computes.
	Desktop bool `json:"desktop,omitempty"`
}

const (
	// desktopMemory is more than a desktop program uses on a card, in bytes.
	desktopMemory = 1 << 30
	// mps is the name of MPS's own programs, which the kernel truncates here.
	mps = "nvidia-cuda-mps"
)

// Bystander reports whether others can use the card in spite of this process. That is so for
// desktop programs, which draw with little memory and use every card of the host, and for MPS
// itself, whose clients are separate processes.
func (p *Process) Bystander() bool {
	return p.Desktop || p.Graphics && p.Memory < desktopMemory || p.Command == mps
}

// Distances between two cards in NVML's topology.
const (
	Self     = 0 // the same GPU, or MIG devices of the same GPU
	NVLink   = 1
	Switch   = 2 // connected by one PCIe switch (PIX)
	Switches = 3 // by several PCIe switches (PXB)
	Bridge   = 4 // by a PCIe host bridge (PHB)
	Node     = 5 // by several host bridges of one NUMA node (NODE)
	System   = 6 // on different NUMA nodes (SYS)
)

// State is what is known about the cards of this host.
type State struct {
	// Cards are sorted by index. They must not be changed.
	Cards []Card `json:"Cards"`
	// At is when they were read, on this host.
	At time.Time `json:"-"`
	// Driver and CUDA are versions, such as "550.54.15" and "12.4".
	Driver, CUDA string
	// Unchecked says that NVIDIA's container toolkit is set to ignore what images require of a driver.
	Unchecked bool `json:",omitempty"`
	// Known is false if the cards could not be read. Then there are no Cards, and Reason says why.
	// If Known is true, Reason names the cards that could not be read and are left out.
	Known  bool
	Reason string
	// Fault is the kind of Reason.
	Fault Fault `json:",omitempty"`
}

// Source provides the state of the cards: a [Reader], or a [Simulated].
type Source interface {
	// State returns the latest state. It does not block.
	State() State
}

// lastState is the latest state of the cards.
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

// Simulated is a [Source] in memory, for tests. With the zero value, the cards are unknown. It is
// safe for concurrent use.
type Simulated struct{ last lastState }

// State returns the state that was set last, as a reading that is renewed as often as a [Reader]'s.
func (s *Simulated) State() State {
	now := s.last.get()
	now.At = time.Now().Truncate(2 * time.Second)
	return now
}

// Set replaces the host's cards.
func (s *Simulated) Set(cards ...Card) { s.last.set(State{Cards: cards, Known: true}) }

// SetUtilization changes the utilization of one of the cards that were set. It may be Unread.
func (s *Simulated) SetUtilization(uuid string, percent int) {
	s.last.mu.Lock()
	defer s.last.mu.Unlock()
	cards := slices.Clone(s.last.state.Cards)
	for i := range cards {
		if c := &cards[i]; c.UUID == uuid {
			if c.Utilization > 0 {
				c.Bursts++
			}
			c.Utilization = percent
		}
	}
	s.last.state.Cards = cards
}

// SetDriver changes the versions of the driver and of CUDA, until the cards are set again.
func (s *Simulated) SetDriver(driver, cuda string) {
	now := s.State()
	now.Driver, now.CUDA = driver, cuda
	s.last.set(now)
}

// Lose makes the cards unknown, for this reason.
func (s *Simulated) Lose(reason string) { s.last.set(State{Reason: reason}) }

// LeaveAlone makes the cards unknown, as they are while the reader keeps away from a drained host's driver.
func (s *Simulated) LeaveAlone() { s.last.set(State{Reason: LeftAlone, Fault: FaultLeftAlone}) }
