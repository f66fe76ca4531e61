package mesh

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// work is one call of Apply.
type work struct {
	*Mesh
	ctx    context.Context
	host   *stack
	inside *stack         // the tunnel's namespace; nil while there is none
	links  []netlink.Link // the host's devices at the start, without those removed since
}

func (m *Mesh) beginWork(ctx context.Context) (_ *work, err error) {
	w := &work{Mesh: m, ctx: ctx}
	if w.host, err = openStack(); err != nil {
		return nil, fmt.Errorf("open the host's network namespace: %w", err)
	}
	if w.links, err = dump(w.host.LinkList); err != nil {
		w.close()
		return nil, fmt.Errorf("list the host's network devices: %w", err)
	}
	if err := w.openNamespace(); err != nil && !errors.Is(err, errNoNamespace) {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *work) close() {
	w.host.close()
	if w.inside != nil {
		w.inside.close()
	}
}

// step makes one change, unless the context has ended. Every change is a step, so that tests can
// stop between any two.
func (w *work) step(what string, change func() error) error {
	err := w.ctx.Err()
	if err == nil {
		err = change()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func (w *work) removeLink(s *stack, link netlink.Link) error {
	return w.step("remove "+link.Attrs().Name, func() error { return ignore(s.LinkDel(link), unix.ENODEV) })
}

// raiseLink sets a device up, without an IPv6 link-local address.
func (w *work) raiseLink(s *stack, link netlink.Link) error {
	if link.Attrs().Flags&net.FlagUp != 0 {
		return nil
	}
	const none = 1 // IN6_ADDR_GEN_MODE_NONE
	err := w.step("keep addresses off "+link.Attrs().Name, func() error {
		// These errors mean that the kernel or the device has no IPv6.
		return ignore(s.LinkSetIP6AddrGenMode(link, none), unix.EAFNOSUPPORT, unix.EOPNOTSUPP)
	})
	if err != nil {
		return err
	}
	return w.step("set "+link.Attrs().Name+" up", func() error { return s.LinkSetUp(link) })
}

// dump repeats a listing that a change has interrupted, as the start of any container can.
func dump[T any](list func() ([]T, error)) (all []T, err error) {
	for range 20 {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}

func ignore(err error, harmless ...error) error {
	for _, h := range harmless {
		if errors.Is(err, h) {
			return nil
		}
	}
	return err
}

func toAddr(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

func toIPNet(a netip.Addr, bits int) *net.IPNet {
	return &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(bits, a.BitLen())}
}
