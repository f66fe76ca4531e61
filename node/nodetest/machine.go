package nodetest

import (
	"slices"
	"sync"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// Machine is an idle machine. The test decides what it has.
type Machine struct {
	mu        sync.Mutex // guards what follows
	gpus      gpu.Simulated
	topology  sched.Topology
	listening []sched.Socket
	addresses []string
	mounts    []ledger.Mount
}

// Plug gives the machine these GPUs.
func (m *Machine) Plug(gpus ...gpu.GPU) { m.gpus.Set(gpus...) }

// SetUtilization makes kernels run on a plugged GPU for this part of the time. It may be [gpu.Unread].
func (m *Machine) SetUtilization(uuid string, percent int) { m.gpus.SetUtilization(uuid, percent) }

// SetDriver gives the plugged GPUs a driver that supports this version of CUDA.
func (m *Machine) SetDriver(driver, cuda string) { m.gpus.SetDriver(driver, cuda) }

// Blind makes the GPUs unknown for this reason.
func (m *Machine) Blind(reason string) { m.gpus.Lose(reason) }

// LeaveAlone makes the GPUs unknown because the host is drained.
func (m *Machine) LeaveAlone() { m.gpus.LeaveAlone() }

// Group sets the topology of the cores.
func (m *Machine) Group(t sched.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.topology = t
}

// Listen makes processes listen on these TCP ports at all addresses, and on no others.
func (m *Machine) Listen(ports ...uint16) {
	var all []sched.Socket
	for _, p := range ports {
		all = append(all, sched.Socket{Number: p, Proto: "tcp"})
	}
	m.ListenAt(all...)
}

// ListenAt makes processes listen on these sockets, and on no others.
func (m *Machine) ListenAt(sockets ...sched.Socket) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listening = sockets
}

// Address sets the machine's addresses.
func (m *Machine) Address(ips ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addresses = ips
}

// GPUs returns the state that Plug or Blind has set.
func (m *Machine) GPUs() gpu.State { return m.gpus.State() }

// Topology returns the topology that Group has set.
func (m *Machine) Topology() sched.Topology {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.topology
}

// Listening returns the ports that processes listen on, and the addresses.
func (m *Machine) Listening() (ports []sched.Socket, addresses []string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.listening), slices.Clone(m.addresses), nil
}

// Mount changes the network file systems.
func (m *Machine) Mount(mounts ...ledger.Mount) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mounts = mounts
}

// Mounts returns the network file systems.
func (m *Machine) Mounts([]string) ([]ledger.Mount, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.mounts), nil
}

// Usage reports that nothing is in use.
func (m *Machine) Usage() (cpu, memory int) { return 0, 0 }
