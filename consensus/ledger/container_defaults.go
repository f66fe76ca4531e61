package ledger

import (
	"ddocker/sched"
	"ddocker/settings"
)

// DefaultLimits returns the limits that a placement's container has on a node from the lab's defaults. Each is 0 if there is
// no default, or if the container has a limit of its own. A share counts as one GPU.
func (l *Ledger) DefaultLimits(p *Placement, node string) (milliCPU, memory int64) {
	h := l.Host(node)
	if h == nil {
		return 0, 0
	}
	gpus := len(p.Request.GPUs)
	if p.Request.AllGPUs {
		gpus = len(h.GPUs)
	}
	milliCPU, memory = p.Defaults.For(gpus)

	// A default that is made for larger hosts must still protect this one, and engines refuse more cores than they have.
	milliCPU = min(milliCPU, int64(max(1, h.Cores.Count()-h.Buffer.Cores))*sched.Core)
	if usable := h.Memory - h.Buffer.Memory; usable >= settings.LeastMemory {
		memory = min(memory, usable)
	}

	if p.Request.MilliCPU > 0 || p.Request.Cores.Count() > 0 {
		milliCPU = 0
	}
	if p.Request.Memory > 0 {
		memory = 0
	}
	return milliCPU, memory
}
