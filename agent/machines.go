package agent

import (
	"context"
	"errors"
	"syscall"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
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
