package ledger

import (
	"slices"

	"ddocker/sched"
)

// gpuClaims maps the UUID of each GPU or MIG device to the nodes that claim it, in ascending
// order. A node claims the GPUs that it has registered and those that a container on it holds. A
// GPU can only be in one machine: while two nodes claim it, neither grants it.
type gpuClaims map[string][]string

// updateClaims updates the claims of the node. It also updates the availability of the GPUs of all nodes that
// share a claim with it, or did before.
func (l *Ledger) updateClaims(n *Node) {
	was := n.claims
	n.claims = claimedGPUs(n)
	disputed := map[string]bool{}
	dispute := func(uuid string) {
		for _, id := range l.gpus[uuid] {
			if id != n.Node {
				disputed[id] = true
			}
		}
	}
	for _, uuid := range was {
		if _, still := slices.BinarySearch(n.claims, uuid); !still {
			l.gpus.remove(uuid, n.Node)
			dispute(uuid)
		}
	}
	for _, uuid := range n.claims {
		l.gpus.add(uuid, n.Node)
		dispute(uuid)
	}
	l.markGPUsUnavailable(n)
	for id := range disputed { // any order will do: each node has GPUs of its own
		l.markGPUsUnavailable(l.nodes[id])
	}
}

// claimedGPUs returns the GPUs that the node has registered, those that containers on it hold, and
// the GPUs that any of them are parts of, in ascending order.
func claimedGPUs(n *Node) []string {
	var list []string
	for i := range n.Capacity.GPUs {
		g := &n.Capacity.GPUs[i]
		if list = append(list, g.UUID); g.Of != "" {
			list = append(list, g.Of)
		}
	}
	for _, p := range n.held {
		list = append(append(list, p.Grant.GPUs...), p.Grant.Of...)
	}
	for _, p := range n.guests {
		g := &p.Migration.Other.Place
		list = append(append(list, g.GPUs...), g.Of...)
	}
	for i := range n.Observed.Containers {
		g := &n.Observed.Containers[i].Grant
		list = append(append(list, g.GPUs...), g.Of...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (s gpuClaims) add(uuid, node string) {
	if at, ok := slices.BinarySearch(s[uuid], node); !ok {
		s[uuid] = slices.Insert(s[uuid], at, node)
	}
}

func (s gpuClaims) remove(uuid, node string) {
	at, ok := slices.BinarySearch(s[uuid], node)
	if ok {
		s[uuid] = slices.Delete(s[uuid], at, at+1)
	}
	if len(s[uuid]) == 0 {
		delete(s, uuid)
	}
}

// markGPUsUnavailable updates the GPUs of the node's host: those that must not be granted are unavailable, with
// the reason. The registered GPUs are copied, because snapshots may use them.
func (l *Ledger) markGPUsUnavailable(n *Node) { n.host.GPUs = l.gpusWithout(n, "", noPlacement) }

// gpusWithout returns the GPUs of the node's host as they look to the placement but, or to its replacement. The
// placement's own GPU is neither reserved against it, nor unavailable for its excess or that of a container that is gone.
func (l *Ledger) gpusWithout(n *Node, but string, gone func(*Placement) bool) []sched.GPU {
	gpus := n.Capacity.GPUs
	copied := false
	h, above := holdersOn(n), n.findAboveShare(but, gone)
	for i := range gpus {
		why, reserved := l.unschedulableReason(n, h, i), l.findLeastShare(gpus[i].UUID)
		if own := n.held[but]; own != nil && slices.Contains(own.Grant.GPUs, gpus[i].UUID) {
			reserved = 0
		}
		if p := above[gpus[i].UUID]; p != nil && why.IsZero() {
			why = blocked("", p.Name, " uses more than its share")
		}
		if why.IsZero() && reserved == 0 {
			continue
		}
		if !copied {
			gpus, copied = slices.Clone(gpus), true
		}
		gpus[i].Unavailable, gpus[i].Reserved = why, reserved
	}
	return gpus
}

// unschedulableReason returns the reason why the i-th GPU of the node must not be granted, which is zero if it
// may. A GPU is either used as a whole or split into MIG devices. While one of its MIG devices is
// held or registered, the GPU is unavailable. While the GPU is held, its MIG devices are unavailable.
func (l *Ledger) unschedulableReason(n *Node, h *holders, i int) sched.Unavailability {
	g := &n.Capacity.GPUs[i]
	if d := n.drainOf(g); d != nil {
		return d.Unavailability()
	}
	for _, uuid := range [...]string{g.UUID, g.Of} {
		for _, id := range l.gpus[uuid] {
			if id != n.Node && uuid != "" {
				return l.claimReason(l.nodes[id], uuid)
			}
		}
	}
	for _, s := range n.Observed.GPUs {
		if s.UUID == g.UUID {
			return s.Unavailability()
		}
	}
	if by, held := h.gpus[g.Of]; held && g.Of != "" {
		return blocked("held by ", by.name, " as a whole")
	}
	if by, held := h.parts[g.UUID]; held {
		return blocked("parts of it are held by ", by.name, "")
	}
	for j := range n.Capacity.GPUs {
		switch d := &n.Capacity.GPUs[j]; {
		case d.Of == g.UUID && g.UUID != "":
			return blocked("its MIG devices are registered", "", "")
		case d.UUID == g.UUID && i != j:
			return blocked("another GPU of the host has the same UUID", "", "")
		}
	}
	return sched.Unavailability{}
}

func blocked(why, by, where string) sched.Unavailability {
	return sched.Unavailability{Fault: sched.GPUBlocked, Why: why, By: by, Where: where}
}

// holder is a container that holds a GPU. Its placement is empty if the cluster did not create
// the container.
type holder struct{ placement, name string }

// holders are the containers that hold the GPUs of a node: GPUs by the UUID of the GPU, parts
// by the UUID of the physical GPU that the device is a part of. If there are several, it is the placement
// with the lowest ID.
type holders struct{ gpus, parts map[string]holder }

func holdersOn(n *Node) *holders {
	h := &holders{map[string]holder{}, map[string]holder{}}
	for _, p := range n.held {
		h.add(&p.Grant, holder{p.ID, p.Name})
	}
	for _, p := range n.guests {
		h.add(&p.Migration.Other.Place, holder{p.ID, p.Name})
	}
	for i := range n.Observed.Containers {
		o := &n.Observed.Containers[i]
		h.add(&o.Grant, holder{"", o.Name})
	}
	return h
}

// add records the GPUs of a grant. All placements must be added, in any order, before other
// containers.
func (h *holders) add(g *sched.Grant, by holder) {
	note := func(list map[string]holder, uuids []string) {
		for _, uuid := range uuids {
			if was, held := list[uuid]; !held || by.placement != "" && by.placement < was.placement {
				list[uuid] = by
			}
		}
	}
	note(h.gpus, g.GPUs)
	note(h.parts, g.Of)
}

// claimReason says why node n claims the GPU or a part of it.
func (l *Ledger) claimReason(n *Node, uuid string) sched.Unavailability {
	h := holdersOn(n)
	if by, held := h.gpus[uuid]; held {
		return blocked("held by ", by.name, " on host "+n.Name)
	}
	if by, held := h.parts[uuid]; held {
		return blocked("parts of it are held by ", by.name, " on host "+n.Name)
	}
	return blocked("also registered by host "+n.Name+", but a GPU can only be in one machine", "", "")
}
