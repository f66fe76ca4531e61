package ports

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/sched"
)

// ReportPorts reports at once on which ports processes listen, so that the next try gets other ports.
func (n *Ports) ReportPorts() {
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	now, err := n.Outside(nil)
	if err == nil {
		err = n.AmendObservation(ctx, func(o *ledger.Observe) {
			o.Ports, o.Addresses, o.Mounts = now.Ports, now.Addresses, now.Mounts
		})
	}
	if err != nil {
		n.Log.Debug("listening ports not reported yet", "err", err)
		n.Kick()
	}
}

// Outside returns the ports on which processes listen that belong to no container, this machine's
// addresses, and its network file systems, as far as the ledger stores them. The containers are those of the cluster,
// the unmanaged containers that the ledger has for this node, and theirs.
func (n *Ports) Outside(theirs []ledger.UnmanagedContainer) (o ledger.Observe, err error) {
	listening, addresses, err := n.listening()
	if err != nil {
		return o, err
	}
	mounts, err := n.Cfg.Machine.Mounts(n.MountsElsewhere())
	if err != nil {
		return o, err
	}
	wanted := n.refusedPorts()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		granted := bound{}
		for _, p := range l.Live(n.Cfg.ID) {
			granted.add(&p.Grant)
		}
		if m := l.Node(n.Cfg.ID); m != nil {
			theirs = slices.Concat(theirs, m.Observed.Containers)
		}
		for i := range theirs {
			granted.add(&theirs[i].Grant)
		}
		n.addPublished(wanted, l)
		o.Ports, o.Addresses = slices.DeleteFunc(listening, func(s sched.Socket) bool {
			return granted.owns(s) || n.Cfg.OutgoingPorts.Has(s.Number) && !wanted[s.Port()]
		}), addresses
		o.Mounts = mounts
	})
	return o, nil
}

// bound has the sockets of containers, with the addresses that they are bound to.
type bound map[sched.Socket]bool

func (b bound) add(g *sched.Grant) {
	for _, one := range g.Ports {
		s := one.Socket()
		if sched.IsAllAddresses(s.IP) {
			s.IP = ""
		}
		b[s] = true
	}
}

// owns reports whether a listening socket belongs to one of the containers.
func (b bound) owns(s sched.Socket) bool {
	return b[s] || b[sched.Socket{Number: s.Number, Proto: s.Proto}]
}

// SurroundingsChanged reports whether processes listen on other ports than the ledger has, or the
// machine has other addresses or network file systems.
func (n *Ports) SurroundingsChanged() bool {
	now, err := n.Outside(nil)
	if err != nil {
		return false
	}
	var known ledger.Observe
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			known = m.Observed
		}
	})
	return !slices.Equal(now.Ports, known.Ports) || !slices.Equal(now.Addresses, known.Addresses) || !slices.Equal(now.Mounts, known.Mounts)
}

// BusyPorts returns the granted ports on which something already listens, as text, or "".
func (n *Ports) BusyPorts(p *ledger.Placement) string {
	if len(p.Grant.Ports) == 0 {
		return ""
	}
	n.ForwardPorts() // stops answering on them for other hosts
	listening, _, err := n.listening()
	if err != nil {
		n.Log.Warn("could not read the listening ports", "err", err)
		return ""
	}
	before := bound{} // ports of the container that this one replaces, which may still listen
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if old := l.Placement(p.Replaces); old != nil {
			before.add(&old.Grant)
		}
	})
	var taken sched.Held
	for _, s := range listening {
		if !before.owns(s) {
			taken.AddSocket(s)
		}
	}
	var busy []string
	for _, b := range p.Grant.Ports {
		n.WarnOfOutgoing("a published port", b.Host)
		if taken.HasSocket(b.Socket()) {
			n.noteRefused(b.Port())
			busy = append(busy, fmt.Sprintf("%d/%s", b.Host, b.Proto))
		}
	}
	return strings.Join(busy, ", ")
}
