// Package ports answers on this host for ports that containers publish on other hosts, and finds out which ports
// processes of this host have taken.
package ports

import (
	"fmt"
	"maps"
	"sync"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/sched"
)

// Ports does this host's work on ports.
type Ports struct {
	*host.Host

	relaying  sync.Mutex // guards Forwarded
	Forwarded ForwardedPorts

	// refused has the ports in the outgoing range that a container was granted while a process had them. Host.Mu guards it.
	refused map[sched.Port]bool
	warned  sync.Map // what WarnOfOutgoing has warned of
}

// New returns the Ports of a host.
func New(h *host.Host) *Ports { return &Ports{Host: h, refused: map[sched.Port]bool{}} }

// refusedPorts returns a copy of the ports that noteRefused has recorded.
func (n *Ports) refusedPorts() map[sched.Port]bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return maps.Clone(n.refused)
}

// addPublished adds the ports in this machine's outgoing range that containers publish on any host.
// On these ports and on refused ones, listening processes matter to the cluster. On the other ports
// of that range, programs come and go, and the cluster does not hear of them.
func (n *Ports) addPublished(ports map[sched.Port]bool, l *ledger.Ledger) {
	for _, p := range l.Publishers() {
		for _, b := range p.Grant.Ports {
			if n.Cfg.OutgoingPorts.Has(b.Host) {
				ports[b.Port()] = true
			}
		}
	}
}

// noteRefused records that a container was granted a port on which a process listens.
func (n *Ports) noteRefused(port sched.Port) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.refused[port] = true
}

// WarnOfOutgoing warns, once for each value of what, that a port may not be free when a container
// starts.
func (n *Ports) WarnOfOutgoing(what string, port uint16) {
	if !n.Cfg.OutgoingPorts.Has(port) {
		return
	}
	if _, said := n.warned.LoadOrStore(what, true); !said {
		n.Log.Warn(fmt.Sprintf("%s is in this machine's range for outgoing connections, so it may be in use when a container starts: choose a port below %d, or add it to net.ipv4.ip_local_reserved_ports",
			what, n.Cfg.OutgoingPorts.First), "port", port)
	}
}
