package sched

// Shortage describes what one host lacks for a request.
type Shortage struct {
	Host string
	Kind Kind
	// Need and Free are the requested and the available amount, in the unit of Kind: thousandths of
	// a core, bytes or GPUs.
	Need, Free int64
	// What names the model, the GPU, the port, the rule, or the reason why the host is unschedulable.
	What string
	// Of is what the host has too little of, where Kind leaves that open: for TooSmall, NoGPU and NoPort.
	Of Resource
	// Why says how many suitable GPUs are unavailable, and why; empty: none. WhyNameless says it without
	// who has them. For Unschedulable, see [RuledOut].
	Why, WhyNameless string
	// CountsHeld says that the GPUs in Free may be held: they are all that are in service.
	CountsHeld bool
	// Instead is an image that would run on the GPUs, for Unsuited; it may be empty.
	Instead string
}

// RuledOut returns the shortage of a host that is closed to one container, for a reason that only its owner may read.
func RuledOut(host, reason string) Shortage {
	return Shortage{Host: host, Kind: Unschedulable, What: "ruled out", Why: reason, WhyNameless: reason}
}

// Resource is something that a host has an amount of.
type Resource uint8

// The resources.
const (
	OfCores Resource = iota
	OfMemory
	OfGPUs
	OfPortRange // the ports from which the cluster chooses
	OfGPUMemory // the memory of one GPU, for a share
)

// Kind is the reason why a request does not fit a host, worst first. The first five kinds do not
// change when a container ends.
type Kind uint8

// The kinds of Shortage.
const (
	OtherHost     Kind = iota // the request is for another host
	Excluded                  // the host does not meet a rule of the request
	Unschedulable             // the host takes no new containers
	TooSmall                  // the request would not even fit an empty host
	Unsuited                  // its GPUs cannot run the image: What is what that needs, Why what the host has
	NoCores
	NoMemory
	NoGPU
	NoPort
	NoShared // no core would be left for containers without cores of their own
)

// Fit reports whether the request fits the host beside everything that the host already holds. If
// it does not, Fit returns the first thing that the host lacks. All code that grants resources or
// ranks hosts must use this rule. Fit does not allocate memory if the request fits, unless some
// of the host's GPUs cannot run its image.
func Fit(h *Host, r *Request) (Shortage, bool) {
	if shortage, ok := r.Admits(h); !ok {
		return shortage, false
	}
	if h.Unschedulable != "" {
		return Shortage{Host: h.Name, Kind: Unschedulable, What: h.Unschedulable}, false
	}
	for _, rule := range [...]func(*Host, *Request) (Shortage, bool){fitCPU, fitMemory, fitSuitedGPUs, fitPorts} {
		if shortage, ok := rule(h, r); !ok {
			if shortage.Kind > Unsuited && len(r.Requires) > 0 { // what will not pass says more
				if unsuited, is := h.Unsuited(r); is {
					return unsuited, false
				}
			}
			shortage.Host, shortage.CountsHeld = h.Name, h.HidesHolders
			return shortage, false
		}
	}
	return Shortage{}, true
}

// Admits reports whether the request may be placed on the host at all, regardless of the host's
// resources.
func (r *Request) Admits(h *Host) (Shortage, bool) {
	if r.Host != "" && r.Host != h.Name && r.Host != h.ID {
		return Shortage{Host: h.Name, Kind: OtherHost, What: r.Host}, false
	}
	for i := range r.Only {
		if !r.Only[i].meets(h) {
			return Shortage{Host: h.Name, Kind: Excluded, What: r.Only[i].Words}, false
		}
	}
	return Shortage{}, true
}

func fitCPU(h *Host, r *Request) (Shortage, bool) {
	all := max(0, int64(h.Cores.Count()-h.Buffer.Cores)) * Core
	if r.Cores.Count() > 0 {
		if r.Cores.countMinus(h.Cores) > 0 {
			return Shortage{Kind: TooSmall, Need: int64(r.Cores.Count()) * Core, Free: all, What: "cores " + r.Cores.String()}, false
		}
		if r.Cores.Intersects(h.Held.Cores) {
			return Shortage{Kind: NoCores, What: r.Cores.String()}, false
		}
	}
	need := r.MilliCPU
	if n := r.Pinned(); n > 0 {
		need = int64(n) * Core
	}
	if need > all {
		return Shortage{Kind: TooSmall, Need: need, Free: all}, false
	}
	if free := h.FreeMilliCPU(); need > free {
		return Shortage{Kind: NoCores, Need: need, Free: free}, false
	}
	// Containers without cores of their own need at least one core that is not pinned.
	sharers, shared := h.Held.Sharers, h.Cores.countMinus(h.Held.Cores)-r.Pinned()
	if r.Pinned() == 0 {
		sharers++
	}
	if sharers > 0 && shared < 1 {
		return Shortage{Kind: NoShared}, false
	}
	return Shortage{}, true
}

func fitMemory(h *Host, r *Request) (Shortage, bool) {
	if all := max(0, h.Memory-h.Buffer.Memory); r.Memory > all {
		return Shortage{Kind: TooSmall, Need: r.Memory, Free: all, What: "memory", Of: OfMemory}, false
	}
	if free := h.FreeMemory(); r.Memory > free {
		return Shortage{Kind: NoMemory, Need: r.Memory, Free: free}, false
	}
	return Shortage{}, true
}
