package ports

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/internal/clock"
	"ddocker/network/relay"
	"ddocker/sched"
)

const (
	// relayPause is the shortest pause between two looks at the ports. After a slow look, the pause
	// is relayShare times as long as the look took, but at most a second. So this takes only a
	// small part of a core, even in the largest clusters.
	relayPause = 50 * time.Millisecond
	relayShare = 20
	// ForwardRetry is how long until a port is tried again that another process had. It is also how
	// long a port stays free that a container outside the cluster had: a user whose container could
	// not start for want of its port removes it and creates it again.
	ForwardRetry = 10 * time.Second
)

// ForwardedPorts has the ports on which this host answers for others, and the state from which they
// follow.
type ForwardedPorts struct {
	Published uint64
	host      *sched.Host // the ledger replaces it when processes or outside containers take ports here
	off       bool        // the settings have switched relays off
	replicas  liveness
	Open      []relay.Target
	Kept      []relay.Target
	missing   int                      // how many ports of Open another process has
	narrow    bool                     // some ports were opened at one address only
	served    map[sched.Socket]bool    // sockets on which processes of this host listen, or did
	outside   map[sched.Port]bool      // ports of containers outside the cluster
	left      map[sched.Port]time.Time // ports that such containers had, with the time when they were gone
}

// RelayLoop makes this host answer on the ports that containers publish on others, until ctx ends.
func (n *Ports) RelayLoop(ctx context.Context) {
	defer n.Cfg.Relay.Close()
	for {
		changed, verdicts := n.Cfg.Changed(), n.Cfg.Machines.Changed()
		began := time.Now()
		var again <-chan time.Time
		if missing := n.ForwardPorts(); missing > 0 {
			again = time.After(ForwardRetry)
		}
		if !clock.Sleep(ctx, min(max(relayPause, relayShare*time.Since(began)), time.Second)) {
			return
		}
		select {
		case <-changed:
		case <-verdicts:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// ForwardPorts makes this host answer on the ports that follow from this replica of the ledger. Ports that
// this host itself needs by then are free when it returns. It returns how many ports it could not
// open or must look at again later.
func (n *Ports) ForwardPorts() (missing int) {
	n.relaying.Lock()
	defer n.relaying.Unlock()
	fresh, now := false, time.Now()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		published, host, off := l.Published(), l.Host(n.Cfg.ID), l.Settings().RelaysOff()
		fresh = n.Forwarded.Published != published || n.Forwarded.host != host || n.Forwarded.off != off || len(n.Forwarded.left) > 0
		if fresh = fresh || n.Forwarded.replicas.isOutdated(l); fresh {
			n.Forwarded = ComputeForwarded(l, n.Cfg.ID, n.Cfg.Machines, &n.Forwarded, now)
			n.Forwarded.Published, n.Forwarded.host, n.Forwarded.off = published, host, off
		}
	})
	if fresh || n.Forwarded.missing > 0 {
		n.Forwarded.missing = n.Cfg.Relay.Set(n.Forwarded.Open, n.Forwarded.Kept)
	}
	if missing = n.Forwarded.missing; len(n.Forwarded.left) > 0 {
		missing++
	}
	return missing
}

// trackUnmanaged records which ports containers outside the cluster have on the node, and which
// ones they had until recently.
func (r *ForwardedPorts) trackUnmanaged(n *ledger.Node, before *ForwardedPorts, now time.Time) {
	r.outside, r.left = map[sched.Port]bool{}, map[sched.Port]time.Time{}
	for _, o := range n.Observed.Containers {
		for _, b := range o.Grant.Ports {
			r.outside[b.Port()] = true
		}
	}
	for port, gone := range before.left {
		if now.Sub(gone) < ForwardRetry && !r.outside[port] {
			r.left[port] = gone
		}
	}
	for port := range before.outside {
		if !r.outside[port] {
			r.left[port] = now
		}
	}
}

// ComputeForwarded returns the ports of containers on other hosts. Open are those on which self answers, Kept
// are the rest, whose existing connections continue. If self uses a port at all addresses, it
// answers for no other host on it. If it uses the port at some addresses, it answers only at the
// address by which the other nodes know it.
func ComputeForwarded(l *ledger.Ledger, self string, machines silence.Machines, before *ForwardedPorts, now time.Time) (r ForwardedPorts) {
	host := l.Host(self)
	if host == nil {
		return r // the cluster does not know yet which ports are taken here
	}
	own := hostOf(l.Node(self).Address)
	r.replicas = liveness{machines, map[string]bool{}}
	first, rest := firstOf(l, self, own, before.Open, r.replicas)
	delete(first, sched.Port{Number: l.Settings().MeshPort(), Proto: "udp"}) // or one container would take it from all networks
	if l.Settings().RelaysOff() {                                            // ports on the loopback stay: they are open to no other machine
		first, rest = nil, nil
	}
	r.Kept, r.served = rest, served(l.Node(self), before.served, first)
	r.trackUnmanaged(l.Node(self), before, now)
	var had sched.Held
	for s := range r.served {
		had.AddSocket(s)
	}
	r.Open, r.narrow = make([]relay.Target, 0, len(first)), before.narrow
	for port, all := range first {
		one, at := all, sched.Socket{Number: port.Number, Proto: port.Proto, IP: own}
		one.At = own
		if _, free := r.left[port]; free {
			r.Kept = append(r.Kept, all, one)
			continue
		}
		switch {
		case !host.Held.HasPort(port) && !had.HasPort(port):
			r.Open = append(r.Open, all)
		case !host.Held.HasSocket(at) && !had.HasSocket(at):
			r.Open, r.Kept, r.narrow = append(r.Open, one), append(r.Kept, all), true
			continue
		default:
			r.Kept = append(r.Kept, all)
		}
		if r.narrow { // existing connections at that address continue
			r.Kept = append(r.Kept, one)
		}
	}
	local := loopbacks(l, self)
	for _, to := range local {
		if slices.ContainsFunc(local, func(other relay.Target) bool { return r.replicas.mayStandIn(l, other, to) }) {
			r.Kept = append(r.Kept, to)
		} else if at := (sched.Socket{Number: to.Port.Number, Proto: to.Port.Proto, IP: to.At}); !host.Held.HasSocket(at) && !had.HasSocket(at) {
			r.Open = append(r.Open, to)
		}
	}
	return r
}

// loopbacks returns the ports on this host's loopback address that were requested through this
// host, for containers on other hosts.
func loopbacks(l *ledger.Ledger, self string) (list []relay.Target) {
	for n, p := range l.Publishers() {
		for _, b := range p.Grant.Ports {
			if p.Asked == self && n.Node != self && p.Container != "" && b.Proto == "tcp" && sched.IsLoopback(b.IP) {
				list = append(list, relay.Target{Port: b.Port(), Placement: p.ID, Node: n.Node, At: b.IP, Loopback: true})
			}
		}
	}
	return list
}

// firstOf returns, for each port that containers on other hosts publish, the container that self
// answers for: see isSooner. If that does not live, a replica stands in. Rest are the other containers
// with the same port. Ports that are bound to one address of their host are left out.
func firstOf(l *ledger.Ledger, self, own string, before []relay.Target, replicas liveness) (first map[sched.Port]relay.Target, rest []relay.Target) {
	answered := make(map[sched.Port]string, len(before)) // placements
	for _, to := range before {
		answered[to.Port] = to.Placement
	}
	sooner := func(to, other relay.Target) bool {
		return isSooner(l.Placement(to.Placement), l.Placement(other.Placement), self, answered[to.Port])
	}
	first = make(map[sched.Port]relay.Target, len(before))
	for n, p := range l.Publishers() {
		at := hostOf(n.Address)
		for _, b := range p.Grant.Ports {
			if n.Node == self || at == own || p.Container == "" || b.Proto == "sctp" || !answersAt(b.IP, at) {
				continue
			}
			to := relay.Target{Port: b.Port(), Placement: p.ID, Node: n.Node}
			other, taken := first[to.Port]
			if taken && !sooner(to, other) {
				to, other = other, to
			}
			if first[to.Port] = to; taken {
				rest = append(rest, other)
			}
		}
	}
	standIns := map[sched.Port]int{} // indices of rest
	for i, to := range rest {
		if best, found := standIns[to.Port]; replicas.mayStandIn(l, to, first[to.Port]) && (!found || sooner(to, rest[best])) {
			standIns[to.Port] = i
		}
	}
	for port, i := range standIns {
		first[port], rest[i] = rest[i], first[port]
	}
	return first, rest
}

// served returns the sockets on which processes of the host listen, and those on which they did. As
// long as a container elsewhere publishes the port, it stays free for a service that was stopped.
func served(n *ledger.Node, before map[sched.Socket]bool, wanted map[sched.Port]relay.Target) map[sched.Socket]bool {
	all := map[sched.Socket]bool{}
	for _, s := range n.Observed.Ports {
		all[s] = true
	}
	for s := range before {
		if _, ok := wanted[s.Port()]; ok {
			all[s] = true
		}
	}
	return all
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// answersAt reports whether a port that is bound to an address of its host is open to everyone, and
// can be reached at the address that the cluster knows.
func answersAt(bound, at string) bool {
	if bound == "" {
		return true
	}
	b, err := netip.ParseAddr(bound)
	if err != nil || !b.IsUnspecified() {
		return false
	}
	a, err := netip.ParseAddr(at)
	return err == nil && a.Unmap().Is4() == b.Is4()
}

// listening returns the ports on which processes listen, and the machine's addresses. It leaves out
// the ports on which this agent answers for other hosts, because the agent gives them up when this
// host needs them.
func (n *Ports) listening() (ports []sched.Socket, addresses []string, err error) {
	relayed := bound(n.Cfg.Relay.Ports())
	ports, addresses, err = n.Cfg.Machine.Listening()
	maps.Copy(relayed, n.Cfg.Relay.Ports()) // and those that were opened in the meantime
	return slices.DeleteFunc(ports, relayed.owns), addresses, err
}
