package names

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// announce makes the namespace of the calling thread known on the network of a gateway. The address
// may have been another container's, and old engines do not say that it has moved.
func announce(gateway netip.Addr) (err error) {
	const discardPort = 9
	if gateway.Is4() {
		// The datagram causes an ARP broadcast, which corrects all neighbours.
		err = sendTo(unix.AF_INET, unix.SOCK_DGRAM, 0, nil, &unix.SockaddrInet4{Addr: gateway.As4(), Port: discardPort})
	} else {
		err = errors.Join(advertise(gateway),
			sendTo(unix.AF_INET6, unix.SOCK_DGRAM, 0, nil, &unix.SockaddrInet6{Addr: gateway.As16(), Port: discardPort}))
	}
	if err != nil {
		return fmt.Errorf("gateway %s: %w", gateway, err)
	}
	return nil
}

// advertise sends a neighbour advertisement to all nodes (RFC 4861, 7.2.6). The solicitation that a
// datagram causes reaches only the gateway.
func advertise(gateway netip.Addr) error {
	const advertisement, override, linkAddressOption, ethernetSize = 136, 0x20, 2, 6
	routes, err := netlink.RouteGet(gateway.AsSlice())
	if err != nil || len(routes) == 0 || routes[0].Gw != nil { // not yet connected to that network
		return err
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil || len(link.Attrs().HardwareAddr) != ethernetSize {
		return err
	}
	message := slices.Concat[[]byte]([]byte{advertisement, 0, 0, 0, override, 0, 0, 0}, routes[0].Src.To16(),
		[]byte{linkAddressOption, 1}, link.Attrs().HardwareAddr)
	return sendTo(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6, message,
		&unix.SockaddrInet6{Addr: netip.IPv6LinkLocalAllNodes().As16(), ZoneId: uint32(routes[0].LinkIndex)})
}

func sendTo(domain, kind, protocol int, message []byte, to unix.Sockaddr) error {
	socket, err := newSocket(domain, kind, protocol)
	if err != nil {
		return err
	}
	defer socket.Close()
	return control(socket, func(fd int) error {
		if protocol == unix.IPPROTO_ICMPV6 { // neighbours accept no other hop limit
			if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255); err != nil {
				return err
			}
		}
		return unix.Sendto(fd, message, 0, to)
	})
}
