package mesh

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// tunnelName is the one device in the tunnel's namespace. It has the host's inner address and the
// default route, and its socket is on the host. It is WireGuard's, or in plain mode a VXLAN device with the
// ID 0, which carries nothing but probes.
const tunnelName = "ddocker-tunnel"

// setUpTunnel returns the zero tunnel with an error.
func (w *work) setUpTunnel(l *layout) (tunnel, error) {
	t := tunnel{layout: l, mtus: l.fitMTUs(w.findLinkMTU(l))}
	link, err := w.ensureDevice(t)
	if err != nil {
		return tunnel{}, err
	}
	t.mode = w.modeOf(link)
	if link.Attrs().MTU != t.mtus.Tunnel {
		if err := w.step("set the tunnel's MTU", func() error { return w.inside.LinkSetMTU(link, t.mtus.Tunnel) }); err != nil {
			return tunnel{}, err
		}
	}
	if t.mode == Userspace && link.Attrs().TxQLen != tunQueue {
		if err := w.step("lengthen the tunnel's queue", func() error { return w.inside.LinkSetTxQLen(link, tunQueue) }); err != nil {
			return tunnel{}, err
		}
	}
	var strangers, quiet []peer
	if l.plain {
		err = w.setProbeRemotes(l, link)
	} else {
		strangers, quiet, err = w.configureWireGuard(t)
	}
	// WireGuard that is up before it is configured would open a random port.
	if err == nil {
		err = w.raiseLink(w.inside, link)
	}
	if err == nil {
		err = w.setAddress(link, l.inner(l.address))
	}
	if err != nil {
		return tunnel{}, err
	}
	w.greet(l, strangers)
	if err := w.keepAlive(quiet); err != nil {
		return tunnel{}, err
	}
	return t, nil
}

// findLinkMTU returns the least MTU of the routes to the peers, or Ethernet's if there is no route.
func (w *work) findLinkMTU(l *layout) int {
	ofDevice := map[int]int{}
	for _, link := range w.links {
		ofDevice[link.Attrs().Index] = link.Attrs().MTU
	}
	least := 0
	for _, p := range l.peers {
		routes, _ := w.host.RouteGet(p.Address.AsSlice()) // Probe shows a peer without a route
		for _, r := range routes {
			if mtu := cmp.Or(r.MTU, ofDevice[r.LinkIndex]); mtu > 0 && (least == 0 || mtu < least) {
				least = mtu
			}
		}
	}
	return cmp.Or(least, 1500)
}

// findDevice returns nil if the namespace has no device.
func (w *work) findDevice() (netlink.Link, error) {
	if w.inside == nil {
		return nil, nil
	}
	link, err := w.inside.LinkByName(tunnelName)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil, nil
	}
	return link, err
}

func (w *work) modeOf(link netlink.Link) Mode {
	switch link.(type) {
	case *netlink.Vxlan:
		return Plain
	case *netlink.Wireguard:
		return Kernel
	case *netlink.Tuntap:
		if w.userspace.Load() != nil {
			return Userspace
		}
	}
	return None
}

// ensureDevice keeps a device that suits the layout, and otherwise makes one.
func (w *work) ensureDevice(t tunnel) (netlink.Link, error) {
	link, err := w.findDevice()
	if err != nil {
		return nil, fmt.Errorf("look for %s: %w", tunnelName, err)
	}
	switch w.modeOf(link) {
	case Plain:
		if t.plain && t.fits(link.(*netlink.Vxlan)) {
			return link, nil
		}
	case Kernel, Userspace:
		if !t.plain {
			return link, nil
		}
	}
	if err := w.removeTunnel(); err != nil {
		return nil, err
	}
	// A device that is made from the host keeps its socket there. So it is never seen on the host.
	attrs := newAttrs(tunnelName)
	attrs.MTU, attrs.Namespace = t.mtus.Tunnel, w.inside.fd()
	err = w.step("make "+tunnelName, func() error {
		switch {
		case t.plain:
			// Peers remember this address, so a new device must have the same one.
			sum := sha256.Sum256(t.address.AsSlice())
			attrs.HardwareAddr = append(net.HardwareAddr{0x02}, sum[:5]...)
			return w.host.LinkAdd(t.newVXLAN(attrs, 0))
		case w.Ability().Userspace:
			u, err := startUserspace(w.namespace, t.mtus.Tunnel, w.log)
			w.userspace.Store(u)
			return err
		}
		return w.host.LinkAdd(&netlink.Wireguard{LinkAttrs: attrs})
	})
	if err != nil {
		return nil, err
	}
	return w.inside.LinkByName(tunnelName)
}

func (w *work) removeTunnel() error {
	w.stopUserspace()
	link, err := w.findDevice()
	if link == nil || err != nil {
		return err
	}
	return w.removeLink(w.inside, link)
}

func (w *work) setProbeRemotes(l *layout, link netlink.Link) error {
	entries, err := listForwarding(w.inside)
	if err != nil {
		return err
	}
	var remotes []netip.Addr
	for _, p := range l.peers {
		remotes = append(remotes, p.Address)
	}
	return w.setRemotes(w.inside, link, entries[link.Attrs().Index], remotes)
}

// setAddress gives the device this one address, and the default route.
func (w *work) setAddress(link netlink.Link, address netip.Addr) error {
	have, err := dump(func() ([]netlink.Addr, error) { return w.inside.AddrList(link, netlink.FAMILY_ALL) })
	if err != nil {
		return fmt.Errorf("list the tunnel's addresses: %w", err)
	}
	isWanted := func(a netlink.Addr) bool { return toAddr(a.IP) == address }
	for _, a := range have {
		if !isWanted(a) {
			if err := w.step("remove the tunnel's old address", func() error { return w.inside.AddrDel(link, &a) }); err != nil {
				return err
			}
		}
	}
	if !slices.ContainsFunc(have, isWanted) {
		a := &netlink.Addr{IPNet: toIPNet(address, address.BitLen()), Flags: unix.IFA_F_NODAD}
		if err := w.step("give the tunnel its address", func() error { return w.inside.AddrAdd(link, a) }); err != nil {
			return err
		}
	}
	all := netip.PrefixFrom(address, 0).Masked().Addr()
	route := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: toIPNet(all, 0), Scope: netlink.SCOPE_LINK}
	return w.step("add the tunnel's route", func() error { return ignore(w.inside.RouteAdd(route), unix.EEXIST) })
}
