package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ddocker/internal/clock"
)

const (
	// addressPatience is how long a starting agent waits until the machine has an address. It is
	// shorter than the time that systemd gives a service to start.
	addressPatience = time.Minute
	addressPause    = time.Second // between two checks while there is no address
	addressWatch    = time.Minute // between two checks afterwards
)

// hostAddress is an IPv4 address of this machine, with its network interface.
type hostAddress struct {
	ip    netip.Addr
	iface string
}

// addressFinder finds the address at which other machines reach this one.
type addressFinder struct {
	sys   string                        // the kernel's directory of network interfaces
	list  func() ([]hostAddress, error) // returns the addresses of all interfaces that are up, except loopback
	route func(to string) netip.Addr    // returns the source address of packets to a host:port; zero without a route
	log   *slog.Logger
}

func newAddressFinder(log *slog.Logger) *addressFinder {
	return &addressFinder{"/sys/class/net", hostAddresses, sourceTo, log}
}

func hostAddresses() (list []hostAddress, err error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, i := range all {
		addrs, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 {
			continue // the interface may have disappeared since
		}
		for _, a := range addrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Is4() && prefix.Addr().IsGlobalUnicast() {
				list = append(list, hostAddress{prefix.Addr(), i.Name})
			}
		}
	}
	return list, nil
}

// sourceTo returns the source address of packets to a host:port. Connecting a UDP socket only asks
// the kernel for a route, and sends nothing.
func sourceTo(to string) netip.Addr {
	c, err := net.DialTimeout("udp4", to, DialTimeout)
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
}

// ownAddress returns the address to advertise. If the machine has none yet, as may happen at boot,
// it waits up to addressPatience. Member says whether this machine already belongs to a cluster.
func (f *addressFinder) ownAddress(ctx context.Context, peers []string, member bool) (string, error) {
	for began, warned := time.Now(), false; time.Since(began) < addressPatience; warned = true {
		ip, err := f.choose(peers, member)
		if err != nil || ip.IsValid() {
			return ip.String(), err
		}
		if !warned {
			f.log.Warn("waiting for an address that other machines can reach", "at most", addressPatience)
		}
		if !clock.Sleep(ctx, addressPause) {
			return "", ctx.Err()
		}
	}
	return "", errors.New("this machine has no address that other machines can reach: connect it to the network, or set --advertise")
}

// choose returns the address from which packets leave, or else the only address. It returns the
// zero Addr if there is none yet. Several addresses are an error, unless the machine is a member of
// a cluster: it then takes the first one, to start as it did before.
func (f *addressFinder) choose(peers []string, member bool) (own netip.Addr, err error) {
	all, err := f.list()
	if err != nil {
		return own, err
	}
	if own = f.outgoing(all, peers); own.IsValid() {
		return own, nil
	}
	all = slices.DeleteFunc(all, func(a hostAddress) bool { return f.isIsolatedBridge(a.iface) })
	likely := slices.DeleteFunc(slices.Clone(all), func(a hostAddress) bool { return !f.hasDevice(a.iface) })
	if len(likely) == 0 { // this machine may be a container itself, which has no devices
		likely = all
	}
	likely = slices.CompactFunc(likely, func(a, b hostAddress) bool { return a.iface == b.iface })
	switch len(likely) {
	case 0:
		return own, nil
	case 1:
		return likely[0].ip, nil
	}
	var words []string
	for _, a := range likely {
		words = append(words, fmt.Sprintf("%s (%s)", a.ip, a.iface))
	}
	err = fmt.Errorf("this machine has several addresses and no default route: set --advertise to the one that other hosts can reach: %s", strings.Join(words, ", "))
	if member {
		f.log.Warn(err.Error(), "taken", likely[0].ip)
		return likely[0].ip, nil
	}
	return own, err
}

// outgoing returns the source address of packets on the default route. Without a default route it
// returns that of packets to a peer, unless the address belongs to an isolated bridge. It returns
// the zero Addr if there is no such address.
func (f *addressFinder) outgoing(all []hostAddress, peers []string) netip.Addr {
	const anywhere = "192.0.2.1:9" // reserved for documentation: only the default route leads there
	if ip := f.route(anywhere); hasAddress(all, ip) {
		return ip
	}
	for _, to := range peers {
		ip := f.route(to)
		if slices.ContainsFunc(all, func(a hostAddress) bool { return a.ip == ip && !f.isIsolatedBridge(a.iface) }) {
			return ip
		}
	}
	return netip.Addr{}
}

func hasAddress(all []hostAddress, ip netip.Addr) bool {
	return slices.ContainsFunc(all, func(a hostAddress) bool { return a.ip == ip })
}

// isIsolatedBridge reports whether an interface is a bridge without a network device, such as
// docker0 or a bridge for virtual machines. Every machine may have the same address there.
func (f *addressFinder) isIsolatedBridge(name string) bool {
	return FileExists(filepath.Join(f.sys, name), "bridge") && !f.hasDevice(name)
}

// hasDevice reports whether an interface is a network device or is built on one, such as a bond, a
// VLAN or the bridge of a server.
func (f *addressFinder) hasDevice(name string) bool {
	if FileExists(filepath.Join(f.sys, name), "device") {
		return true
	}
	below, _ := filepath.Glob(filepath.Join(f.sys, name, "lower_*"))
	return slices.ContainsFunc(below, func(path string) bool {
		return f.hasDevice(strings.TrimPrefix(filepath.Base(path), "lower_"))
	})
}

// Watch returns an error if this machine has lost the address that the agent advertises. Two checks
// in a row must show the same new address. The agent uses that one after a restart. Watch returns
// nil when ctx ends.
func (f *addressFinder) Watch(ctx context.Context, own netip.Addr, peers func() []string) error {
	var moved, warned netip.Addr
	for clock.Sleep(ctx, addressWatch) {
		all, err := f.list()
		if err != nil {
			continue
		}
		now, kept := f.outgoing(all, peers()), hasAddress(all, own)
		switch {
		case !now.IsValid(), now == own:
			moved = netip.Addr{}
		case !kept && now == moved:
			return fmt.Errorf("this machine's address has changed from %s to %s: restart the agent (systemd does so by itself)", own, now)
		case !kept:
			moved = now
		case now != warned:
			warned = now
			f.log.Warn("packets to other hosts are not sent from the advertised address; if other hosts cannot reach this host, restart the agent or set --advertise",
				"advertised", own, "now", now)
		}
	}
	return nil
}
