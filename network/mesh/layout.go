package mesh

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

const maxVNI = 1<<24 - 1

// layout is the part of a [Plan] that can be carried out.
type layout struct {
	plain    bool
	port     uint16
	address  netip.Addr
	peers    []peer
	segments []segment
}

type peer struct {
	Peer
	key wgtypes.Key // zero in plain mode
}

// segment is a network with the inner addresses of its other hosts.
type segment struct {
	Network
	remotes []netip.Addr
}

func (p Plan) empty() bool { return len(p.Peers) == 0 && len(p.Networks) == 0 }

// layOut checks a plan. It leaves out the peers and networks that are wrong, and returns an error
// for each. The layout is nil if nothing of the plan can be used.
func layOut(p Plan) (*layout, error) {
	l := &layout{plain: p.Plain, port: p.Port, address: p.Address.Unmap()}
	if err := checkAddress(l.address); err != nil {
		return nil, err
	}
	if l.port == 0 {
		return nil, errors.New("multi-host networks have no UDP port")
	}
	var errs []error
	known := map[string]bool{}
	addresses := map[string]netip.Addr{}
	takenAddresses := map[netip.Addr]string{l.inner(l.address): "this host"}
	takenKeys := map[wgtypes.Key]string{}
	for _, given := range p.Peers {
		known[given.Node] = true
		next, err := l.readPeer(given)
		inner := l.inner(next.Address)
		if other, taken := takenAddresses[inner]; err == nil && taken {
			err = fmt.Errorf("it has the address of %s, %s", other, inner)
		}
		if other, taken := takenKeys[next.key]; err == nil && taken && !l.plain {
			err = fmt.Errorf("it has the WireGuard key of %s, as after a copy of the data directory", other)
		}
		if err != nil {
			errs = append(errs, &PeerError{given, err})
			continue
		}
		takenAddresses[inner], takenKeys[next.key], addresses[next.Node] = next.Name, next.Name, inner
		l.peers = append(l.peers, next)
	}

	takenVNIs, takenBridges := map[uint32]bool{}, map[string]bool{}
	for _, n := range p.Networks {
		if n.VNI == 0 || n.VNI > maxVNI {
			errs = append(errs, &NetworkError{n, fmt.Errorf("VXLAN ID %d is not between 1 and %d", n.VNI, maxVNI)})
			continue
		}
		if takenVNIs[n.VNI] || takenBridges[n.Bridge] {
			errs = append(errs, &NetworkError{n, fmt.Errorf("another network has VXLAN ID %d or bridge %s", n.VNI, n.Bridge)})
			continue
		}
		takenVNIs[n.VNI], takenBridges[n.Bridge] = true, true
		s := segment{Network: n}
		for _, node := range n.Peers {
			if address, ok := addresses[node]; ok {
				s.remotes = append(s.remotes, address)
			} else if !known[node] {
				errs = append(errs, &NetworkError{n, fmt.Errorf("the address of node %s is not known", node)})
			}
		}
		l.segments = append(l.segments, s)
	}
	return l, errors.Join(errs...)
}

func (l *layout) readPeer(given Peer) (p peer, err error) {
	p.Peer, p.Address = given, given.Address.Unmap()
	if err := checkAddress(p.Address); err != nil {
		return p, err
	}
	if p.Address.Is4() != l.address.Is4() {
		return p, fmt.Errorf("it has %s and this host %s: hosts of one network must all use IPv4, or all IPv6", p.Address, l.address)
	}
	if !l.plain {
		if p.key, err = wgtypes.ParseKey(p.Key); err != nil {
			return p, errors.New("it has no valid WireGuard key")
		}
	}
	return p, nil
}

// inner returns the address that a host has for VXLAN and probes. That is its own, but inside
// WireGuard an IPv6 address is hashed into the reserved 240.0.0.0/5: the kernel does not fragment
// VXLAN over IPv6, and would drop containers' large IPv4 datagrams.
func (l *layout) inner(host netip.Addr) netip.Addr {
	if l.plain || host.Is4() {
		return host
	}
	sum := sha256.Sum256(host.AsSlice())
	return netip.AddrFrom4([4]byte{240 | sum[0]&7, sum[1], sum[2], sum[3]})
}

func checkAddress(a netip.Addr) error {
	if a.Zone() == "" && (a.IsGlobalUnicast() || a.Is4() && a.IsLinkLocalUnicast()) {
		return nil
	}
	return fmt.Errorf("multi-host networks cannot use the address %s", a)
}

// MTUs are the sizes of the largest IP packets, in bytes.
type MTUs struct {
	// Link is the least MTU of the routes to the peers.
	Link int `json:"link"`
	// Tunnel is what fits into WireGuard. In plain mode it is the size of a full probe.
	Tunnel int `json:"tunnel"`
	// Path is what a container can send to another host in one piece.
	Path int `json:"path"`
}

// fitMTUs subtracts the headers from a link's MTU.
func (l *layout) fitMTUs(link int) MTUs {
	const ip4, ip6, udp, wireGuard, frame, leastIPv6 = 20, 40, 8, 32, 8 + 14, 1280 // a frame has VXLAN's and Ethernet's header
	ip, least := ip4, 0
	if l.address.Is6() {
		ip, least = ip6, leastIPv6 // the kernel takes IPv6 away from a device with less
	}
	link = min(link, maxMTU)
	if l.plain {
		path := link - ip - udp - frame
		return MTUs{link, max(path, least), path}
	}
	tunnel := link - ip - udp - wireGuard
	return MTUs{link, tunnel, tunnel - ip4 - udp - frame}
}
