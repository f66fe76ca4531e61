package ledger

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// The ledger gives out the addresses of networks that can spread, and chooses none that a container has while others are free.
// An address belongs to one host: containers that ask for the same one are placed together, where the engine
// lets only one of them run. The exception is a container that compose recreates on another host, until it removes the old one.

// Endpoint is a container's part in a network that has a Span.
type Endpoint struct {
	Network string `json:"network"`
	// Addresses has one address for each subnet. In a command, they are kept if possible.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Asked are the addresses that the user has chosen. One outside the subnets is left to the engine.
	Asked []netip.Addr `json:"asked,omitempty"`
	// Aliases are its names besides the container's name and ID.
	Aliases []string `json:"aliases,omitempty"`
	// Links has the names of other containers, by the aliases under which this one alone knows them.
	Links map[string]string `json:"links,omitempty"`
}

// Mute takes the names of containers that have ended from networks that spread, or with Undo gives them back.
// Only the holder sends it.
type Mute struct {
	Node       string   `json:"node"`
	Placements []string `json:"placements"`
	Undo       bool     `json:"undo,omitempty"`
}

func (l *Ledger) mute(c *Mute) Result {
	for _, id := range c.Placements {
		if old := l.Placement(id); old != nil && old.Node == c.Node {
			p := *old
			p.Muted = !c.Undo
			l.replace(&p)
		}
	}
	return Result{}
}

// Endpoint returns the placement's endpoint on a network, or nil.
func (p *Placement) Endpoint(network string) *Endpoint { return findEndpoint(p.Endpoints, network) }

func findEndpoint(list []Endpoint, network string) *Endpoint {
	for i := range list {
		if list[i].Network == network {
			return &list[i]
		}
	}
	return nil
}

// Chosen returns the addresses that the cluster has chosen.
func (e *Endpoint) Chosen() []netip.Addr {
	return except(e.Addresses, func(a *netip.Addr) bool { return slices.Contains(e.Asked, *a) })
}

// ChosenAddresses returns the addresses that the cluster has chosen for the placement, by network.
func (p *Placement) ChosenAddresses() map[string][]netip.Addr {
	chosen := map[string][]netip.Addr{}
	for i := range p.Endpoints {
		chosen[p.Endpoints[i].Network] = p.Endpoints[i].Chosen()
	}
	return chosen
}

// addressKey is the key under which uses counts the placements that have an address of a network.
func addressKey(network string, a netip.Addr) objectKey {
	b := a.As16()
	return objectKey{"address", network + string(b[:])}
}

// findAddressHome returns a node other than skipped on which a container has the address, or "". The placement but, which may
// be nil, does not count.
func (l *Ledger) findAddressHome(network string, a netip.Addr, skipped string, but *Placement) (home string) {
	for node, users := range l.uses[addressKey(network, a)] {
		if but != nil && but.Node == node && but.hasAddress(network, a) {
			users--
		}
		if users > 0 && node != skipped {
			home = max(home, node)
		}
	}
	return home
}

func (p *Placement) hasAddress(network string, a netip.Addr) bool {
	e := p.Endpoint(network)
	return e != nil && slices.Contains(e.Addresses, a)
}

// findDonor returns the placement of the same compose service that passes its addresses on to the reservation, on any host, or nil.
func (l *Ledger) findDonor(c *Reserve) *Placement {
	old := l.Placement(c.Replaces)
	// In old logs, a recreated container could get other addresses on another host.
	if old == nil || l.replaysBelow(20) || c.Project == "" {
		return nil
	}
	if old.Project != c.Project || old.Labels[labelService] != c.Labels[labelService] {
		return nil
	}
	return old
}

// AddressTwin returns the container that p recreates, or that recreates p, if the two have an address in common. Otherwise it
// returns nil. Only one of them may run, which no engine can see to if they are on different hosts.
func (l *Ledger) AddressTwin(p *Placement) (twin *Placement) {
	for _, e := range p.Endpoints {
		for _, a := range e.Addresses {
			key := addressKey(e.Network, a)
			if l.uses.count(key) < 2 {
				continue
			}
			if old := l.Placement(p.Recreates); old != nil && old.hasAddress(e.Network, a) {
				return old
			}
			for node := range l.uses[key] {
				for _, q := range l.nodes[node].held {
					if q.Recreates == p.ID && q.hasAddress(e.Network, a) && (twin == nil || q.ID < twin.ID) {
						twin = q
					}
				}
			}
		}
	}
	return twin
}

// heldAddresses returns a function that reports whether a container has an address of the network, also one that
// is listed as lost.
func (l *Ledger) heldAddresses(network string) func(netip.Addr) bool {
	lost := map[netip.Addr]bool{}
	for i := range l.lost {
		if e := l.lost[i].Placement.Endpoint(network); e != nil && !l.lost[i].Quiet {
			for _, a := range e.Addresses {
				lost[a] = true
			}
		}
	}
	return func(a netip.Addr) bool { return lost[a] || l.uses.count(addressKey(network, a)) > 0 }
}

// isElsewhere reports whether a container on another node has the address, besides but, which may be nil.
func (l *Ledger) isElsewhere(network string, a netip.Addr, node string, but *Placement) bool {
	return l.findAddressHome(network, a, node, but) != ""
}

// grantEndpoints returns the endpoints of a reservation on the node. The container that it replaces in a
// compose project passes its addresses on.
func (l *Ledger) grantEndpoints(c *Reserve, node, replaces string) (list []Endpoint, refusal *Refusal) {
	donor := l.findDonor(c)
	for _, name := range c.Networks {
		request := Endpoint{Network: name}
		if e := findEndpoint(c.Endpoints, name); e != nil {
			request = *e
		}
		if old := cmp.Or(donor, l.Placement(replaces)); old != nil && c.Project != "" && old.Project == c.Project && old.Endpoint(name) != nil {
			request.Addresses = old.Endpoint(name).Chosen()
		}
		e, refusal := l.grantEndpoint(request, node, donor)
		if refusal != nil {
			return nil, refusal
		}
		list = append(list, e...)
	}
	return list, nil
}

// grantEndpoint returns the endpoint of a placement on the node, or none if the network has no Span. The placement may have
// the addresses of the donor, which may be nil.
func (l *Ledger) grantEndpoint(request Endpoint, node string, donor *Placement) ([]Endpoint, *Refusal) {
	o := l.Object(Network, request.Network)
	if o == nil || o.Span == nil {
		return nil, nil
	}
	span := o.Span
	if span.BlockOf(node) == NoBlock {
		if block := l.findBlock(o, node); block != NoBlock {
			span = span.with(node, block)
		}
	}
	e := request
	e.Addresses = nil
	for _, s := range span.Subnets {
		inFamily := func(a netip.Addr) bool { return a.Is4() == s.Prefix.Addr().Is4() }
		var a netip.Addr
		if at := slices.IndexFunc(request.Asked, inFamily); at >= 0 {
			if a = request.Asked[at]; !s.Prefix.Contains(a) {
				continue
			}
			if span.isGateway(a) || l.isElsewhere(o.Name, a, node, donor) {
				return nil, refuse(Conflict, "Address already in use: %s of network %s belongs to a gateway or to a container on another host", a, o.Name).Refusal
			}
		} else if at := slices.IndexFunc(request.Addresses, s.Prefix.Contains); at >= 0 && !l.isElsewhere(o.Name, request.Addresses[at], node, donor) {
			a = request.Addresses[at]
		} else if a = span.findAddress(s, l.heldAddresses(o.Name)); !a.IsValid() {
			a = l.findRestingAddress(o.Name, s, node)
		}
		if !a.IsValid() {
			return nil, refuse(Conflict, `no available addresses on network %s (%s): stopped containers keep theirs, see "ddocker ps -a --filter network=%s", or create a network with a larger --subnet`,
				o.Name, s.Prefix, o.Name).Refusal
		}
		e.Addresses = append(e.Addresses, a)
	}
	return []Endpoint{e}, nil
}

// isGateway reports whether the address is the gateway of a host.
func (s *Span) isGateway(a netip.Addr) bool {
	for block, node := range s.Blocks {
		if (block == 0 || node != "") && slices.Contains(s.Gateways(block), a) {
			return true
		}
	}
	return false
}

// findAddress returns the lowest address of the subnet that is free and in no host's block, or the zero address.
func (s *Span) findAddress(in Subnet, held func(netip.Addr) bool) netip.Addr {
	end, _ := in.extent(0)
	_, gateway := in.Block(0)
	for offset := 1; offset < end; offset++ {
		block := (end-offset-1)>>blockBits + 1
		if a := in.address(offset); a != gateway && s.holder(block) == "" && !held(a) {
			return a
		}
	}
	return netip.Addr{}
}

// findRestingAddress returns the lowest address of the subnet that only resting containers on the node have, or
// the zero address. It is the last resort, so that the history of sweeps does not use up a network.
func (l *Ledger) findRestingAddress(network string, in Subnet, node string) (lowest netip.Addr) {
	resting := map[netip.Addr]int{}
	for _, p := range l.nodes[node].held {
		if e := p.Endpoint(network); e != nil && p.State() == StateResting {
			for _, a := range e.Chosen() {
				resting[a]++
			}
		}
	}
	for use, n := range l.packed.addresses {
		if use.network == network && use.node == node {
			resting[use.address] += n
		}
	}
	for a, n := range resting {
		if in.Prefix.Contains(a) && n == l.uses.count(addressKey(network, a)) && (!lowest.IsValid() || a.Less(lowest)) {
			lowest = a
		}
	}
	return lowest
}

// sharedAddress returns an address of the group that a container outside it has, too. Users counts the group.
func (l *Ledger) sharedAddress(group []*Placement, users uses) (a netip.Addr, shared bool) {
	for _, p := range group {
		for _, e := range p.Endpoints {
			for _, a := range e.Addresses {
				if key := addressKey(e.Network, a); l.uses.count(key) > users.count(key) {
					return a, true
				}
			}
		}
	}
	return a, false
}

// keptEndpoints returns the endpoints that a placement keeps when it comes to its node without a check:
// those whose addresses are in their networks' subnets, and on no other host.
func (l *Ledger) keptEndpoints(p *Placement) []Endpoint {
	twin := l.AddressTwin(p)
	return except(p.Endpoints, func(e *Endpoint) bool {
		o := l.Object(Network, e.Network)
		if o == nil || o.Span == nil || !slices.Contains(p.Networks, e.Network) {
			return true
		}
		return slices.ContainsFunc(e.Addresses, func(a netip.Addr) bool { return !o.Span.contains(a) || l.isElsewhere(o.Name, a, p.Node, twin) })
	})
}

// OnNetwork returns the placements that have an endpoint on the network, sorted by ID. It leaves out jobs that
// rest and containers that wait, because these start only by a decision of the ledger.
func (l *Ledger) OnNetwork(o *Object) (list []*Placement) {
	byID := map[string]*Placement{}
	for node := range l.uses[o.key()] {
		for _, p := range l.nodes[node].held {
			if p.Endpoint(o.Name) != nil && !p.startsByLedger() {
				byID[p.ID] = p
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		list = append(list, byID[id])
	}
	return list
}

func (p *Placement) startsByLedger() bool { return p.Rests() && (p.Job != nil || p.Waits()) }

// SpreadOn returns the networks that containers use both on the node and on other hosts, sorted by name.
func (l *Ledger) SpreadOn(node string) (list []*Object) {
	n := l.nodes[node]
	if n == nil {
		return nil
	}
	names := map[string]bool{}
	for _, p := range n.held {
		for i := range p.Endpoints {
			if name := p.Endpoints[i].Network; !p.startsByLedger() && len(l.uses[objectKey{Network, name}]) > 1 {
				names[name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if o := l.Object(Network, name); o != nil && o.Span != nil {
			list = append(list, o)
		}
	}
	return list
}
