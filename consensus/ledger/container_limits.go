package ledger

import "ddocker/sched"

// Limit changes the limits of a placement on its node. Only the holder sends it, twice for each
// change: with Keep before it tells the engine, and without Keep afterwards, with the limits that
// the engine then has.
type Limit struct {
	Placement string `json:"placement"`
	// MilliCPU, Cores and Memory are the new limits, as in a sched.Request.
	MilliCPU int64        `json:"milliCPU,omitempty"`
	Cores    sched.CPUSet `json:"cores,omitzero"`
	Memory   int64        `json:"memory,omitempty"`
	// Pin are the cores to grant. If it is empty, the placement keeps the cores that it has as far
	// as possible, and gets free ones if it needs more.
	Pin sched.CPUSet `json:"pin,omitzero"`
	// Keep makes the placement also hold what it held before, until the engine has applied the
	// change.
	Keep bool `json:"keep,omitempty"`
}

func (l *Ledger) limit(c *Limit) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return refuse(Unknown, releasedWords, c.Placement)
	}
	p := *old
	p.Request.MilliCPU, p.Request.Cores, p.Request.Memory = c.MilliCPU, c.Cores, c.Memory
	if err := p.Request.Check(); err != nil {
		return refuse(Invalid, "invalid limits for container %s: %v", p.Name, err)
	}
	if p.Rests() {
		return l.limitResting(&p)
	}
	n := l.nodes[p.Node]
	grant, shortage, ok := sched.Reallocate(l.without(n, p.ID), &old.Grant, &p.Request, c.Pin)
	if !ok {
		limits := sched.Request{MilliCPU: c.MilliCPU, Cores: c.Cores, Memory: c.Memory}
		return refuse(Full, "cannot change the limits of container %s to %s: %s (counting what the container already has as free)", p.Name, &limits, shortage)
	}
	p.Grant = *grant
	if c.Keep {
		p.Grant, p.Request = grant.Union(&old.Grant), old.Request
	}
	done := l.replace(&p)
	l.putNode(n)
	return done
}

// without returns the node's host as it would be without the given placement, and open for new
// containers.
func (l *Ledger) without(n *Node, placement string) *sched.Host {
	h := *n.host
	h.Unschedulable, h.Held = "", l.held(n, placement)
	if p := n.held[placement]; p != nil && !p.Grant.Share.IsZero() {
		h.GPUs = l.gpusWithout(n, placement, noPlacement)
	}
	return &h
}

// held returns the sum of what is held on a node, except by the placement but.
func (l *Ledger) held(n *Node, but string) sched.Held {
	held := l.heldOutside(n)
	l.addOtherSides(&held, n.Node, but)
	for id, p := range n.held {
		if id != but {
			p.addTo(&held)
		}
	}
	return held
}

// heldOutside returns the sum of what is held on a node outside the cluster.
func (l *Ledger) heldOutside(n *Node) sched.Held {
	// In old logs, a port counted as taken on all addresses of its host.
	held := sched.Held{Whole: l.replaysBelow(7)}
	for i := range l.displaced {
		if d := &l.displaced[i]; d.Node == n.Node {
			held.Add(d.Holds)
		}
	}
	for i := range n.Observed.Containers {
		held.AddOutside(&n.Observed.Containers[i].Grant)
	}
	for _, s := range n.Observed.Ports {
		held.AddSocket(s)
	}
	return held
}
