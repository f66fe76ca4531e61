package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"syscall"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/network/mesh"
	"ddocker/node/host"
)

// buildMachines builds the watch over the machines of the other nodes.
func (a *agent) buildMachines(spreading host.Spreading) {
	cfg := silence.Config{
		Self: a.ID.NodeID(), Gossip: a.Gossip, Knock: a.knock,
		Nodes: func() int { return ledger.See(a.Log, (*ledger.Ledger).NodeCount) },
		IsNode: func(node string) bool {
			_, known := a.AddressOf(node)
			return known && !a.members.IsRemoved(node)
		},
	}
	if spreading.Ping != nil { // packets of networks may pass while a firewall keeps the agents apart
		cfg.Pings = append(cfg.Pings, func(ctx context.Context, node string) bool { return spreading.Ping(ctx, node) == nil })
	}
	if a.Cfg.Machine == nil { // it is not simulated
		cfg.Pings = append(cfg.Pings, a.pingMachine)
	}
	a.machines = silence.New(cfg)
}

// knock reports whether a node's machine answers. Without an agent, its kernel refuses the connection. A knock that this
// agent lacks the descriptors to send must not count against the machine.
func (a *agent) knock(ctx context.Context, node string) bool {
	address, _ := a.AddressOf(node)
	c, err := a.Cfg.Net.Dial(ctx, address)
	if err == nil {
		c.Close()
	}
	return err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// pingMachine reports whether a node's machine answers a ping. That finds a machine that drops knocks: behind a firewall
// that hides closed ports, or when the connections to a frozen agent have filled its backlog. An address that the machine
// does not have itself is not pinged, because a router would answer in its place.
func (a *agent) pingMachine(ctx context.Context, node string) bool {
	text, _ := a.AddressOf(node)
	address, err := netip.ParseAddrPort(text)
	isOwn := err == nil && ledger.See(a.Log, func(l *ledger.Ledger) bool {
		n := l.Node(node)
		return n != nil && slices.Contains(n.Observed.Addresses, address.Addr().String())
	})
	return isOwn && mesh.Ping(ctx, address.Addr()) == nil
}

// carriesPackets reports whether the containers of a node can be reached on networks that spread. They need the node's
// agent only if its kernel has no WireGuard.
func (a *agent) carriesPackets(node string) bool {
	switch a.machines.Of(node).State {
	case silence.Answers:
		return true
	case silence.Silent:
		return false
	}
	return !ledger.See(a.Log, func(l *ledger.Ledger) bool { return l.TunnelsInAgent(node) })
}
