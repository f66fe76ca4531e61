package gpu

import (
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// This file reads what decides whether a GPU can be shared, and the memory limits that NVIDIA's hook has set.

// cgroups is where cgroup v2 is mounted. The driver knows a control group by its path below it.
const cgroups = "/sys/fs/cgroup"

// sampleSharing sets [GPU.Exclusive], [GPU.TakesLimits] and [GPU.Limits] of a whole GPU whose processes are read.
func (d *driver) sampleSharing(v device, gpu *GPU) {
	mode, ret := ask(d, "nvmlDeviceGetComputeMode", v.index, v.GetComputeMode)
	gpu.Exclusive = ret == nvml.SUCCESS && mode != nvml.COMPUTEMODE_DEFAULT
	_, ret = d.askLimits(v, "/")
	if gpu.TakesLimits = ret != nvml.ERROR_FUNCTION_NOT_FOUND && ret != nvml.ERROR_NOT_SUPPORTED; !gpu.TakesLimits {
		return
	}
	gpu.Limits = map[string]int64{}
	for _, p := range gpu.Processes {
		if _, done := gpu.Limits[p.Container]; done || p.Container == "" {
			continue
		}
		if limit, known := d.readLimit(v, &p); known {
			gpu.Limits[p.Container] = limit
		}
	}
}

// readLimit returns the hard limit of a process's container in bytes, or 0 if it has none. The process may be in a
// control group below that of its container.
func (d *driver) readLimit(v device, p *Process) (limit int64, known bool) {
	text, _ := os.ReadFile(filepath.Join(d.procs.root, strconv.Itoa(p.PID), "cgroup")) // it may have ended
	_, group, _ := strings.Cut("\n"+string(text), "\n0::")
	for group, _, _ = strings.Cut(group, "\n"); strings.Contains(group, p.Container); group = path.Dir(group) {
		switch has, ret := d.askLimits(v, group); {
		case ret == nvml.SUCCESS && has.HardLimit != nvml.DEVICE_MEMORY_LIMIT_MAX:
			return int64(has.HardLimit), true
		case ret != nvml.SUCCESS && ret != nvml.ERROR_NOT_FOUND:
			return 0, false
		}
		known = true
	}
	return 0, known
}

func (d *driver) askLimits(v device, group string) (nvml.MemoryLimits_v1, nvml.Return) {
	return ask(d, "nvmlDeviceGetMemoryLimits_v1", v.index, func() (nvml.MemoryLimits_v1, nvml.Return) {
		return v.GetMemoryLimits_v1(path.Join(cgroups, group))
	})
}
