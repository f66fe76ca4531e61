package ledger

import (
	"fmt"
	"iter"

	"ddocker/sched"
)

// Publishers iterates over the placements that hold ports, with their nodes, in random order.
func (l *Ledger) Publishers() iter.Seq2[*Node, *Placement] {
	return func(yield func(*Node, *Placement) bool) {
		for _, n := range l.nodes {
			for _, p := range n.held {
				if len(p.Grant.Ports) > 0 && !yield(n, p) {
					return
				}
			}
		}
	}
}

// Published returns the log index of the last entry that changed which ports placements hold,
// which of these placements are confirmed, or the address of a node. A caller that follows the
// published ports can skip all other entries.
func (l *Ledger) Published() uint64 { return l.published }

// publish records that a placement was added, released or changed, if it holds ports.
func (l *Ledger) publish(p *Placement) {
	if len(p.Grant.Ports) > 0 {
		l.published = l.index
	}
}

// PortForwarders returns the nodes whose address already uses a port that the reservation names, for a
// container on another node. If a container was requested from one node and placed on another, the
// first node forwards the container's ports until the container ends. Taken contains these nodes
// for containers of other owners, each with a Shortage that names the port. Own contains them for
// containers of the same owner, who may reuse the port. The placement that the reservation
// replaces does not count.
func (l *Ledger) PortForwarders(c *Reserve) (taken map[string]sched.Shortage, own map[string]bool) {
	taken, own = map[string]sched.Shortage{}, map[string]bool{}
	named := map[sched.Port]int{} // index in the request of each port that some host holds
	for i := range c.Request.Ports {
		w := &c.Request.Ports[i]
		port := sched.Port{Number: w.Host, Proto: w.Proto}
		if w.Host != 0 && w.End == 0 && sched.IsAllAddresses(w.IP) && l.ports.count(port) > 0 {
			named[port] = i
		}
	}
	if len(named) == 0 || l.Settings().RelaysOff() {
		return taken, own
	}
	first := map[string]int{} // the first of the ports that a node lacks is reported
	for _, p := range l.placements {
		if p.Asked == "" || p.Asked == p.Node || p.ID == c.Replaces {
			continue
		}
		for _, b := range p.Grant.Ports {
			i, asked := named[b.Port()]
			if !asked || !sched.IsAllAddresses(b.IP) {
				continue
			}
			if p.Owner == c.Owner {
				own[p.Asked] = true
			} else if before, told := first[p.Asked]; !told || i < before {
				first[p.Asked] = i
			}
		}
	}
	for node, i := range first {
		w := &c.Request.Ports[i]
		what := fmt.Sprintf("port %d/%s: it forwards that port to a container on another host", w.Host, w.Proto)
		taken[node] = sched.Shortage{Host: l.NodeName(node), Kind: sched.NoPort, What: what}
	}
	return taken, own
}

// forwardersOf returns the nodes that [Ledger.PortForwarders] finds taken, for an existing container.
func (l *Ledger) forwardersOf(p *Placement) map[string]sched.Shortage {
	taken, _ := l.PortForwarders(&Reserve{Request: sched.Request{Ports: keptPorts(p)}, Owner: p.Owner, Replaces: p.ID})
	return taken
}

// MayBeRunning reports whether the placement, which may be nil, has a container of which the ledger does not know that it
// is stopped.
func (p *Placement) MayBeRunning() bool {
	hasPlace := p.IsMade() && !p.Rests()
	return hasPlace && !p.Stopped && !p.Muted && !p.IsFrozen()
}
