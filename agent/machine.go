package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// machine observes the machine that the agent runs on.
type machine struct {
	gpus        *gpu.Reader
	topology    sched.Topology
	automounter automounter

	mu         sync.Mutex // guards busy and idle
	busy, idle uint64     // clock ticks of all cores at the previous call of Usage
}

// GPUs returns the latest state of the GPUs.
func (m *machine) GPUs() gpu.State { return m.gpus.State() }

// Topology returns how the cores were grouped when the agent started.
func (m *machine) Topology() sched.Topology { return m.topology }

// SMI runs nvidia-smi with these arguments and returns its output. Host is this machine's name.
func (m *machine) SMI(ctx context.Context, host string, args []string) (string, error) {
	var out bytes.Buffer
	err := gpu.SMI(ctx, &out, m.gpus, args)
	if errors.Is(err, gpu.ErrNoGPU) {
		return "", fmt.Errorf("host %s has no NVIDIA GPU", host)
	}
	if err != nil {
		return "", fmt.Errorf("nvidia-smi on host %s: %w", host, err)
	}
	return out.String(), nil
}

// Listening returns the ports on which the processes of this machine listen, and the machine's
// addresses.
func (m *machine) Listening() (ports []sched.Socket, addresses []string, err error) {
	list, err := engine.ListeningPorts("/proc")
	if err != nil {
		return nil, nil, err
	}
	for _, l := range list {
		ports = append(ports, sched.Socket{Number: l.Port, Proto: l.Proto, IP: l.IP})
	}
	addresses, err = engine.Addresses()
	return ports, addresses, err
}

// Usage returns the CPU usage since the previous call and the current memory usage, in percent.
func (m *machine) Usage() (cpu, memory int) {
	busy, idle := cpuTicks()
	m.mu.Lock()
	if ticks := busy - m.busy + idle - m.idle; m.busy+m.idle > 0 && ticks > 0 {
		cpu = int(100 * (busy - m.busy) / ticks)
	}
	m.busy, m.idle = busy, idle
	m.mu.Unlock()
	return cpu, memoryPercent()
}

// cpuTicks returns the first line of /proc/stat as two sums. Its fields are user, nice, system,
// idle, iowait and so on.
func cpuTicks() (busy, idle uint64) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0
	}
	line, _, _ := strings.Cut(string(text), "\n")
	for i, f := range strings.Fields(line) {
		n, err := strconv.ParseUint(f, 10, 64)
		switch {
		case err != nil: // the first field is the name of the line
		case i == 4 || i == 5:
			idle += n
		case i < 9: // user time includes guest time
			busy += n
		}
	}
	return busy, idle
}

func memoryPercent() int {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0
	}
	fields := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		number, _, _ := strings.Cut(strings.TrimSpace(value), " ")
		if n, err := strconv.ParseInt(number, 10, 64); err == nil {
			fields[key] = n
		}
	}
	total, free := fields["MemTotal"], fields["MemAvailable"]
	if total <= 0 {
		return 0
	}
	return int(100 * (total - free) / total)
}

// drained reports whether this host is drained, and has no share of a GPU that must be watched.
func (a *agent) drained() (drained bool) {
	a.Log.View(func(l *ledger.Ledger) {
		n := l.Node(a.ID.NodeID())
		hasShare := func(p *ledger.Placement) bool { return !p.Grant.Share.IsZero() }
		drained = n != nil && n.Drained != "" && len(l.SelectOn(n.Node, hasShare)) == 0
	})
	return drained
}
