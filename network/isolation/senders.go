package isolation

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// With raw sockets, a container could send to the host in the name of another. It would get that one's packets, or have the host's
// answers go to that one's ports. So a port may use only its own addresses of the bridge's subnets, once they are known.

// Senders are the addresses of ports, by their indexes. The entry of a port that has ended does no harm.
type Senders map[int][]netip.Addr

// senderSet is a set of the bridged table with its elements.
type senderSet struct {
	nftables.Set
	elements []nftables.SetElement
}

const portsSet = "ports"

func addressSet(bits int) string { return fmt.Sprint("addresses-", bits) }

// planSets returns the set of known ports, and for each version of IP that of their addresses.
func planSets(senders Senders) []*senderSet {
	bridged, _ := tables()
	pairs := func(bits int, address nftables.SetDatatype) *senderSet {
		return &senderSet{Set: nftables.Set{Table: bridged, Name: addressSet(bits), KeyType: nftables.MustConcatSetType(nftables.TypeIFIndex, address)}}
	}
	ports := &senderSet{Set: nftables.Set{Table: bridged, Name: portsSet, KeyType: nftables.TypeIFIndex, KeyByteOrder: binaryutil.NativeEndian}}
	byBits := map[int]*senderSet{32: pairs(32, nftables.TypeIPAddr), 128: pairs(128, nftables.TypeIP6Addr)}

	for index, addresses := range senders {
		ports.elements = append(ports.elements, nftables.SetElement{Key: number(uint32(index))})
		for _, ip := range addresses {
			set := byBits[ip.BitLen()]
			set.elements = append(set.elements, nftables.SetElement{Key: append(number(uint32(index)), ip.AsSlice()...)})
		}
	}
	return []*senderSet{ports, byBits[32], byBits[128]}
}

func isKnownPort() rule {
	return rule{&expr.Meta{Key: expr.MetaKeyIIF, Register: 1}, &expr.Lookup{SourceRegister: 1, SetName: portsSet}}
}

// matchForged matches the packets with which a known port claims another's address.
func matchForged(b Bridge) (matches []rule) {
	for _, subnet := range b.Subnets {
		bits := subnet.Addr().BitLen()
		for _, f := range addressFields(subnet) {
			if f.isSource {
				matches = append(matches, slices.Concat(f.within(subnet), isKnownPort(), rule{
					&expr.Meta{Key: expr.MetaKeyIIF, Register: 1},
					f.load(subnet, unix.NFT_REG32_01), // right behind the index
					&expr.Lookup{SourceRegister: 1, SetName: addressSet(bits), Invert: true},
				}))
			}
		}
	}
	return matches
}

// fillSets adds to a transaction what makes the sets have the senders, and nothing else.
func fillSets(conn *nftables.Conn, senders Senders) error {
	for _, set := range planSets(senders) {
		if err := conn.AddSet(&set.Set, nil); err != nil {
			return err
		}
		conn.FlushSet(&set.Set)
		if len(set.elements) == 0 {
			continue
		}
		if err := conn.SetAddElements(&set.Set, set.elements); err != nil {
			return err
		}
	}
	return nil
}

func replaceSenders(senders Senders) error {
	var conn nftables.Conn
	if err := fillSets(&conn, senders); err != nil {
		return err
	}
	return conn.Flush()
}
