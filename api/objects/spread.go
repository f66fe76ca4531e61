package objects

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// hideBlock shows a network's row as one engine would: with the network's own gateways, and without the host's block.
func hideBlock(r wire.Row, o *ledger.Object) {
	if o == nil || o.Span == nil || r["IPAM"] == nil {
		return
	}
	r["IPAM"] = wire.Edit(r["IPAM"], "Config/*", func(value []byte) []byte {
		var config wire.Row
		var is struct{ Subnet netip.Prefix }
		if json.Unmarshal(value, &config) != nil || json.Unmarshal(value, &is) != nil {
			return value
		}
		at := slices.IndexFunc(o.Span.Subnets, func(s ledger.Subnet) bool { return s.Prefix == is.Subnet })
		if at < 0 {
			return value
		}
		delete(config, "IPRange")
		config["Gateway"] = wire.Raw(o.Span.Gateways(0)[at])
		return wire.Raw(config)
	})
}

// checkSparesHosts refuses a subnet whose bridge would take the packets for a host of the cluster: one that has
// the host's address, and is no wider than that host's own network.
func (a *Objects) checkSparesHosts(subnets []ledger.Subnet) error {
	for _, n := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Nodes) {
		at, _ := netip.ParseAddrPort(n.Address)
		for _, s := range subnets {
			narrower := func(t ledger.Taken) bool { return t.Prefix.Contains(at.Addr()) && t.Prefix.Bits() > s.Prefix.Bits() }
			if n.Survey != nil && !s.Chosen && s.Prefix.Contains(at.Addr()) && !slices.ContainsFunc(n.Survey.Taken, narrower) {
				return wire.Invalid("subnet %s contains the address of host %s, which would become unreachable: choose another --subnet, or leave it out", s.Prefix, n.Name)
			}
		}
	}
	return nil
}

// askEndpoint returns what a container that is being connected asks for, or nil if the network cannot spread.
func (a *Objects) askEndpoint(ctx context.Context, t attachment) (*ledger.Endpoint, error) {
	o := t.network.Object
	if o.Span == nil {
		return nil, nil
	}
	var in struct{ Config struct{ Hostname string } }
	if body, err := a.Hosts.Get(ctx, t.container.Node, "/containers/"+t.container.Container+"/json", nil); err == nil {
		json.Unmarshal(body, &in) // without it, only the host name does not answer
	}
	e, err := request.Endpoint(o.Name, t.body["EndpointConfig"], in.Config.Hostname)
	if err != nil {
		return nil, wire.Invalid("%s", err)
	}
	for _, asked := range e.Asked { // engine 20.10 refuses it, too, but leaves it on the container
		if !slices.ContainsFunc(o.Span.Subnets, func(s ledger.Subnet) bool { return s.Prefix.Contains(asked) }) {
			return nil, wire.Invalid(`no subnet of network %s has the address %s: see "ddocker network inspect %[1]s"`, o.Name, asked)
		}
	}
	if had := t.container.Placement.Endpoint(o.Name); had != nil {
		e.Addresses = had.Addresses
	}
	return &e, nil
}

// writeAddresses puts the addresses that the ledger has chosen into the body of a connect.
func (a *Objects) writeAddresses(t attachment) (err error) {
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(t.container.Placement.ID) })
	if p == nil || p.Endpoint(t.network.Object.Name) == nil {
		return nil
	}
	t.body["EndpointConfig"], err = engine.WithAddresses(t.body["EndpointConfig"], p.Endpoint(t.network.Object.Name).Chosen())
	return err
}

// restoreEndpoint records the endpoint that a container had before a connect which its engine has refused.
func (a *Objects) restoreEndpoint(ctx context.Context, t attachment) {
	p, name := t.container.Placement, t.network.Object.Name
	if p == nil || p.Endpoint(name) == nil {
		return
	}
	if _, err := a.Decide(ctx, ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: name, Endpoint: p.Endpoint(name)}}); err != nil {
		a.Log.Warn("other hosts may have wrong names for a container", "container", p.Name, "network", name, "err", err)
	}
}

// findIdleHosts returns the other hosts of a network that can spread whose engines say that no container runs on it.
// As on one engine, stopped containers do not keep a network from being removed.
func (a *Objects) findIdleHosts(ctx context.Context, f Found) (idle []string) {
	if f.Object == nil || f.Object.Span == nil {
		return nil
	}
	for _, i := range f.Object.On {
		used := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.UsedOn(f.Object, i.Node) })
		if i.Node == f.Node || !used || !a.Hosts.Answers(i.Node) {
			continue
		}
		var in struct{ Containers wire.Row }
		if body, err := a.Hosts.Get(ctx, i.Node, pathOf(ledger.Network, i.ID), nil); err == nil && json.Unmarshal(body, &in) == nil && len(in.Containers) == 0 {
			idle = append(idle, i.Node)
		}
	}
	return idle
}

// isSpread reports whether containers use the network on several hosts.
func (a *Objects) isSpread(o *ledger.Object) bool {
	return o.Span != nil && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.HostsOf(o)) > 1 })
}
