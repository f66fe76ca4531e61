package ledger

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
)

// Survey is what a node says about its part in networks that spread. As a command it replaces the former one.
// Only the node itself sends it.
type Survey struct {
	Node string `json:"node"`
	// Key is its public WireGuard key. Userspace says that its kernel has no WireGuard.
	Key       string `json:"key,omitempty"`
	Userspace bool   `json:"userspace,omitempty"`
	// Unable says why it cannot take part. It is empty if it can.
	Unable string `json:"unable,omitempty"`
	// RDMA says that it has an active port of InfiniBand or RoCE.
	RDMA bool `json:"rdma,omitempty"`
	// Taken has its routes and its engine's networks, without the subnets that the cluster chose.
	Taken []Taken `json:"taken,omitempty"`
	// Pools are its engine's default-address-pools.
	Pools []Pool `json:"pools,omitempty"`
}

// Taken is a range of addresses that is in use on a host.
type Taken struct {
	Prefix netip.Prefix `json:"prefix"`
	// Network is the name of the engine's network that has it, or empty for a route.
	Network string `json:"network,omitempty"`
}

// Pool is a range of IPv4 from which networks get subnets, with a prefix length of at least Bits.
type Pool struct {
	Base netip.Prefix `json:"base"`
	Bits int          `json:"bits,omitempty"`
}

// MaxTaken limits Survey.Taken.
const MaxTaken = 1024

// SubnetBits is the usual prefix length of a subnet that the cluster chooses.
const SubnetBits = 22

// AnySubnet returns the subnet in a [Define] that makes the ledger choose one of IPv4 with this prefix length.
func AnySubnet(bits int) Subnet {
	return Subnet{Prefix: netip.PrefixFrom(netip.IPv4Unspecified(), bits), Chosen: true}
}

func (l *Ledger) survey(c *Survey) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	n := *old
	n.Survey = c
	l.putNode(&n)
	return Result{}
}

// Pools returns the ranges from which a network with this home gets its subnet: that of the settings, those
// of the home's or another host's engine, or the upper half of the range that engines use from the bottom up.
func (l *Ledger) Pools(home string) []Pool {
	if pool := l.settings.NetworkPool; pool.IsValid() {
		return []Pool{{Base: pool}}
	}
	for _, n := range append([]*Node{l.nodes[home]}, l.Nodes()...) {
		if n != nil && n.Survey != nil && len(n.Survey.Pools) > 0 {
			return n.Survey.Pools
		}
	}
	return []Pool{{Base: netip.PrefixFrom(netip.AddrFrom4([4]byte{172, 24, 0, 0}), 13)}}
}

// FindSubnet returns the highest subnet of the pools that no host and no network uses, or false.
func (l *Ledger) FindSubnet(home string, bits int) (netip.Prefix, bool) {
	taken := l.takenRanges()
	slices.SortFunc(taken, func(a, b addressRange) int { return cmp.Compare(b.end, a.end) })
	for _, pool := range l.Pools(home) {
		bits := max(bits, pool.Bits, pool.Base.Bits())
		if !pool.Base.Addr().Is4() || bits > 32-MinHostBits {
			continue
		}
		all, size := rangeOf(pool.Base), int64(1)<<(32-bits)
		first := all.end - size
		for _, r := range taken {
			if r.end > first && r.first < first+size {
				first = r.first&^(size-1) - size
			}
		}
		if first >= all.first {
			return netip.PrefixFrom(netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, uint32(first)))), bits), true
		}
	}
	return netip.Prefix{}, false
}

// addressRange has the addresses of IPv4 from first to just before end.
type addressRange struct{ first, end int64 }

func rangeOf(p netip.Prefix) addressRange {
	first := int64(binary.BigEndian.Uint32(p.Masked().Addr().AsSlice()))
	return addressRange{first, first + 1<<(32-p.Bits())}
}

// takenRanges returns all ranges of IPv4 that hosts or networks use, or that lost networks may bring back.
func (l *Ledger) takenRanges() (taken []addressRange) {
	add := func(p netip.Prefix) {
		if p.IsValid() && p.Addr().Is4() {
			taken = append(taken, rangeOf(p))
		}
	}
	addSpan := func(s *Span) {
		for i := 0; s != nil && i < len(s.Subnets); i++ {
			add(s.Subnets[i].Prefix)
		}
	}
	for _, n := range l.nodes {
		for i := 0; n.Survey != nil && i < len(n.Survey.Taken); i++ {
			add(n.Survey.Taken[i].Prefix)
		}
	}
	for _, o := range l.objects {
		addSpan(o.Span)
	}
	for i := range l.lostObjects {
		addSpan(l.lostObjects[i].Object.Span)
	}
	for i := range l.lost {
		for _, o := range l.lost[i].Networks {
			addSpan(o.Span)
		}
	}
	for _, f := range l.leftovers {
		add(f.Subnet)
	}
	return taken
}

// chosenSubnet returns the subnet of IPv4 that the cluster chose for the object, if any.
func (o *Object) chosenSubnet() netip.Prefix {
	for i := 0; o.Span != nil && i < len(o.Span.Subnets); i++ {
		if s := o.Span.Subnets[i]; s.Chosen && s.Prefix.Addr().Is4() {
			return s.Prefix
		}
	}
	return netip.Prefix{}
}

// defineSpan returns the Span of a new network, or why it has none.
func (l *Ledger) defineSpan(c *Define) (*Span, Confinement) {
	if c.Kind != Network || len(c.Subnets) == 0 {
		return nil, c.Confined
	}
	if !slices.ContainsFunc(l.Nodes(), func(n *Node) bool { return n.Survey != nil }) {
		return nil, ConfinedEarly
	}
	s := &Span{VNI: l.findVNI(), Subnets: slices.Clone(c.Subnets), Blocks: []string{c.Home}}
	if !s.IsValid() {
		return nil, ConfinedAddresses
	}
	for i, one := range s.Subnets {
		if one != AnySubnet(one.Prefix.Bits()) {
			continue
		}
		var free bool
		if s.Subnets[i].Prefix, free = l.FindSubnet(c.Home, one.Prefix.Bits()); !free {
			return nil, ConfinedPool
		}
	}
	return s, ""
}
