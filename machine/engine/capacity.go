package engine

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/system"
)

// Capacity is what an engine can give to containers.
type Capacity struct {
	EngineID      string        // the engine's own ID; cloned machines have the same one
	EngineVersion string        // such as 28.5.2
	Cores         []int         // IDs of the CPUs that its containers may use, ascending
	Memory        int64         // bytes
	Lacks         MissingLimits // limits that it cannot enforce
	NVIDIA        bool          // it has an NVIDIA runtime, which a container may request or get by default
	// Rootless says that it runs without root, Remote that it is not reached through a unix socket.
	Rootless, Remote bool
	Pools            []Pool // its default-address-pools of IPv4
}

// Pool is a range from which an engine gives networks subnets with the prefix length Bits.
type Pool struct {
	Base netip.Prefix
	Bits int
}

func poolsOf(info system.Info) (pools []Pool) {
	for _, p := range info.DefaultAddressPools {
		if base, err := netip.ParsePrefix(p.Base); err == nil && base.Addr().Is4() {
			pools = append(pools, Pool{base.Masked(), p.Size})
		}
	}
	return pools
}

// Capacity asks the engine for its capacity.
//
// If the engine runs on this machine, its cores are those on which its process may run, because
// containers inherit them, without those that the cgroup of its setting cgroup-parent lacks. If its
// process cannot be found, the cores are assumed to be 0 to NCPU-1. Memory does not include what
// the machine reserves for huge pages.
func (e *Engine) Capacity(ctx context.Context) (Capacity, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.askInfo(ctx)
	if err != nil {
		return Capacity{}, fmt.Errorf("ask engine for its capacity: %w", err)
	}
	process := e.process(ctx)
	cores := process.cores()
	if len(cores) == 0 {
		for id := range info.NCPU {
			cores = append(cores, id)
		}
	}
	nvidia := slices.Sorted(slices.Values(NVIDIARuntimes(info)))
	e.mu.Lock()
	if !slices.Equal(e.nvidia, nvidia) || e.runtime != info.DefaultRuntime {
		e.inspected.drop("") // the runtimes decide which GPUs a container has
	}
	e.nvidia, e.runtime, e.cdiDirs, e.dataDir = nvidia, info.DefaultRuntime, info.CDISpecDirs, info.DockerRootDir
	e.cgroups = info.CgroupVersion
	e.mu.Unlock()
	return Capacity{
		EngineID:      info.ID,
		EngineVersion: info.ServerVersion,
		Cores:         cores,
		Memory:        info.MemTotal - process.hugePages(),
		Lacks:         LacksOf(info),
		NVIDIA:        len(nvidia) > 0,
		Rootless:      slices.Contains(info.SecurityOptions, "name=rootless"),
		Remote:        e.remote,
		Pools:         poolsOf(info),
	}, nil
}

// Root is where the engine stores its images.
type Root struct {
	Dir        string // on the engine's machine, such as /var/lib/docker
	Driver     string // the storage driver, such as overlay2
	Containerd bool   // images are in containerd's image store, and Driver is its snapshotter
	Local      bool   // the engine is reached through a unix socket, so Dir is probably on this machine
}

// Root asks the engine where it stores its images.
func (e *Engine) Root(ctx context.Context) (Root, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.lastingInfo(ctx)
	if err != nil {
		return Root{}, fmt.Errorf("ask engine for its image store: %w", err)
	}
	return Root{
		Dir:        info.DockerRootDir,
		Driver:     info.Driver,
		Containerd: usesSnapshotter(info),
		Local:      e.local,
	}, nil
}

// MissingLimits says which limits an engine cannot enforce. The user of a rootless engine often lacks some
// cgroup controllers, because they were not delegated to it. Such an engine silently ignores those
// limits.
type MissingLimits struct {
	Pins   bool // pinning to cores
	Quota  bool // a limit of CPU time
	Memory bool // a limit of memory
}

// LacksOf returns the Lacks of an engine from its reply to /info.
func LacksOf(info system.Info) MissingLimits {
	return MissingLimits{Pins: !info.CPUSet, Quota: !info.CPUCfsQuota, Memory: !info.MemoryLimit}
}

// Enforces reports whether the engine can enforce all of the limits that are true: pinning to cores, a
// limit of CPU time, and a limit of memory.
func (l MissingLimits) Enforces(pins, quota, memory bool) bool {
	return !(l.Pins && pins || l.Quota && quota || l.Memory && memory)
}

// String describes the missing limits in a message. It returns "" if none is missing.
func (l MissingLimits) String() string {
	var words []string
	for _, lack := range []struct {
		there bool
		what  string
	}{{l.Pins, "pin cores (cgroup controller cpuset)"}, {l.Quota, "limit cores (cpu)"}, {l.Memory, "limit memory (memory)"}} {
		if lack.there {
			words = append(words, lack.what)
		}
	}
	if len(words) == 0 {
		return ""
	}
	return "its Docker Engine cannot " + strings.Join(words, ", ")
}
