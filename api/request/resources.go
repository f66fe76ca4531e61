package request

import (
	"ddocker/protocol"
	"ddocker/sched"
)

// CountGranted returns the amounts of a grant.
func CountGranted(g *sched.Grant) protocol.Resources {
	return protocol.Resources{MilliCPU: int64(g.Cores.Count())*sched.Core + g.MilliCPU, Memory: g.Memory, GPUs: len(g.GPUs), GPUShare: g.Share.Bytes}
}

// CountRequested returns the amounts of a request. All GPUs of a host count as one, which is the least that it gets.
func CountRequested(r *sched.Request) protocol.Resources {
	wants := protocol.Resources{MilliCPU: r.MilliCPU, Memory: r.Memory, GPUs: len(r.GPUs), GPUShare: r.Share()}
	if n := r.Cores.Count(); n > 0 {
		wants.MilliCPU = int64(n) * sched.Core
	}
	if r.AllGPUs {
		wants.GPUs = 1
	}
	return wants
}
