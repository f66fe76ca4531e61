package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Route is a range of addresses that means something on this host.
type Route struct {
	Prefix netip.Prefix `json:"prefix"`
	// Device is empty for a route that has none, or several.
	Device string `json:"device,omitempty"`
}

// Routes returns the host's routes of all tables and the subnets of its devices, sorted. It leaves
// out default routes and their halves, loopback, link-local and multicast. It does not need root.
func Routes() ([]Route, error) {
	links, linksErr := dump(netlink.LinkList)
	addresses, addressesErr := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	routes, routesErr := dump(func() ([]netlink.Route, error) {
		return netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
	})
	if err := errors.Join(linksErr, addressesErr, routesErr); err != nil {
		return nil, fmt.Errorf("list the host's routes: %w", err)
	}
	names := map[int]string{}
	for _, link := range links {
		names[link.Attrs().Index] = link.Attrs().Name
	}
	var found []Route
	add := func(n *net.IPNet, device int) {
		if n == nil {
			return
		}
		bits, _ := n.Mask.Size()
		if p := netip.PrefixFrom(toAddr(n.IP), bits).Masked(); occupies(p) {
			found = append(found, Route{p, names[device]})
		}
	}
	for _, a := range addresses {
		add(a.IPNet, a.LinkIndex)
	}
	for _, r := range routes {
		if r.Table != unix.RT_TABLE_LOCAL && r.Type != unix.RTN_THROW {
			add(r.Dst, r.LinkIndex)
		}
	}
	slices.SortFunc(found, func(a, b Route) int { return cmp.Or(a.Prefix.Compare(b.Prefix), cmp.Compare(a.Device, b.Device)) })
	return slices.Compact(found), nil
}

// occupies reports whether a network must keep clear of a prefix. VPNs replace the default route
// with a few very wide ones, such as 0.0.0.0/1 and fc00::/7.
func occupies(p netip.Prefix) bool {
	a, widest := p.Addr(), 8
	if a.Is6() {
		widest = 16
	}
	return p.Bits() >= widest && a.IsGlobalUnicast()
}
