package objects

import (
	"context"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// recordFound records a network or volume that the engine has under the object's name, and returns its block.
func (n *Objects) recordFound(ctx context.Context, o *ledger.Object, id string) (block int, err error) {
	if o.Span != nil {
		list, err := n.Cfg.Engine.ListNetworks(ctx)
		if err != nil {
			return 0, err
		}
		block = ledger.NoBlock
		if at := slices.IndexFunc(list, func(network engine.Network) bool { return network.ID == id }); at >= 0 {
			block = o.Span.FindBlock(list[at].Ranges)
		}
	}
	return block, n.recordMade(ctx, o, ledger.Instance{ID: id, Found: true, Block: block})
}

// fitInstance reports whether what the engine has under the object's name will do. It removes a network that has
// another host's block by now, unless containers need it as it is.
func (n *Objects) fitInstance(ctx context.Context, o *ledger.Object, id string) (fits bool, err error) {
	block, err := n.recordFound(ctx, o, id)
	if _, want := o.SpecOn(n.Cfg.ID); err != nil || block == want {
		return true, err
	}
	if block == ledger.NoBlock {
		return false, host.Busy("host %s has a different network named %s", n.Cfg.Name, o.Name)
	}
	list, err := n.Cfg.Engine.Containers(ctx)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(list, func(c engine.Container) bool { return !c.Fresh && slices.Contains(c.Networks, o.Name) }) {
		return false, host.Busy(`network %s cannot be extended to host %s: containers there use it with the gateway of another host, see "ddocker ps -a --filter network=%[1]s"`, o.Name, n.Cfg.Name)
	}
	return false, n.Cfg.Engine.RemoveNetwork(ctx, id)
}

// JoinNetworks is for a container that is being connected to a network, or has just been. It returns an error if the
// other hosts cannot be reached, unless the user has chosen the container's host.
func (n *Objects) JoinNetworks(ctx context.Context, placement string) error {
	p := n.Placement(placement)
	if p == nil {
		return nil
	}
	if err := n.Networks.Join(ctx, p.ID); err != nil && !p.Apart {
		return &ledger.Refusal{Code: ledger.Conflict, Message: err.Error()}
	}
	n.Networks.Announce(ctx, p.Container)
	return nil
}

// PrepareNetworks makes the networks of a container ready for its start.
func (n *Objects) PrepareNetworks(p *ledger.Placement) error {
	if len(p.Endpoints) == 0 {
		return nil
	}
	if networks := (&ledger.Placement{Networks: p.Networks}); len(n.lacking(networks)) > 0 { // it has come back from a move that failed
		if err := n.Prepare(networks); err != nil {
			n.Log.Warn("a container may not reach the others on its networks", "container", p.Name, "err", err)
		}
	}
	if err := n.Networks.Prepare(n.Life, p.ID); err != nil {
		return &ledger.Refusal{Code: ledger.Conflict, Message: err.Error()}
	}
	return nil
}
