package usage

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// Moment is what one look at a host shows.
type Moment struct {
	GPUs    []GPU
	Waiters []Waiter
}

// GPU is a device that the host offers to the cluster.
type GPU struct {
	UUID, Index, Model string
	// Container holds the GPU, and belongs to Owner. The hours count for User, which is empty if the GPU is not held.
	User, Owner, Container string
	// Shares has the GPU once for each of its shares, with that holder and its Share. User is then Shared.
	Shares []GPU
	Share  sched.Share
	// Free says that a new container could get it. A GPU that is lost or on a drained host may be
	// neither held nor free.
	Free    bool
	Drained bool     // the GPU itself is out of service
	Reading *gpu.GPU // nil if the driver does not show it
	// Intruders has the GPU once for each User whose processes use it without a grant.
	Intruders []GPU

	part *gpu.GPU      // the part of Reading that is of Container, or of an intruder
	open bool          // it is shared, and may take more shares
	id   string        // of Container, if it is the cluster's
	runs bool          // that container runs
	idle time.Duration // and has done no work for so long
	// isOnlyIntruders says that no container holds the GPU, so its hours are charged only to Intruders.
	isOnlyIntruders bool
}

// Waiter is a container in the queue. It is counted by the host that has it meanwhile.
type Waiter struct{ User, Model string }

// join puts together what the ledger and the driver say about a node.
func join(l *ledger.Ledger, node string, state gpu.State) (m Moment) {
	n, h := l.Node(node), l.Host(node)
	if n == nil {
		return m
	}
	for _, g := range h.GPUs {
		device := GPU{UUID: g.UUID, Index: g.Index, Model: modelName(g.Model), Free: g.Unavailable.IsZero() && h.Unschedulable == "" && n.FullDisk == nil}
		device.Drained = g.Unavailable.Fault == sched.GPUDrained
		if n.BeneathDrain(&g).Fault == sched.GPUBusy {
			device.User = Outside
		}
		if at := slices.IndexFunc(state.GPUs, func(r gpu.GPU) bool { return r.UUID == g.UUID }); at >= 0 {
			device.Reading = &state.GPUs[at]
		}
		m.GPUs = append(m.GPUs, device)
	}
	for _, o := range n.Observed.Containers {
		owner := cmp.Or(l.UnmanagedOwners()[o.ID], Outside)
		m.hold(&o.Grant, owner, owner, o.Name, "")
	}
	for _, p := range l.Live(node) {
		user := cmp.Or(p.CountsFor(), Outside)
		m.hold(&p.Grant, user, cmp.Or(p.Owner, Outside), p.Name, p.Container)
		if p.Waits() {
			m.Waiters = append(m.Waiters, Waiter{user, awaited(&p.Request, h.GPUs)})
		}
	}

	for i, g := range h.GPUs {
		device, why := &m.GPUs[i], n.BeneathDrain(&g)
		device.separateIntruders(l, why.Fault == sched.GPUBusy)
		// The GPU stays busy for a while after such a process has ended.
		isByProcess := why == sched.BusyWithProcess(why.By) && device.Reading != nil
		device.isOnlyIntruders = device.User == Outside && device.Container == "" && (isByProcess || len(device.Intruders) > 0)
	}
	return m
}

func (m *Moment) hold(g *sched.Grant, user, owner, container, id string) {
	for i := range m.GPUs {
		c := &m.GPUs[i]
		if !slices.Contains(g.GPUs, c.UUID) {
			continue
		}
		held := GPU{UUID: c.UUID, Index: c.Index, Model: c.Model, Reading: c.Reading, User: user, Owner: owner, Container: container, id: id, Share: g.Share}
		if g.Share.IsZero() {
			*c = held
		} else {
			c.User, c.Owner, c.Container, c.Shares = Shared, "", "", append(c.Shares, held)
			c.Free, c.open = false, c.open || c.Free
		}
	}
}

// Used returns how many bytes of a share are in use, if that is known.
func (g *GPU) Used() (bytes int64, known bool) {
	if g.Reading == nil {
		return 0, false
	}
	return g.Reading.MemoryOf(g.id)
}

// awaited returns the model that a request asks for, as the driver spells it.
func awaited(r *sched.Request, gpus []sched.GPU) string {
	if !r.AllGPUs && len(r.GPUs) == 0 {
		return NoModel
	}
	for _, w := range r.GPUs {
		for _, g := range gpus {
			if w.UUID == g.UUID || w.Profile != "" && strings.EqualFold(w.Profile, g.Profile) ||
				w.Profile == "" && w.Model != "" && sched.SameModel(g.Model, w.Model) {
				return modelName(g.Model)
			}
		}
	}
	return AnyModel
}

// modelName leaves out the vendor, which only newer drivers name.
func modelName(model string) string { return strings.TrimPrefix(model, "NVIDIA ") }

// Utilization returns in how many percent of the latest sample a kernel ran, for a holder one of its own, if that is known.
func (g *GPU) Utilization() (percent int, known bool) {
	return utilization(g.id, !g.Share.IsZero(), cmp.Or(g.part, g.Reading))
}

func utilization(container string, shares bool, reading *gpu.GPU) (percent int, known bool) {
	if reading == nil || reading.Utilization == gpu.Unread {
		return 0, false
	}
	if shares {
		return min(reading.UtilizationOf(container), 100), true
	}
	return min(reading.Utilization, 100), true
}
