package networks

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/network/mesh"
	"ddocker/network/mesh/names"
)

// plan is what a host needs for the networks that spread over it and others.
type plan struct {
	Mesh  mesh.Plan   `json:"mesh"`
	Names names.Table `json:"names"`
}

// makePlan returns the plan of a node. Awake has its containers that may run although they rest.
func makePlan(l *ledger.Ledger, self string, awake map[string]bool) (p plan) {
	peers, clients := map[string]mesh.Peer{}, map[string]*ledger.Placement{}
	for _, o := range l.SpreadOn(self) {
		if !o.Fits(self) || !takesPart(l, o, self) {
			continue
		}
		others := map[string]bool{}
		members := slices.DeleteFunc(l.OnNetwork(o), func(m *ledger.Placement) bool { return !takesPart(l, o, m.Node) })
		for _, m := range members {
			if m.Node != self {
				others[m.Node] = true
			}
		}
		if len(others) == 0 {
			continue
		}
		for node := range others {
			n := l.Node(node)
			peers[node] = mesh.Peer{Node: node, Name: n.Name, Address: addressOf(n), Key: n.Survey.Key}
		}
		for _, m := range members {
			if m.Node == self && m.IsMade() && (!m.Rests() || awake[m.Container]) {
				clients[m.ID] = m
			}
		}
		here, _ := o.Instance(self)
		p.Mesh.Networks = append(p.Mesh.Networks, mesh.Network{Name: o.Name, VNI: o.Span.VNI, Bridge: engine.BridgeName(here.ID), Peers: slices.Sorted(maps.Keys(others))})
	}
	if len(peers) == 0 {
		return plan{}
	}
	s := l.Settings()
	p.Mesh.Plain, p.Mesh.Port, p.Mesh.Address = s.NetworkPlain, s.MeshPort(), addressOf(l.Node(self))
	p.Mesh.Peers = slices.SortedFunc(maps.Values(peers), func(a, b mesh.Peer) int { return cmp.Compare(a.Node, b.Node) })
	p.Names = makeTable(l, self, clients)
	return p
}

// takesPart reports whether the containers of a node can reach the network's other hosts, or will when its engine
// has the network.
func takesPart(l *ledger.Ledger, o *ledger.Object, node string) bool {
	return l.Node(node).WhyUnable() == "" && o.Span.BlockOf(node) != ledger.NoBlock
}

func addressOf(n *ledger.Node) netip.Addr {
	at, _ := netip.ParseAddrPort(n.Address) // agents advertise no names
	return at.Addr().Unmap()
}

// makeTable returns the names for the clients. It has their networks that have not spread, too, so that a name
// which two networks have means the same as on one engine.
func makeTable(l *ledger.Ledger, self string, clients map[string]*ledger.Placement) (t names.Table) {
	all, internal := map[string]*ledger.Object{}, map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(clients)) {
		c := names.Client{Container: clients[id].Container}
		for _, e := range clients[id].Endpoints {
			o := l.Object(ledger.Network, e.Network)
			if o == nil || o.Span == nil || !o.Fits(self) {
				continue
			}
			if all[o.Name] == nil && isInternal(o) {
				internal[o.Name] = 1
			}
			all[o.Name] = o
			if c.Links == nil && len(e.Links) > 0 {
				c.Links = map[string]string{}
			}
			maps.Copy(c.Links, e.Links)
			c.Networks, c.Gateways = append(c.Networks, o.Name), append(c.Gateways, o.Span.Gateways(o.Span.BlockOf(self))...)
		}
		slices.SortFunc(c.Networks, func(a, b string) int { return cmp.Or(internal[a]-internal[b], cmp.Compare(a, b)) })
		t.Clients = append(t.Clients, c)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		o, network := all[name], names.Network{Name: name}
		for _, m := range l.OnNetwork(o) {
			if !m.Muted && !m.Rests() && takesPart(l, o, m.Node) {
				network.Members = append(network.Members, names.Member{Node: m.Node, Names: namesOf(m, name), Addresses: m.Endpoint(name).Addresses})
			}
		}
		t.Networks = append(t.Networks, network)
	}
	return t
}

func isInternal(o *ledger.Object) bool {
	var spec struct{ Internal bool }
	return json.Unmarshal(o.Spec, &spec) == nil && spec.Internal
}

func namesOf(p *ledger.Placement, network string) []string {
	list := append([]string{p.Name}, p.Endpoint(network).Aliases...)
	if p.IsMade() {
		list = append(list, ledger.Short(p.Container))
	}
	for _, was := range p.Was { // one of them is its host name, unless that was given
		list = append(list, ledger.Short(was.ID))
	}
	return list
}

// peersOf returns the peers that share one of the networks.
func (p *plan) peersOf(networks []string) []mesh.Peer {
	shared := map[string]bool{}
	for _, n := range p.Mesh.Networks {
		for i := 0; slices.Contains(networks, n.Name) && i < len(n.Peers); i++ {
			shared[n.Peers[i]] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(p.Mesh.Peers), func(peer mesh.Peer) bool { return !shared[peer.Node] })
}

// serves reports whether the container is a client of the name server.
func (p *plan) serves(container string) bool {
	return slices.ContainsFunc(p.Names.Clients, func(c names.Client) bool { return c.Container == container })
}
