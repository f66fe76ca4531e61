package gpu

import (
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// processes returns the processes that use the GPU, sorted by PID. Those that have ended since the
// driver listed them are left out. MayLack is as [GPU.HidesProcesses].
func (d *driver) processes(v device, utilization int) (found []Process, mayLack bool) {
	used, draws := map[int]Process{}, map[int]bool{}
	for i, kind := range []struct {
		function string
		list     func() ([]nvml.ProcessInfo, nvml.Return)
		graphics bool
	}{
		{"nvmlDeviceGetComputeRunningProcesses", v.GetComputeRunningProcesses, false},
		{"nvmlDeviceGetMPSComputeRunningProcesses", v.GetMPSComputeRunningProcesses, false}, // clients of MPS
		{"nvmlDeviceGetGraphicsRunningProcesses", v.GetGraphicsRunningProcesses, true},
	} {
		some, ret := ask(d, kind.function, v.index, kind.list)
		if ret != nvml.SUCCESS {
			mayLack = mayLack || i == 0 // many drivers lack the other lists
			continue
		}
		for _, p := range some {
			now := Process{Memory: int64(p.UsedGpuMemory), Graphics: kind.graphics} // an unknown value is the highest number, which becomes Unread
			if other, listed := used[int(p.Pid)]; listed {
				now = Process{Memory: max(now.Memory, other.Memory), Graphics: now.Graphics && other.Graphics}
			}
			used[int(p.Pid)], draws[int(p.Pid)] = now, kind.graphics // the last kind
		}
	}
	for _, pid := range slices.Sorted(maps.Keys(used)) {
		if p, ok := d.procs.process(pid); ok {
			p.Memory, p.Graphics = used[pid].Memory, used[pid].Graphics
			found = append(found, p)
		}
	}
	markDesktops(found, draws, utilization)
	return found, mayLack || len(found) < len(used)
}

// procs looks up processes in the host's /proc.
type procs struct {
	root  string
	names *names
	// around are the containers in which the agent itself runs, if any. This host's engine runs
	// inside them too, and does not know them.
	around []string
}

func newProcs(root string) procs {
	p := procs{root: root, names: newNames(func(uid string) (string, error) {
		u, err := user.LookupId(uid)
		if err != nil {
			return "", err
		}
		return u.Username, nil
	})}
	own, err := os.ReadFile(filepath.Join(root, "self", "cgroup"))
	if err == nil {
		p.around = containers(string(own))
	}
	return p
}

// process returns the process with this PID, and whether it still exists.
func (p *procs) process(pid int) (Process, bool) {
	dir := filepath.Join(p.root, strconv.Itoa(pid))
	status, err := os.ReadFile(filepath.Join(dir, "status"))
	if err != nil {
		return Process{}, false
	}
	found := Process{PID: pid}
	for line := range strings.Lines(string(status)) {
		key, value, _ := strings.Cut(line, ":")
		switch key {
		case "Name":
			found.Command = strings.TrimSpace(value)
		case "Uid": // real, effective, saved, of files
			if ids := strings.Fields(value); len(ids) > 0 {
				found.User = p.names.of(ids[0])
			}
		}
	}
	cgroups, err := os.ReadFile(filepath.Join(dir, "cgroup"))
	if err != nil {
		return Process{}, false
	}
	for _, id := range containers(string(cgroups)) {
		if !slices.Contains(p.around, id) {
			found.Container = id
			break
		}
	}
	return found, true
}

// memory returns the machine's memory. What programs can still get counts as free.
func (p *procs) memory() (m nvml.Memory_v2, err error) {
	text, err := os.ReadFile(filepath.Join(p.root, "meminfo"))
	if err != nil {
		return m, err
	}
	for line := range strings.Lines(string(text)) {
		var kib uint64
		if _, err := fmt.Sscanf(line, "MemTotal: %d kB", &kib); err == nil {
			m.Total = kib << 10
		} else if _, err := fmt.Sscanf(line, "MemAvailable: %d kB", &kib); err == nil {
			m.Free = kib << 10
		}
	}
	m.Used = m.Total - m.Free
	return m, nil
}

// containers returns the IDs of the containers in the text of /proc/PID/cgroup, outermost first.
// The host's engine knows only the outermost one. With cgroups version 1 there is a line for each
// hierarchy, and some lines may lack the container.
func containers(cgroups string) []string {
	var best []string
	for line := range strings.Lines(cgroups) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3) // number, controllers, path
		if len(fields) < 3 {
			continue
		}
		var ids []string
		for part := range strings.SplitSeq(fields[2], "/") {
			if id := containerID(part); id != "" {
				ids = append(ids, id)
			}
		}
		if len(ids) > len(best) {
			best = ids
		}
	}
	return best
}

// containerID returns the 64 hexadecimal digits at the end of a part of a cgroup's path: "<id>",
// "docker-<id>.scope", "cri-containerd-<id>.scope", "…:cri-containerd:<id>".
func containerID(part string) string {
	const digits = 64
	part = strings.TrimSuffix(part, ".scope")
	if i := strings.LastIndexAny(part, "-:"); i >= 0 {
		part = part[i+1:]
	}
	if len(part) != digits || strings.Trim(part, "0123456789abcdef") != "" {
		return ""
	}
	return part
}

// names maps user IDs to names. Where names come from the network, a lookup can take long. So names
// waits only briefly, and returns the ID until the lookup is done.
type names struct {
	lookup func(uid string) (string, error)

	mu    sync.Mutex
	known map[string]string
}

func newNames(lookup func(uid string) (string, error)) *names {
	return &names{lookup: lookup, known: map[string]string{}}
}

func (n *names) of(uid string) string {
	const patience = 100 * time.Millisecond
	n.mu.Lock()
	name, known := n.known[uid]
	if !known {
		n.known[uid] = uid
	}
	n.mu.Unlock()
	if known {
		return name
	}
	done := make(chan string, 1)
	go func() {
		name, err := n.lookup(uid)
		if err != nil {
			name = uid
		}
		n.mu.Lock()
		n.known[uid] = name
		n.mu.Unlock()
		done <- name
	}()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case name = <-done:
		return name
	case <-timer.C:
		return uid
	}
}
