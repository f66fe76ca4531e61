package ledger

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"ddocker/protocol"
	"ddocker/sched"
)

// An administrator can take single GPUs out of service. No new container gets such a GPU, but its present holder keeps it.

// maxDrainedGPUs bounds the drained GPUs of a node, including those that it no longer has.
const maxDrainedGPUs = 256

// DrainedGPU is a GPU with all its MIG devices, or one MIG device, that is out of service. It lasts until an administrator
// ends it, also while its node does not have the device.
type DrainedGPU struct {
	UUID string `json:"uuid"`
	// Index and Of are as in [sched.GPU], at the time of the drain.
	Index string `json:"index,omitempty"`
	Of    string `json:"of,omitempty"`
	// By is the name of the user who has drained it.
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
	// At is the leader's time when it was drained, or got this reason.
	At time.Time `json:"at,omitzero"`
}

// DrainGPUs takes GPUs of a node out of service, or with Open puts them back. It does not change the node's own drain.
type DrainGPUs struct {
	Node string       `json:"node"`
	GPUs []DrainedGPU `json:"gpus"`
	Open bool         `json:"open,omitempty"`
}

func (l *Ledger) drainGPUs(c *DrainGPUs) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}

	n := *old
	for _, d := range c.GPUs {
		if d.UUID == "" {
			return refuse(Invalid, "a drained GPU needs a UUID")
		}
		if refusal := checkDrainReason(d.Reason); refusal != nil {
			return Result{Refusal: refusal}
		}

		d.By, d.At = cmp.Or(d.By, unnamedUser), l.at.UTC()
		// A repeated command is no news for the owners of containers.
		if was := old.DrainedGPU(d.UUID); was != nil && was.Reason == d.Reason {
			d.At = was.At
		}
		n.DrainedGPUs = except(n.DrainedGPUs, func(other *DrainedGPU) bool { return other.UUID == d.UUID })
		if !c.Open {
			n.DrainedGPUs = slices.Concat(n.DrainedGPUs, []DrainedGPU{d})
		}
	}
	if len(n.DrainedGPUs) > maxDrainedGPUs {
		return refuse(Conflict, `host %s would have more than %d drained GPUs: forget those that are gone with "ddocker node activate %[1]s --gpu UUID"`, n.Name, maxDrainedGPUs)
	}

	l.putNode(&n)
	return Result{}
}

// checkDrainReason refuses a reason that could garble the lists and messages in which users read it.
func checkDrainReason(reason string) *Refusal {
	garbles := func(r rune) bool {
		return unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
	}
	if utf8.RuneCountInString(reason) > protocol.MaxDrainReason || strings.ContainsFunc(reason, garbles) {
		return refuse(Invalid, "the reason for a drain must be one line of at most %d characters, without control characters", protocol.MaxDrainReason).Refusal
	}
	return nil
}

// describeDrainer returns the words that follow "drained", such as "by ann (new fans)".
func describeDrainer(by, reason string) string {
	if reason == "" {
		return "by " + by
	}
	return "by " + by + " (" + reason + ")"
}

// Unavailability returns the drain as a reason why the GPU is not granted. It is zero for nil.
func (d *DrainedGPU) Unavailability() sched.Unavailability {
	if d == nil {
		return sched.Unavailability{}
	}
	return sched.Unavailability{Fault: sched.GPUDrained, Why: describeDrainer(d.By, d.Reason)}
}

// Covers reports whether a grant has the drained GPU, a share of it, or one of its MIG devices.
func (d *DrainedGPU) Covers(g *sched.Grant) bool {
	return slices.Contains(g.GPUs, d.UUID) || slices.Contains(g.Of, d.UUID)
}

// DrainedGPU returns the drain of exactly this device, or nil.
func (n *Node) DrainedGPU(uuid string) *DrainedGPU {
	if at := slices.IndexFunc(n.DrainedGPUs, func(d DrainedGPU) bool { return d.UUID == uuid }); at >= 0 {
		return &n.DrainedGPUs[at]
	}
	return nil
}

// drainOf returns the drain that keeps a registered device out of service, or nil.
func (n *Node) drainOf(g *sched.GPU) *DrainedGPU {
	return cmp.Or(n.DrainedGPU(g.Of), n.DrainedGPU(g.UUID))
}

// BeneathDrain returns why a GPU of the node's host would be unavailable without its drain, as far as the node has reported that.
// A program that uses a drained GPU without a grant is still an intruder.
func (n *Node) BeneathDrain(g *sched.GPU) sched.Unavailability {
	if g.Unavailable.Fault != sched.GPUDrained {
		return g.Unavailable
	}
	if at := slices.IndexFunc(n.Observed.GPUs, func(u UnavailableGPU) bool { return u.UUID == g.UUID }); at >= 0 {
		return n.Observed.GPUs[at].Unavailability()
	}
	return sched.Unavailability{}
}

// DrainUnder returns the drain of one of a grant's GPUs, or nil. N may be nil.
func (n *Node) DrainUnder(g *sched.Grant) *DrainedGPU {
	if n == nil {
		return nil
	}
	if at := slices.IndexFunc(n.DrainedGPUs, func(d DrainedGPU) bool { return d.Covers(g) }); at >= 0 {
		return &n.DrainedGPUs[at]
	}
	return nil
}

// IndexOf returns the present index of a device, or of a GPU that is cut into MIG devices. It is empty if the node does not show it.
func (n *Node) IndexOf(uuid string) string {
	for _, g := range n.Capacity.GPUs {
		whole, _, _ := strings.Cut(g.Index, ":")
		switch {
		case g.Index == "":
		case g.UUID == uuid:
			return g.Index
		case g.Of == uuid:
			return whole
		}
	}
	return ""
}

// ListDrainedGPUs returns the drained GPUs with their present indexes. N may be nil.
func (n *Node) ListDrainedGPUs() (list []DrainedGPU) {
	if n == nil {
		return nil
	}
	for _, d := range n.DrainedGPUs {
		d.Index = n.IndexOf(d.UUID)
		list = append(list, d)
	}
	return list
}

// GPURef returns how an administrator names a device of the node: by its index, or else by its UUID.
func (n *Node) GPURef(uuid string) string { return cmp.Or(n.IndexOf(uuid), uuid) }

// DescribeDrain returns a clause such as "GPU 1 of host gpu2 is drained by ann (new fans)".
func (n *Node) DescribeDrain(d *DrainedGPU) string {
	return protocol.NameGPU(n.IndexOf(d.UUID), d.UUID) + " of host " + n.Name + " is " + d.Unavailability().String()
}

// DrainInWay returns a drained GPU without which the node could not hold the request even if it were empty. It returns nil if the
// node could, or if it is too small in any case.
func (n *Node) DrainInWay(r sched.Request) *DrainedGPU {
	if len(n.DrainedGPUs) == 0 {
		return nil
	}
	_, fitsNow := fitEmpty(n, r)
	if _, fitsLater := fitAnywhere(inService(n), r); fitsNow || !fitsLater {
		return nil
	}

	for i := range n.Capacity.GPUs {
		g := &n.Capacity.GPUs[i]
		if d := n.drainOf(g); d != nil && r.Takes(g) {
			return d
		}
	}
	return nil
}
