package names

import (
	"encoding/binary"
	"fmt"
	"syscall"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

const (
	dnsPort = 53
	// ownedTable is NFT_TABLE_F_OWNER: the table ends with the netlink socket that made it.
	ownedTable = 2
	// The chains run before connection tracking, and before the engine's redirection at -100.
	zonePriority, natPriority = -300, -110
)

var (
	// resolverIP is the address of the engine's resolver in every container, and of ours.
	resolverIP = [4]byte{127, 0, 0, 11}
	// forwarderIP is the source of the queries that we pass on. They are not redirected.
	forwarderIP = [4]byte{127, 0, 0, 12}
)

// ports are those of a resolver's sockets.
type ports struct{ udp, tcp uint16 }

// table returns the name of the nftables table. An earlier table, whose socket systemd has yet to
// close, has another one.
func (p ports) table() string { return fmt.Sprintf("ddocker-%d", p.udp) }

// redirect adds the table that sends queries to the ports, through a netfilter socket.
//
// The kernel remembers where it has sent a flow. So redirected flows are tracked in a zone of their
// own: a program that keeps its socket follows at once when the table comes or goes.
func redirect(netfilter syscall.Conn, to ports) error {
	b := batch{table: to.table()}
	b.addTable(ownedTable)
	b.addChain("zone", "filter", zonePriority)
	b.addChain("redirect", "nat", natPriority)
	setZone := []expr.Any{
		&expr.Immediate{Register: 1, Data: binary.NativeEndian.AppendUint16(nil, to.udp)},
		&expr.Ct{Key: expr.CtKeyZONE, Register: 1, SourceRegister: true},
	}
	for protocol, port := range map[byte]uint16{unix.IPPROTO_UDP: to.udp, unix.IPPROTO_TCP: to.tcp} {
		fromClient := matchAddress(source, expr.CmpOpNeq, forwarderIP)
		query := matchResolver(destination, protocol, dnsPort)
		b.addRule("zone", fromClient, query, setZone)
		b.addRule("zone", matchResolver(source, protocol, port), setZone)
		b.addRule("redirect", fromClient, query, translateTo(port))
	}
	return b.commit(netfilter)
}

// unredirect removes the table at once, although systemd still has a copy of the socket.
func unredirect(netfilter syscall.Conn, to ports) error {
	var b batch
	b.add(unix.NFT_MSG_DELTABLE, func(e *netlink.AttributeEncoder) { e.String(unix.NFTA_TABLE_NAME, to.table()) })
	return b.commit(netfilter)
}

// side has the offsets of an address in the header of IPv4, and of a port in that of UDP or TCP.
type side struct{ address, port uint32 }

var source, destination = side{12, 0}, side{16, 2}

func matchAddress(s side, op expr.CmpOp, ip [4]byte) []expr.Any {
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: s.address, Len: 4},
		&expr.Cmp{Register: 1, Op: op, Data: ip[:]},
	}
}

func matchResolver(s side, protocol byte, port uint16) []expr.Any {
	return append(matchAddress(s, expr.CmpOpEq, resolverIP),
		&expr.Meta{Register: 1, Key: expr.MetaKeyL4PROTO},
		&expr.Cmp{Register: 1, Data: []byte{protocol}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: s.port, Len: 2},
		&expr.Cmp{Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)})
}

func translateTo(port uint16) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: 1, Data: resolverIP[:]},
		&expr.Immediate{Register: 2, Data: binary.BigEndian.AppendUint16(nil, port)},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1, RegProtoMin: 2},
	}
}
