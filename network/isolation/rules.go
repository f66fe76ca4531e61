package isolation

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// TableName is the name of both tables: one for bridged frames, and one for routed packets.
const TableName = "ddocker-isolation"

// The marks of packets that go from the bridge to the same bridge. They end with the packet's entry into a container.
const (
	markDirect    = 0x0dd00001
	markPublished = 0x0dd00002
)

// translated is IPS_DST_NAT, the status of a connection to a published port.
const translated = 1 << 5

type rule = []expr.Any

// chain is a chain with its rules.
type chain struct {
	nftables.Chain
	rules []rule
}

func tables() (bridged, routed *nftables.Table) {
	return &nftables.Table{Name: TableName, Family: nftables.TableFamilyBridge}, &nftables.Table{Name: TableName, Family: nftables.TableFamilyINet}
}

// planChains returns all chains, each before those that lead to it. OnBridge matches the frames of the bridge.
func planChains(b Bridge, onBridge []rule) []chain {
	bridged, routed := tables()
	accept, drop := rule{&expr.Verdict{Kind: expr.VerdictAccept}}, rule{&expr.Verdict{Kind: expr.VerdictDrop}}
	hooked := func(table *nftables.Table, name string, kind nftables.ChainType, hook *nftables.ChainHook, priority nftables.ChainPriority, rules ...rule) chain {
		return chain{nftables.Chain{Table: table, Name: name, Type: kind, Hooknum: hook, Priority: &priority}, rules}
	}

	// nftables cannot compare two fields, but it can compare each of their bits with a constant.
	compare := chain{Chain: nftables.Chain{Table: bridged, Name: "same-owner"}}
	for bit := uint32(1); bit&ownerMask != 0; bit <<= 1 {
		compare.rules = append(compare.rules,
			slices.Concat(hasBits(expr.MetaKeyIIFGROUP, bit, bit), hasBits(expr.MetaKeyOIFGROUP, bit, 0), drop),
			slices.Concat(hasBits(expr.MetaKeyIIFGROUP, bit, 0), hasBits(expr.MetaKeyOIFGROUP, bit, bit), drop))
	}

	fromGroup := hasBits(expr.MetaKeyIIFGROUP, ^uint32(ownerMask), groupTag)
	toGroup := hasBits(expr.MetaKeyOIFGROUP, ^uint32(ownerMask), groupTag)
	forward := []rule{
		slices.Concat(compareMeta(expr.MetaKeyIIFNAME, expr.CmpOpNeq, []byte(portPrefix)), accept),
		slices.Concat(compareMeta(expr.MetaKeyOIFNAME, expr.CmpOpNeq, []byte(portPrefix)), accept),
		// A frame for the host comes here only if br_netfilter has translated a published port.
		slices.Concat(hasMeta(expr.MetaKeyPKTTYPE, []byte{unix.PACKET_HOST}), accept),
		slices.Concat(fromGroup, toGroup, rule{&expr.Verdict{Kind: expr.VerdictGoto, Chain: compare.Name}}),
		slices.Concat(fromGroup, drop),
		slices.Concat(toGroup, drop),
	}
	for _, match := range onBridge {
		forward = append(forward, slices.Concat(match, drop))
	}

	// The kernel takes one tag of VLAN 0 off before the rules see a frame, and would take further ones off afterwards.
	var entry []rule
	for _, tag := range []uint16{unix.ETH_P_8021Q, unix.ETH_P_8021AD} {
		entry = append(entry, slices.Concat(hasProtocol(tag), isKnownPort(), drop))
	}
	for _, match := range matchForged(b) {
		entry = append(entry, slices.Concat(match, drop))
	}

	// A container could also send through its gateway. br_netfilter shows bridged frames to the chain for routed packets too, but
	// only routed ones go on to the bridge's output. So the first marks, and the second drops.
	turnsBack := slices.Concat(hasMeta(expr.MetaKeyIIFNAME, deviceName(b.Name)), hasMeta(expr.MetaKeyOIFNAME, deviceName(b.Name)))
	isPublished := slices.Concat(rule{&expr.Ct{Key: expr.CtKeySTATUS, Register: 1}}, masked(number(translated), number(translated)))
	const late, beforeEngine = 1000, 99

	return []chain{
		compare,
		hooked(bridged, "prerouting", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, -200, entry...),
		hooked(bridged, "forward", nftables.ChainTypeFilter, nftables.ChainHookForward, -200, forward...),
		hooked(bridged, "output", nftables.ChainTypeFilter, nftables.ChainHookOutput, -200, slices.Concat(hasMeta(expr.MetaKeyMARK, number(markDirect)), drop)),
		hooked(routed, "forward", nftables.ChainTypeFilter, nftables.ChainHookForward, late,
			slices.Concat(turnsBack, isPublished, setMark(markPublished), accept),
			slices.Concat(turnsBack, setMark(markDirect))),
		// Without docker-proxy, the answer of a published port would go straight to the other container, and be dropped.
		hooked(routed, "postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, beforeEngine,
			slices.Concat(hasMeta(expr.MetaKeyMARK, number(markPublished)), rule{&expr.Masq{}})),
	}
}

// matchName matches the frames of a bridge exactly. The kernel needs the module nft_meta_bridge for it.
func matchName(b Bridge) []rule { return []rule{hasMeta(expr.MetaKeyBRIIIFNAME, deviceName(b.Name))} }

// matchAddresses matches the packets of a bridge on any kernel. If it has IPv6, that includes the link-local packets of other
// bridges, but for ICMP, with which neighbours find each other.
func matchAddresses(b Bridge) (matches []rule) {
	for _, subnet := range b.Subnets {
		fields := addressFields(subnet)
		for _, f := range fields {
			matches = append(matches, f.within(subnet))
		}
		if subnet.Addr().Is6() {
			isLinkLocal := fields[0].within(netip.MustParsePrefix("fe80::/10"))
			matches = append(matches, slices.Concat(isLinkLocal, compareMeta(expr.MetaKeyL4PROTO, expr.CmpOpNeq, []byte{unix.IPPROTO_ICMPV6})))
		}
	}
	return matches
}

// field is the place of an address in a packet.
type field struct {
	protocol uint16
	offset   uint32
	isSource bool
}

// addressFields returns where packets have the addresses of a subnet. The source of an IP packet comes first.
func addressFields(subnet netip.Prefix) []field {
	if subnet.Addr().Is6() {
		return []field{{unix.ETH_P_IPV6, 8, true}, {unix.ETH_P_IPV6, 24, false}}
	}
	return []field{{unix.ETH_P_IP, 12, true}, {unix.ETH_P_IP, 16, false}, {unix.ETH_P_ARP, 14, true}, {unix.ETH_P_ARP, 24, false}}
}

func (f field) load(subnet netip.Prefix, register uint32) expr.Any {
	return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: f.offset, Len: uint32(subnet.Addr().BitLen() / 8)}
}

func (f field) within(subnet netip.Prefix) rule {
	return slices.Concat(hasProtocol(f.protocol), rule{f.load(subnet, 1)},
		masked(net.CIDRMask(subnet.Bits(), subnet.Addr().BitLen()), subnet.Masked().Addr().AsSlice()))
}

func compareMeta(key expr.MetaKey, op expr.CmpOp, value []byte) rule {
	return rule{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Register: 1, Op: op, Data: value}}
}

func hasMeta(key expr.MetaKey, value []byte) rule { return compareMeta(key, expr.CmpOpEq, value) }

func hasProtocol(protocol uint16) rule {
	return hasMeta(expr.MetaKeyPROTOCOL, binary.BigEndian.AppendUint16(nil, protocol))
}

func hasBits(key expr.MetaKey, mask, value uint32) rule {
	return slices.Concat(rule{&expr.Meta{Key: key, Register: 1}}, masked(number(mask), number(value)))
}

// masked compares some bits of what was loaded last.
func masked(mask, value []byte) rule {
	return rule{
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))},
		&expr.Cmp{Register: 1, Data: value},
	}
}

func setMark(mark uint32) rule {
	return rule{&expr.Immediate{Register: 1, Data: number(mark)}, &expr.Meta{Key: expr.MetaKeyMARK, Register: 1, SourceRegister: true}}
}

func number(n uint32) []byte { return binary.NativeEndian.AppendUint32(nil, n) }

func deviceName(name string) []byte { return append([]byte(name), 0) }

// install replaces the rules with those for a bridge, and returns them.
func install(b Bridge, senders Senders) (chains []chain, err error) {
	for _, match := range []func(Bridge) []rule{matchName, matchAddresses} {
		chains = planChains(b, match(b))
		if err = replaceTables(chains, senders); err == nil {
			return chains, nil
		}
	}
	return nil, err
}

// replaceTables puts the chains in the place of both tables, in one transaction.
func replaceTables(chains []chain, senders Senders) error {
	var conn nftables.Conn
	bridged, routed := tables()
	for _, table := range []*nftables.Table{bridged, routed} {
		conn.DelTable(conn.AddTable(table)) // the removal of a missing table would fail
	}

	if len(chains) == 0 {
		return conn.Flush()
	}

	conn.AddTable(bridged)
	conn.AddTable(routed)
	if err := fillSets(&conn, senders); err != nil {
		return err
	}
	for _, c := range chains {
		conn.AddChain(&c.Chain)
		for _, r := range c.rules {
			conn.AddRule(&nftables.Rule{Table: c.Table, Chain: &c.Chain, Exprs: r})
		}
	}
	return conn.Flush()
}

// isInstalled reports whether the kernel has as many rules in each chain as it was given.
func isInstalled(chains []chain) bool {
	var conn nftables.Conn
	return len(chains) > 0 && !slices.ContainsFunc(chains, func(c chain) bool {
		rules, err := conn.GetRules(c.Table, &c.Chain)
		return err != nil || len(rules) != len(c.rules)
	})
}

// isUnsupported reports whether the kernel lacks a part of nftables.
func isUnsupported(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EPROTONOSUPPORT)
}
