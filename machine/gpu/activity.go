package gpu

import (
	"slices"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// attribute gives the processes of a whole GPU their utilization since the last reading. If the driver names none that
// has worked, it may be unable to tell, so [Card.ByProcess] stays false.
func (d *driver) attribute(v device, card *Card) {
	if len(card.Processes) == 0 {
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
		at := slices.IndexFunc(card.Processes, func(p Process) bool { return p.PID == int(s.Pid) })
		if at >= 0 && s.SmUtil > 0 {
			p := &card.Processes[at]
			p.Utilization, card.ByProcess = max(p.Utilization, int(min(s.SmUtil, 100))), true
		}
	}
	d.bursts[v.uuid] = b
}

// UtilizationOf returns the part of Utilization that is a container's, or all of it if the driver does not tell.
func (c *Card) UtilizationOf(container string) (percent int) {
	if !c.ByProcess {
		return c.Utilization
	}
	for _, p := range c.Processes {
		if p.Container == container {
			percent += p.Utilization
		}
	}
	return min(percent, 100)
}
