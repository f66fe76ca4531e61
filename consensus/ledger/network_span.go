package ledger

import (
	"encoding/binary"
	"encoding/json"
	"net/netip"
	"slices"
)

// Span is what a network needs to spread over several hosts: subnets that are the same everywhere, and for
// each host a block of their addresses. A block has the host's gateway, and the addresses that its engine
// gives to containers from outside the cluster. A Span is never modified.
type Span struct {
	// VNI is the network's ID in VXLAN.
	VNI uint32 `json:"vni,omitempty"`
	// Subnets has one subnet for each IP version of the network.
	Subnets []Subnet `json:"subnets"`
	// Blocks has the node of each block, or "". Block 0 has the subnets' own gateways.
	Blocks []string `json:"blocks,omitempty"`
}

// Subnet is a subnet of a network.
type Subnet struct {
	Prefix  netip.Prefix `json:"prefix"`
	Gateway netip.Addr   `json:"gateway,omitzero"` // if the user has chosen one
	// Chosen says that the cluster chose the subnet, not the user.
	Chosen bool `json:"chosen,omitempty"`
}

// Sizes of subnets and blocks.
const (
	// MinHostBits is how many bits a subnet must leave for addresses, and usedHostBits how many of them are used.
	MinHostBits  = 6
	usedHostBits = 16
	blockBits    = 3
	// firstBlockShift makes block 0 a sixteenth of the subnet: most networks never have another one.
	firstBlockShift = 4
	maxVNI          = 1<<24 - 1
)

// NoBlock is the block of an instance whose subnets are not those of its network.
const NoBlock = -1

func (s Subnet) hostBits() int {
	return min(max(s.Prefix.Addr().BitLen()-s.Prefix.Bits(), 0), usedHostBits)
}

// address returns the address at an offset from the subnet's first one.
func (s Subnet) address(offset int) netip.Addr {
	b := s.Prefix.Addr().As16()
	binary.BigEndian.PutUint32(b[12:], binary.BigEndian.Uint32(b[12:])+uint32(offset))
	if s.Prefix.Addr().Is4() {
		return netip.AddrFrom16(b).Unmap()
	}
	return netip.AddrFrom16(b)
}

// extent returns the offset of a block and the bits of its size. Blocks are counted from the top down.
func (s Subnet) extent(block int) (offset, bits int) {
	bits = max(s.hostBits()-firstBlockShift, blockBits)
	offset = 1<<s.hostBits() - 1<<bits
	if block == 0 {
		return offset, bits
	}
	return offset - block<<blockBits, blockBits
}

// Block returns the addresses of a block, and the gateway of the host that has it.
func (s Subnet) Block(block int) (addresses netip.Prefix, gateway netip.Addr) {
	offset, bits := s.extent(block)
	first := s.address(offset)
	switch gateway = first.Next(); {
	case block == 0 && s.Gateway.IsValid():
		gateway = s.Gateway
	case block == 0:
		gateway = s.address(1)
	}
	return netip.PrefixFrom(first, first.BitLen()-bits), gateway
}

// isValid reports whether the subnet is large enough and has its gateway.
func (s Subnet) isValid() bool {
	return s.Prefix.IsValid() && s.Prefix == s.Prefix.Masked() && !s.Prefix.Addr().Is4In6() && s.hostBits() >= MinHostBits &&
		(!s.Gateway.IsValid() || s.Prefix.Contains(s.Gateway))
}

// IsValid reports whether a network with these subnets can spread.
func (s *Span) IsValid() bool {
	n := len(s.Subnets)
	return (n == 1 || n == 2 && s.Subnets[0].Prefix.Addr().Is4() != s.Subnets[1].Prefix.Addr().Is4()) &&
		!slices.ContainsFunc(s.Subnets, func(one Subnet) bool { return !one.isValid() })
}

// BlockOf returns the node's block, or NoBlock.
func (s *Span) BlockOf(node string) int { return slices.Index(s.Blocks, node) }

// maxBlocks returns how many blocks there can be. The lowest addresses belong to none.
func (s *Span) maxBlocks() int {
	most := 1 << usedHostBits
	for _, one := range s.Subnets {
		offset, _ := one.extent(0)
		most = min(most, offset>>blockBits)
	}
	return most
}

// FindBlock returns the block that has these ranges of addresses, one for each subnet, or NoBlock.
func (s *Span) FindBlock(ranges []netip.Prefix) int {
	for block := range s.maxBlocks() {
		lacks := func(one Subnet) bool {
			addresses, _ := one.Block(block)
			return !slices.Contains(ranges, addresses)
		}
		if !slices.ContainsFunc(s.Subnets, lacks) {
			return block
		}
	}
	return NoBlock
}

// Gateways returns the addresses of the host that has the block.
func (s *Span) Gateways(block int) (list []netip.Addr) {
	for _, one := range s.Subnets {
		_, gateway := one.Block(block)
		list = append(list, gateway)
	}
	return list
}

// contains reports whether an address is in one of the subnets.
func (s *Span) contains(a netip.Addr) bool {
	return slices.ContainsFunc(s.Subnets, func(one Subnet) bool { return one.Prefix.Contains(a) })
}

// overlaps reports whether a prefix has an address of one of the subnets.
func (s *Span) overlaps(p netip.Prefix) bool {
	return slices.ContainsFunc(s.Subnets, func(one Subnet) bool { return one.Prefix.Overlaps(p) })
}

// with returns a copy in which the node has this block and no other.
func (s *Span) with(node string, block int) *Span {
	n := *s
	n.Blocks = slices.Clone(s.Blocks)
	if had := s.BlockOf(node); had != NoBlock {
		n.Blocks[had] = ""
	}
	for len(n.Blocks) <= block {
		n.Blocks = append(n.Blocks, "")
	}
	n.Blocks[block] = node
	return &n
}

// holder returns the node that has the block, or "".
func (s *Span) holder(block int) string {
	if block >= len(s.Blocks) {
		return ""
	}
	return s.Blocks[block]
}

// Fits reports whether the node's engine has the object as it must be there.
func (o *Object) Fits(node string) bool {
	i, here := o.Instance(node)
	return here && (o.Span == nil || i.Block != NoBlock && i.Block == o.Span.BlockOf(node))
}

// findBlock returns the block for a node that has none, or NoBlock. A network that moves as a whole takes
// block 0 along, so that its gateway stays the same.
func (l *Ledger) findBlock(o *Object, node string) int {
	s := o.Span
	idle := func(block int) bool { return !l.UsedOn(o, s.holder(block)) }
	away := func(block int) bool { return s.holder(block) != "" && l.nodes[s.holder(block)] == nil } // it may join again
	if idle(0) && (!away(0) || l.uses.count(o.key()) == l.uses[o.key()][node]) {
		return 0
	}
	held, unused := l.heldAddresses(o.Name), NoBlock
	for block := 1; block < s.maxBlocks(); block++ {
		isTaken := func(one Subnet) bool {
			addresses, _ := one.Block(block)
			for a := addresses.Addr(); addresses.Contains(a); a = a.Next() {
				if a == one.Gateway || held(a) {
					return true
				}
			}
			return false
		}
		switch {
		case !idle(block), slices.ContainsFunc(s.Subnets, isTaken):
		case l.isFreeBlock(o, block):
			return block
		default:
			unused = block
		}
	}
	return unused
}

// isFreeBlock reports whether no engine has an instance with the block of an idle node, or may bring one back.
func (l *Ledger) isFreeBlock(o *Object, block int) bool {
	node := o.Span.holder(block)
	_, made := o.Instance(node)
	return node == "" || !made && !slices.ContainsFunc(l.lostObjects, func(lost LostObject) bool { return lost.Object.key() == o.key() && !lost.Quiet })
}

// giveBlock makes sure that a node has a block of the network, if one is left.
func (l *Ledger) giveBlock(network, node string) {
	o := l.Object(Network, network)
	if o == nil || o.Span == nil || o.Span.BlockOf(node) != NoBlock {
		return
	}
	if block := l.findBlock(o, node); block != NoBlock {
		l.setSpan(o, o.Span.with(node, block))
	}
}

// giveBlocks is giveBlock for the networks of a placement that is about to be added to its node.
func (l *Ledger) giveBlocks(p *Placement) {
	for _, name := range p.Networks {
		l.giveBlock(name, p.Node)
	}
}

func (l *Ledger) setSpan(o *Object, s *Span) {
	n := *o
	n.Span = s
	l.objects[o.key()] = &n
}

// adoptInstance returns the block of an instance that comes back to the node, and gives it to the node if no
// container uses it elsewhere. O is in the ledger.
func (l *Ledger) adoptInstance(o *Object, lost *LostObject, node string) (block int) {
	was := lost.Object.Span
	if o.Span == nil {
		return 0
	}
	if was == nil || len(lost.Object.On) == 0 || !slices.Equal(was.Subnets, o.Span.Subnets) {
		return NoBlock
	}
	block = lost.Object.On[0].Block
	if block >= 0 && block < o.Span.maxBlocks() && !l.UsedOn(o, o.Span.holder(block)) && !l.UsedOn(o, node) {
		l.setSpan(o, o.Span.with(node, block))
	}
	return block
}

// findVNI returns an ID that no network has. IDs follow the log, so that none is used again soon: a host that
// was cut off may still have a removed network.
func (l *Ledger) findVNI() uint32 {
	taken := map[uint32]bool{0: true}
	for _, o := range l.objects {
		if o.Span != nil {
			taken[o.Span.VNI] = true
		}
	}
	vni := uint32(l.index & maxVNI)
	for taken[vni] {
		vni = (vni + 1) & maxVNI
	}
	return vni
}

// SpecOn returns the body that creates the object on a node's engine, and its block. A node without a block
// gets an instance that reaches no other.
func (o *Object) SpecOn(node string) (body []byte, block int) {
	var top map[string]json.RawMessage
	if o.Span == nil || json.Unmarshal(o.Spec, &top) != nil || top == nil {
		return o.Spec, 0
	}
	type config struct {
		Subnet, IPRange netip.Prefix
		Gateway         netip.Addr
	}
	var ipam struct {
		Driver  string
		Options map[string]string
		Config  []config
	}
	json.Unmarshal(top["IPAM"], &struct{ Options *map[string]string }{&ipam.Options}) // none, or empty
	ipam.Driver, block = "default", max(o.Span.BlockOf(node), 0)
	for _, s := range o.Span.Subnets {
		addresses, gateway := s.Block(block)
		ipam.Config = append(ipam.Config, config{s.Prefix, addresses, gateway})
	}
	top["IPAM"], _ = json.Marshal(ipam) // these types always encode
	body, _ = json.Marshal(top)
	return body, block
}
