package isolation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// TestMain runs root's tests in a network namespace of their own.
func TestMain(m *testing.M) {
	const inside = "DDOCKER_ISOLATION_TEST_INSIDE"
	if os.Geteuid() != 0 || os.Getenv(inside) != "" {
		os.Exit(m.Run())
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inside+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET}
	if err := cmd.Run(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// bench is a host with a guarded bridge "docker0" at 172.17.0.1 and fd17::1, and another bridge at 172.18.0.1 and fd18::1.
type bench struct {
	*Guard
	t      *testing.T
	bridge Bridge
	host   *box
}

// box is a container, or the host. It listens on UDP port 6006.
type box struct {
	t      *testing.T
	port   int
	four   netip.Addr
	six    netip.Addr
	local  netip.Addr // link-local
	calls  chan func()
	socket *net.UDPConn
}

func newBench(t *testing.T) *bench {
	if os.Geteuid() != 0 {
		if os.Getenv("CI") != "" {
			t.Fatal("not root: no rule was tested")
		}
		t.Skip("not root: NO RULE WAS TESTED")
	}
	must(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0), os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0),
		os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0))
	// Package net listens on IPv6 only if it finds ::1.
	must(t, netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}))
	for name, subnet := range map[string]int{"docker0": 17, "br-other": 18} {
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name, HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, byte(subnet)}}}
		must(t, netlink.LinkAdd(bridge), netlink.LinkSetUp(bridge), addAddresses(bridge, fmt.Sprintf("172.%d.0.1/16", subnet), fmt.Sprintf("fd%d::1/64", subnet)))
		t.Cleanup(func() { must(t, netlink.LinkDel(bridge)) })
	}

	b := &bench{Guard: New(filepath.Join(t.TempDir(), "bridge.json"), slog.New(slog.DiscardHandler)), t: t}
	b.bridge = Bridge{Name: "docker0", Subnets: []netip.Prefix{netip.MustParsePrefix("172.17.0.0/16"), netip.MustParsePrefix("fd17::/64")}}
	must(t, b.Protect(b.bridge, nil))
	t.Cleanup(func() { must(t, b.Remove()) })
	b.host = newBox(t, 17, 1, func() error { return nil })
	return b
}

func addAddresses(link netlink.Link, prefixes ...string) error {
	for _, prefix := range prefixes {
		a, err := netlink.ParseAddr(prefix)
		if err != nil {
			return err
		}
		a.Flags = unix.IFA_F_NODAD
		if err := netlink.AddrAdd(link, a); err != nil {
			return err
		}
	}
	return nil
}

// newBox starts a thread that calls prepare, and ends with the test.
func newBox(t *testing.T, subnet, number int, prepare func() error) *box {
	b := &box{t: t, calls: make(chan func()), local: netip.MustParseAddr(fmt.Sprintf("fe80::%d", number))}
	b.four, b.six = netip.MustParseAddr(fmt.Sprintf("172.%d.0.%d", subnet, number)), netip.MustParseAddr(fmt.Sprintf("fd%d::%d", subnet, number))
	go func() {
		runtime.LockOSThread()
		for call := range b.calls {
			call()
		}
	}()
	b.do(prepare)
	b.do(func() (err error) {
		b.socket, err = net.ListenUDP("udp", &net.UDPAddr{Port: 6006})
		return err
	})
	t.Cleanup(func() {
		close(b.calls)
		must(t, b.socket.Close())
	})
	return b
}

func (b *box) do(f func() error) {
	b.t.Helper()
	done := make(chan error)
	b.calls <- func() { done <- f() }
	must(b.t, <-done)
}

// start plugs a container into a bridge. Its port gets the group of the owner, if one is given.
func (b *bench) start(subnet, number int, owner ...string) *box {
	t := b.t
	var thread int
	c := newBox(t, subnet, number, func() error { thread = unix.Gettid(); return unix.Unshare(unix.CLONE_NEWNET) })
	bridge, err := netlink.LinkByName(map[int]string{17: "docker0", 18: "br-other"}[subnet])
	must(t, err)

	veth := netlink.NewVeth(netlink.NewLinkAttrs())
	veth.Name, veth.MasterIndex, veth.PeerName, veth.PeerNamespace = fmt.Sprintf("veth%d-%d", subnet, number), bridge.Attrs().Index, "eth0", netlink.NsPid(thread)
	must(t, netlink.LinkAdd(veth), netlink.LinkSetUp(veth))
	t.Cleanup(func() { must(t, netlink.LinkDel(veth)) })
	c.port = veth.Index
	for _, name := range owner {
		must(t, b.Assign(c.port, GroupOf(name)))
	}

	c.do(func() error {
		eth0, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return errors.Join(netlink.LinkSetUp(eth0), addAddresses(eth0, c.four.String()+"/16", c.six.String()+"/64", c.local.String()+"/64"))
	})
	return c
}

// reaches reports whether a datagram arrives at the other box. From is the source address, or zero.
func (b *box) reaches(other *box, from, to netip.Addr, patience time.Duration) bool {
	text := fmt.Sprint(time.Now().UnixNano())
	b.do(func() error {
		if to.IsLinkLocalUnicast() {
			eth0, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			to = to.WithZone(fmt.Sprint(eth0.Attrs().Index))
		}
		conn, err := net.DialUDP("udp", &net.UDPAddr{IP: from.AsSlice()}, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 6006)))
		if err != nil {
			return err
		}
		_, err = conn.Write([]byte(text))
		return errors.Join(err, conn.Close())
	})

	must(b.t, other.socket.SetReadDeadline(time.Now().Add(patience)))
	for buffer := make([]byte, 64); ; {
		if n, err := other.socket.Read(buffer); err != nil || string(buffer[:n]) == text {
			return err == nil
		}
	}
}

// wants checks whether the other box is reached at some addresses, by default at all of its own.
func (b *box) wants(isReached bool, other *box, at ...netip.Addr) {
	b.t.Helper()
	patience := 30 * time.Millisecond // the kernel delivers during the write
	if isReached {
		patience = 10 * time.Second // it may have to ask for the neighbour again
	}
	if at == nil {
		at = []netip.Addr{other.four, other.six, other.local}
	}
	for _, to := range at {
		if b.reaches(other, netip.Addr{}, to, patience) != isReached {
			b.t.Errorf("%s reaches %s: %t", b.four, to, !isReached)
		}
	}
}

func TestOnlyContainersOfOneOwnerReachEachOther(t *testing.T) {
	b := newBench(t)
	server, own, colleague := b.start(17, 2, "alice"), b.start(17, 3, "alice"), b.start(17, 4, "bob")
	unowned, unownedToo, step, stepToo := b.start(17, 5, ""), b.start(17, 6, ""), b.start(17, 7), b.start(17, 8)

	own.wants(true, server)
	unowned.wants(true, unownedToo)
	b.start(18, 2).wants(true, b.start(18, 3), netip.MustParseAddr("172.18.0.3"), netip.MustParseAddr("fd18::3"))
	for _, c := range []*box{colleague, unowned, step} {
		c.wants(false, server)
		server.wants(false, c)
		c.wants(false, stepToo)
		c.wants(true, b.host, b.host.four, b.host.six)
		b.host.wants(true, c, c.four, c.six)
	}

	must(t, b.Assign(server.port, GroupOf("bob")))
	own.wants(false, server)
	b.start(17, 9, "bob").wants(true, server)
}

func TestTheGatewayLeadsToNoOtherContainer(t *testing.T) {
	b := newBench(t)
	server, colleague := b.start(17, 2, "alice"), b.start(17, 3, "bob")
	for to, gateway := range map[netip.Addr]netip.Addr{server.four: b.host.four, server.six: b.host.six} {
		colleague.do(func() error {
			return netlink.RouteAdd(&netlink.Route{Dst: netlink.NewIPNet(to.AsSlice()), Gw: gateway.AsSlice()})
		})
	}
	colleague.wants(true, b.host, b.host.four, b.host.six)
	b.host.wants(true, server, server.four, server.six)
	colleague.wants(false, server, server.four, server.six)

	// Only the rules have stood in the way.
	must(t, b.Remove())
	colleague.wants(true, server, server.four, server.six)
}

func TestAKnownPortUsesOnlyItsOwnAddresses(t *testing.T) {
	b := newBench(t)
	c := b.start(17, 2, "bob")
	others := []netip.Addr{netip.MustParseAddr("172.17.0.9"), netip.MustParseAddr("fd17::9")}
	c.wants(true, b.host, b.host.four, b.host.six)
	c.do(func() error {
		eth0, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return addAddresses(eth0, "172.17.0.9/16", "fd17::9/64")
	})

	ports, err := b.Ports("docker0", func(int) bool { return false })
	if want := (Port{c.port, GroupOf("bob"), c.four}); err != nil || len(ports) != 1 || ports[0] != want {
		t.Fatalf("ports %v, %v; want %v", ports, err, want)
	}
	must(t, b.Protect(b.bridge, Senders{c.port: {c.four, c.six}}))
	for i, to := range []netip.Addr{b.host.four, b.host.six} {
		if own := []netip.Addr{c.four, c.six}[i]; !c.reaches(b.host, own, to, 10*time.Second) || c.reaches(b.host, others[i], to, 30*time.Millisecond) {
			t.Errorf("the host must hear %s, and not %s", own, others[i])
		}
	}
}

func TestRulesReturnAfterAFlushAndABootButNotAfterTheirRemoval(t *testing.T) {
	b := newBench(t)
	server, colleague := b.start(17, 2, "alice"), b.start(17, 3, "bob")
	flush := func() {
		var conn nftables.Conn
		conn.FlushRuleset()
		must(t, conn.Flush())
	}
	rules := b.chains

	flush()
	colleague.wants(true, server)
	must(t, New(b.file, b.log).Restore())
	colleague.wants(false, server)

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { b.Watch(ctx, func() {}); close(ended) }()
	for range 3 {
		flush()
		for end := time.Now().Add(10 * time.Second); !isInstalled(rules) && time.Now().Before(end); {
			runtime.Gosched()
		}
		colleague.wants(false, server)
	}
	cancel()
	<-ended

	must(t, b.Remove(), New(b.file, b.log).Restore())
	colleague.wants(true, server)
}
