package gpu

import (
	"slices"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// attribute gives the processes of a whole GPU their utilization since the last reading. If the driver names none that
// has worked, it may be unable to tell, so [GPU.ByProcess] stays false.
func (d *driver) attribute(v device, gpu *GPU) {
	if len(gpu.Processes) == 0 {
		return
	}
	b := d.bursts[v.uuid]
	if b.newestOfProcess > uint64(time.Now().UnixMicro()) { // the clock was set back
		b.newestOfProcess = 0
	}
	samples, ret := ask(d, "nvmlDeviceGetProcessUtilization", v.index, func() ([]nvml.ProcessUtilizationSample, nvml.Return) {
		return v.GetProcessUtilization(b.newestOfProcess)
	})
	if ret != nvml.SUCCESS {
		return
	}
	for _, s := range samples {
		b.newestOfProcess = max(b.newestOfProcess, s.TimeStamp)
		at := slices.IndexFunc(gpu.Processes, func(p Process) bool { return p.PID == int(s.Pid) })
		if at >= 0 && s.SmUtil > 0 {
			p := &gpu.Processes[at]
			p.Utilization, gpu.ByProcess = max(p.Utilization, int(min(s.SmUtil, 100))), true
		}
	}
	d.bursts[v.uuid] = b
}

// UtilizationOf returns the part of Utilization that is a container's, or all of it if the driver does not tell.
func (g *GPU) UtilizationOf(container string) (percent int) {
	if !g.ByProcess {
		return g.Utilization
	}
	for _, p := range g.Processes {
		if p.Container == container {
			percent += p.Utilization
		}
	}
	return min(percent, 100)
}
