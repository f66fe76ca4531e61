package sched

import "slices"

// lastPort is the highest port that the cluster chooses.
const lastPort = 65535

// Allocate computes the grant for a request on a host:
//
//   - whole physical cores, in one NUMA node if possible
//   - among the smallest GPUs that will do, those closest to each other and to those cores; for a share, the fullest shared GPU
//   - the ports that the request names; for ports that the cluster chooses, the lowest free
//     ones from first up
//
// Among equal choices, and on hosts without a known topology, it takes the lowest.
//
// next keeps chosen ports apart from those of other hosts. It returns the lowest port from from up
// that may be chosen, or a number above 65535 if there is none. With a nil next, every port may be
// chosen.
//
// Allot fails if Fit fails, or if no port is left. It does not change the host: see Held.Add.
func Allocate(h *Host, r *Request, first uint16, next func(proto string, from int) int) (*Grant, Shortage, bool) {
	if shortage, ok := Fit(h, r); !ok {
		return nil, shortage, false
	}
	g := &Grant{Memory: r.Memory}
	ports, shortage, ok := allotPorts(h, r, first, next)
	if shortage.Host = h.Name; !ok {
		return nil, shortage, false
	}
	g.Ports = ports
	if g.Cores, g.GPUs = allotDevices(h, r); g.IsUnpinned() {
		g.MilliCPU = r.MilliCPU
	}
	g.Of = ParentGPUs(h.GPUs, g.GPUs)
	if r.Share() > 0 {
		gpu := slices.IndexFunc(h.GPUs, func(c GPU) bool { return c.UUID == g.GPUs[0] })
		g.Share = Share{Bytes: r.Share(), Total: h.GPUs[gpu].Memory}
	}
	return g, Shortage{}, true
}

// allotDevices chooses cores and GPUs together. The best set of GPUs decides in which NUMA node
// the cores are pinned. If several nodes are equally good for the GPUs, the order of Host.pins
// decides.
func allotDevices(h *Host, r *Request) (cores CPUSet, gpus []string) {
	ways := []pin{{cores: r.Cores}}
	if n := r.Pinned(); n > 0 && r.Cores.Count() == 0 {
		ways = h.pins(h.Shared(), n)
	}
	cores = ways[0].cores
	var devices []int
	switch least := 0; {
	case r.AllGPUs:
		for i := range h.GPUs {
			devices = append(devices, i)
		}
	case r.Share() > 0:
		gpu := h.closing(h.unsuitedGPUs(r)).findSpot(&r.GPUs[0], false).gpu
		isNear := func(way pin) bool { return way.cores.Intersects(h.GPUs[gpu].Near) }
		cores, devices = ways[max(0, slices.IndexFunc(ways, isNear))].cores, []int{gpu}
	case len(r.GPUs) > 0:
		choice := newChoice(h.closing(h.unsuitedGPUs(r)).upTo(h.GPUSize(r)), r.GPUs)
		for i, way := range ways {
			if set, cost := choice.beside(way.cores, mostSteps/len(ways)); i == 0 || cost < least {
				cores, devices, least = way.cores, set, cost
			}
		}
	}
	for _, i := range devices {
		gpus = append(gpus, h.GPUs[i].UUID)
	}
	return cores, gpus
}
