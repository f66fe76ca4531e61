package mesh

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// innerPort is VXLAN's UDP port in the tunnel's namespace.
	innerPort = 4789
	// maxMTU is the MTU of every port. A bridge takes the least MTU of its ports, so this one never
	// lowers it. VXLAN itself tells a sender what the path takes.
	maxMTU = 65535
	// maxLearned bounds what a container can make other hosts learn. Frames for further addresses are flooded.
	maxLearned = 1 << 16
)

func portName(vni uint32) string { return fmt.Sprintf("ddocker-%06x", vni) }

// portMAC is higher than a container's address, because a bridge without one of its own takes the
// lowest of its ports. udev replaces only addresses that the kernel has chosen.
func portMAC(vni uint32) net.HardwareAddr {
	return net.HardwareAddr{0xfe, 0xff, 0xff, byte(vni >> 16), byte(vni >> 8), byte(vni)}
}

// asPort recognises a port of this package by kind, name and MAC address, which it has from its
// first moment. The kernel takes an alias only in a second step.
func asPort(link netlink.Link) (*netlink.Vxlan, bool) {
	v, ok := link.(*netlink.Vxlan)
	return v, ok && v.Name == portName(uint32(v.VxlanId)) && bytes.Equal(v.HardwareAddr, portMAC(uint32(v.VxlanId)))
}

func newAttrs(name string) netlink.LinkAttrs {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	return attrs
}

// newVXLAN describes a device. Its socket will be in the namespace from which it is made. It keeps
// the kernel's default of UDP checksums, without which a receiver cannot merge packets (GRO).
func (l *layout) newVXLAN(attrs netlink.LinkAttrs, vni uint32) *netlink.Vxlan {
	v := &netlink.Vxlan{LinkAttrs: attrs, VxlanId: int(vni), SrcAddr: l.inner(l.address).AsSlice(), Port: innerPort, Learning: true, Limit: maxLearned}
	if l.plain {
		v.Port = int(l.port)
	}
	return v
}

// fits reports whether a device has the layout's address and UDP port, which cannot be changed.
func (l *layout) fits(v *netlink.Vxlan) bool {
	want := l.newVXLAN(v.LinkAttrs, 0)
	return v.SrcAddr.Equal(want.SrcAddr) && v.Port == want.Port && v.Learning
}

func (w *work) indexLinks() map[string]netlink.Link {
	byName := make(map[string]netlink.Link, len(w.links))
	for _, link := range w.links {
		byName[link.Attrs().Name] = link
	}
	return byName
}

// removePorts removes the ports that the layout lacks or wants otherwise. A port without a bridge
// goes too: it would hand its frames to the host.
func (w *work) removePorts(l *layout) error {
	byName, wanted := w.indexLinks(), map[string]bool{}
	for _, s := range l.segments {
		_, wanted[portName(s.VNI)] = byName[s.Bridge].(*netlink.Bridge)
	}
	var errs []error
	w.links = slices.DeleteFunc(w.links, func(link netlink.Link) bool {
		port, ours := asPort(link)
		if !ours {
			return false
		}
		socketInside := port.NetNsID >= 0
		if wanted[port.Name] && l.fits(port) && socketInside != l.plain && (l.plain || w.inside != nil) {
			return false
		}
		errs = append(errs, w.removeLink(w.host, port))
		return true
	})
	return errors.Join(errs...)
}

func (w *work) setUpPorts(l *layout) error {
	entries, err := listForwarding(w.host)
	if err != nil {
		return err
	}
	byName := w.indexLinks()
	var errs []error
	for _, s := range l.segments {
		if err := w.setUpPort(l, s, byName, entries); err != nil {
			errs = append(errs, &NetworkError{s.Network, explainPort(err, l.port)})
		}
	}
	return errors.Join(errs...)
}

func (w *work) setUpPort(l *layout, s segment, byName map[string]netlink.Link, entries map[int][]netlink.Neigh) (err error) {
	bridge, ok := byName[s.Bridge].(*netlink.Bridge)
	if !ok {
		return fmt.Errorf("%w: %s", ErrNoBridge, s.Bridge)
	}
	name := portName(s.VNI)
	port, exists := byName[name]
	if !exists {
		if port, err = w.makePort(l, s.VNI); err != nil {
			return err
		}
	} else if _, ours := asPort(port); !ours {
		return fmt.Errorf("another program's device has the name %s; see: ip -d link show %[1]s", name)
	}
	has := port.Attrs()
	if alias := aliasOf(s.Name); has.Alias != alias {
		if err := w.step("describe "+name, func() error { return w.host.LinkSetAlias(port, alias) }); err != nil {
			return err
		}
	}
	if err := w.setRemotes(w.host, port, entries[has.Index], s.remotes); err != nil {
		return err
	}
	if has.MasterIndex != bridge.Index {
		if err := w.step("attach "+name+" to "+s.Bridge, func() error { return w.host.LinkSetMaster(port, bridge) }); err != nil {
			return err
		}
	}
	return w.raiseLink(w.host, port)
}

// aliasOf returns what "ip link" shows beside a port. The kernel takes 255 bytes.
func aliasOf(network string) string {
	return "ddocker network " + strings.ToValidUTF8(network[:min(len(network), 200)], "")
}

func (w *work) makePort(l *layout, vni uint32) (netlink.Link, error) {
	attrs := newAttrs(portName(vni))
	attrs.MTU, attrs.HardwareAddr = maxMTU, portMAC(vni)
	from := w.host
	if !l.plain {
		from, attrs.Namespace = w.inside, w.host.fd()
	}
	if err := w.step("make "+attrs.Name, func() error { return from.LinkAdd(l.newVXLAN(attrs, vni)) }); err != nil {
		return nil, err
	}
	return w.host.LinkByName(attrs.Name)
}

// listForwarding returns the forwarding entries of VXLAN devices, by the device's index.
func listForwarding(s *stack) (map[int][]netlink.Neigh, error) {
	all, err := dump(func() ([]netlink.Neigh, error) { return s.NeighList(0, unix.AF_BRIDGE) })
	if err != nil {
		return nil, fmt.Errorf("list forwarding entries: %w", err)
	}
	byIndex := map[int][]netlink.Neigh{}
	for _, e := range all {
		if e.IP != nil {
			byIndex[e.LinkIndex] = append(byIndex[e.LinkIndex], e)
		}
	}
	return byIndex, nil
}

// setRemotes gives a VXLAN device one flooding entry for each remote host. It also removes what the
// device has learned of other hosts, which would send frames to an old address for five minutes.
func (w *work) setRemotes(s *stack, link netlink.Link, entries []netlink.Neigh, remotes []netip.Addr) error {
	everyone := make(net.HardwareAddr, 6)
	change := func(verb string, f func(*netlink.Neigh) error, mac net.HardwareAddr, to netip.Addr) error {
		return w.step(fmt.Sprintf("%s the entry of %s for %s", verb, link.Attrs().Name, to), func() error {
			return f(&netlink.Neigh{
				LinkIndex: link.Attrs().Index, Family: unix.AF_BRIDGE, Flags: netlink.NTF_SELF,
				State: netlink.NUD_PERMANENT | netlink.NUD_NOARP, HardwareAddr: mac, IP: to.AsSlice(),
			})
		})
	}
	flooded := make(map[netip.Addr]bool, len(remotes))
	for _, to := range remotes {
		flooded[to] = false
	}
	for _, e := range entries {
		to := toAddr(e.IP)
		if _, wanted := flooded[to]; !wanted {
			if err := change("remove", s.NeighDel, e.HardwareAddr, to); ignore(err, unix.ENOENT) != nil {
				return err
			}
		} else if bytes.Equal(e.HardwareAddr, everyone) {
			flooded[to] = true
		}
	}
	for _, to := range remotes {
		if !flooded[to] {
			if err := change("add", s.NeighAppend, everyone, to); err != nil {
				return err
			}
		}
	}
	return nil
}
