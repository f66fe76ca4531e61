package mesh

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	lan4 = "192.0.2.%d/24"
	lan6 = "2001:db8::%d/64"
)

// inBothModes runs two subtests at once, also with -cpu 1: they mostly wait for the kernel.
func inBothModes(t *testing.T, test func(t *testing.T, plain bool)) {
	var wg sync.WaitGroup
	wg.Go(func() { t.Run("encrypted", func(t *testing.T) { test(t, false) }) })
	wg.Go(func() { t.Run("plain", func(t *testing.T) { test(t, true) }) })
	wg.Wait()
}

func TestContainersReachTheirOwnNetworkOnEveryHost(t *testing.T) {
	t.Parallel()
	for family, pattern := range map[string]string{"IPv4": lan4, "IPv6": lan6} {
		t.Run(family, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, plain bool) {
				_, hosts := newHosts(t, 3, pattern)
				// Both networks have the same IP and MAC addresses, on different hosts.
				a1, a2, a3 := hosts[0].start("br1", 1), hosts[1].start("br1", 2), hosts[2].start("br1", 3)
				b1, b2 := hosts[0].start("br2", 1), hosts[2].start("br2", 2)
				join(t, plain, 7723, hosts)
				a1.reach("172.31.0.2", 1, a2)
				b1.reach("172.31.0.2", 1, b2)
				a1.reach("172.31.0.2", 1, a2)
				if plain && pattern == lan6 {
					// The limit in docs/dev/cluster.md: fragments of IPv4 fit only once the sender knows the path's MTU.
					a3.stream("172.31.0.2")
					a2.stream("172.31.0.3")
				}
				a3.reach("172.31.0.2", 8000, a2)
				a1.reach("fd31::3", 8000, a3)
				a1.stream("172.31.0.3")
				b1.stream("fd31::2")

				status := hosts[0].Status()
				learned, err := a1.RouteGet(net.ParseIP("172.31.0.3"))
				must(t, err, hosts[0].ProbeMTU(patience(t), "h2"))
				if learned[0].MTU != status.MTU.Path {
					t.Errorf("the container has learned the MTU %d; status: %+v", learned[0].MTU, status)
				}
				if (status.Mode == Plain) != plain || len(status.Peers) != 2 || status.Peers[0].Handshake.IsZero() != plain || status.Error != "" {
					t.Errorf("status: %+v", status)
				}
			})
		})
	}
}

func TestTheHostStaysAsItWas(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 2, lan4)
	h := hosts[0]
	h.start("br1", 1)
	must(t, h.LinkSetMTU(h.link("h1br1c1"), 9000), h.LinkSetHardwareAddr(h.link("h1br1c1"), net.HardwareAddr{0xfe, 0xfe, 0, 0, 0, 1}))
	before := h.link("br1").Attrs()
	join(t, false, 7723, hosts)
	if after := h.link("br1").Attrs(); after.MTU != 9000 || !slices.Equal(after.HardwareAddr, before.HardwareAddr) {
		t.Errorf("the bridge had %s and MTU 9000, and has %s and %d", before.HardwareAddr, after.HardwareAddr, after.MTU)
	}
	if addresses, err := h.AddrList(h.link(portName(1)), netlink.FAMILY_ALL); err != nil || len(addresses) > 0 {
		t.Errorf("the port has the addresses %v (%v)", addresses, err)
	}
	for line := range strings.Lines(h.describe() + "\n") {
		if strings.HasPrefix(line, "socket") && !strings.HasSuffix(line, fmt.Sprintf(":%04X\n", 7723)) {
			t.Error("the host has another", line)
		}
	}
}

func TestInheritedForwardingIsStopped(t *testing.T) {
	must(t, newBox(t).ns.run(func() error {
		if err := errors.Join(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0), stopForwarding()); err != nil {
			return err
		}
		if value, err := os.ReadFile("/proc/sys/net/ipv4/ip_forward"); string(value) != "0\n" {
			return fmt.Errorf("a namespace still forwards: %q, %v", value, err)
		}
		return nil
	}))
}

func TestTrafficFollowsEveryChange(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		_, hosts := newHosts(t, 2, lan4)
		a, b := hosts[0].start("br1", 1), hosts[1].start("br1", 2)
		port, h := uint16(7723), hosts[1]
		for _, c := range []struct {
			name   string
			change func()
		}{
			{"start", func() {}},
			{"port", func() { port = innerPort }},
			{"address", func() {
				old, _ := netlink.ParseAddr("192.0.2.2/24")
				must(t, h.AddrDel(h.link("eth0"), old))
				h.addAddress("192.0.2.22/24")
				h.self.Address = netip.MustParseAddr("192.0.2.22")
			}},
			{"key", func() {
				must(t, os.Remove(h.config.KeyFile))
				h.restart()
				h.self.Key = h.Ability().Key
			}},
			{"bridge", func() {
				must(t, h.LinkDel(h.link("br1")))
				h.addBridge("br1")
				must(t, h.LinkSetMaster(h.link(b.name), h.link("br1")))
			}},
			{"MTU", func() {
				must(t, h.LinkSetMTU(h.link("eth0"), 1450), hosts[0].LinkSetMTU(hosts[0].link("eth0"), 1450))
			}},
			{"mode", func() { plain = !plain }},
		} {
			t.Log(c.name)
			c.change()
			join(t, plain, port, hosts)
			a.reach("172.31.0.2", 3000, b)
		}
		if mtu := h.Status().MTU; mtu.Link != 1450 {
			t.Errorf("%+v", mtu)
		}
	})
}

func TestAnAddressMovesAndAHostLeaves(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 3, lan4)
	a, old := hosts[0].start("br1", 1), hosts[1].start("br1", 2)
	join(t, true, 7723, hosts)
	a.reach("172.31.0.2", 1, old)
	must(t, old.LinkDel(old.link("eth0")))
	moved := hosts[2].start("br1", 2)
	moved.reach("172.31.0.1", 1, a) // any frame will do
	a.reach("172.31.0.2", 1, moved)

	must(t, hosts[2].apply(Plan{}))
	join(t, true, 7723, hosts[:2])
	entries, err := listForwarding(hosts[0].stack)
	must(t, err)
	for _, e := range entries[hosts[0].link(portName(1)).Attrs().Index] {
		if toAddr(e.IP) != hosts[1].self.Address {
			t.Errorf("frames for %s still go to %s", e.HardwareAddr, e.IP)
		}
	}
}

// countdown is a context that ends after a number of steps.
type countdown struct {
	context.Context
	left atomic.Int64
}

func afterSteps(n int64) *countdown {
	c := &countdown{Context: context.Background()}
	c.left.Store(n)
	return c
}

func (c *countdown) Err() error {
	if c.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

func TestANewAgentTakesOver(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		_, hosts := newHosts(t, 2, lan4)
		h := hosts[1]
		a, b := hosts[0].start("br1", 1), h.start("br1", 2)
		join(t, plain, 7723, hosts)
		a.reach("172.31.0.2", 1, b)
		before, index, mode := h.describe(), h.link(portName(1)).Attrs().Index, h.Status().Mode
		closed := h.Mesh
		h.restart()
		if err := closed.Apply(t.Context(), h.plan(plain, 7723, hosts)); !errors.Is(err, ErrClosed) {
			t.Error("after Close:", err)
		}
		if mode != Userspace {
			a.reach("172.31.0.2", 1, b)
			must(t, hosts[0].ProbeMTU(patience(t), "h2"))
		}
		// What is right gets only two steps, which change nothing: WireGuard's settings and the route.
		ctx := afterSteps(2)
		if mode == Userspace {
			must(t, h.apply(h.plan(plain, 7723, hosts)))
		}
		must(t, h.applyUntil(ctx, h.plan(plain, 7723, hosts)))
		if after := h.describe(); after != before || h.link(portName(1)).Attrs().Index != index {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
		a.reach("172.31.0.2", 1, b)
	})
}

func TestCallsMayOverlap(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 2, lan4)
	h := hosts[0]
	ctx, cancel := context.WithCancel(t.Context())
	var readers, writers sync.WaitGroup
	for _, p := range []Plan{h.plan(true, 7723, hosts), h.plan(false, 7723, hosts), {}, h.plan(false, 7724, hosts)} {
		readers.Go(func() { h.Probe(ctx, "h2") })
		writers.Go(func() {
			if err := h.apply(p); err != nil {
				t.Error(err, h.Status())
			}
			h.Status()
		})
	}
	writers.Wait()
	cancel()
	readers.Wait()
	join(t, true, 7723, hosts)
}

func TestALostMountIsRecreated(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 2, lan4)
	h := hosts[1]
	a, b := hosts[0].start("br1", 1), h.start("br1", 2)
	join(t, false, 7723, hosts)
	must(t, unix.Unmount(string(h.namespace), unix.MNT_DETACH))
	// The kernel's WireGuard frees the port only when the old namespace has ended.
	for ctx := patience(t); h.apply(h.plan(false, 7723, hosts)) != nil; {
		must(t, ctx.Err())
	}
	a.reach("172.31.0.2", 1, b)
}

func TestACrashAfterAnyStepIsRepaired(t *testing.T) {
	t.Parallel()
	var wg sync.WaitGroup
	for _, c := range [][3]string{ // the plan before, the one that is interrupted, the next agent's
		{"none", "encrypted", "encrypted"}, {"none", "encrypted", "none"},
		{"encrypted", "plain", "plain"}, {"none", "plain", "none"},
		{"plain", "none", "none"}, {"encrypted", "none", "encrypted"},
	} {
		wg.Go(func() {
			t.Run(strings.Join(c[:], "-"), func(t *testing.T) {
				_, hosts := newHosts(t, 2, lan4)
				h := hosts[0]
				plan := func(name string) (p Plan) {
					if name != "none" {
						p = h.plan(name == "plain", 7723, hosts)
						p.Networks = p.Networks[:1]
					}
					return p
				}
				// The other host's key is the highest, so that no greeting waits.
				hosts[1].self.Key = "//////////////////////////////////////////A="
				must(t, h.apply(plan(c[2])))
				want := h.describe()
				for steps := int64(0); ; steps++ {
					must(t, h.apply(plan(c[0])))
					err := h.applyUntil(afterSteps(steps), plan(c[1]))
					must(t, ignore(err, context.Canceled))
					h.restart()
					must(t, h.apply(plan(c[2])))
					if got := h.describe(); got != want {
						t.Fatalf("after %v:\n%s\nwant:\n%s", err, got, want)
					}
					if err == nil {
						if steps < 3 {
							t.Errorf("only %d steps", steps)
						}
						return
					}
				}
			})
		})
	}
	wg.Wait()
}

func TestOneFailureStopsNothingElse(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 2, lan4)
	h := hosts[0]
	a, b := h.start("br2", 1), hosts[1].start("br2", 2)
	must(t, h.LinkAdd(&netlink.Vxlan{LinkAttrs: newAttrs(portName(3)), VxlanId: 3}))
	h.addBridge("br3")
	join(t, true, 7723, hosts)
	must(t, h.LinkDel(h.link("br1")))
	p := h.plan(true, 7723, hosts)
	p.Networks = slices.Insert(p.Networks, 1, Network{"three", 3, "br3", nil})
	err := h.apply(p)
	if e, ok := errors.AsType[*NetworkError](err); !ok || e.Network.Name != "one" || !errors.Is(e, ErrNoBridge) ||
		!strings.Contains(h.Status().Error, "network three: another program's device") {
		t.Fatal(err)
	}
	if _, err := h.LinkByName(portName(1)); err == nil {
		t.Error("a port without a bridge stays")
	}
	a.reach("172.31.0.2", 1, b)
	must(t, h.apply(Plan{}))
	h.link(portName(3)) // is still there
}

func TestAPortInUseIsNamedAndTakenLater(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		_, hosts := newHosts(t, 2, lan4)
		h := hosts[0]
		var other net.PacketConn
		must(t, h.ns.run(func() (err error) { other, err = net.ListenPacket("udp4", ":7723"); return err }))
		if e, ok := errors.AsType[*PortError](h.apply(h.plan(plain, 7723, hosts))); !ok || e.Port != 7723 || h.Status().Mode != None {
			t.Errorf("%+v", h.Status())
		}
		other.Close()
		join(t, plain, 7723, hosts)
	})
}

func TestAnIdleTunnelKeepsSending(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 2, lan4)
	join(t, false, 7723, hosts)
	must(t, hosts[0].withWireGuard(func(wg wireGuard) error {
		d, err := wg.Device(tunnelName)
		if err == nil && d.Peers[0].PersistentKeepaliveInterval != keepaliveEvery {
			t.Errorf("keepalives come every %v", d.Peers[0].PersistentKeepaliveInterval)
		}
		return err
	}))
}

func TestHandshakesThatCrossDoNotCrossForEver(t *testing.T) {
	t.Parallel()
	for _, probing := range [][]int{{0}, {1}, {0, 1}} {
		t.Run(fmt.Sprint("probes from ", probing), func(t *testing.T) {
			t.Parallel()
			lan, hosts := newHosts(t, 2, lan4)
			lan.slowDown("h1", "h2", 400*time.Millisecond) // more than WireGuard's jitter can make up for

			var both errgroup.Group
			for i, h := range hosts {
				both.Go(func() error {
					err := h.apply(h.plan(false, 7723, hosts))
					if err != nil || !slices.Contains(probing, i) {
						return err
					}
					return h.Probe(patience(t), hosts[1-i].self.Node)
				})
			}
			must(t, both.Wait())
		})
	}
}

func TestProbesShowAClosedPortAndABlackHole(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		lan, hosts := newHosts(t, 2, lan4)
		h := hosts[0]
		fail := func(probe func(context.Context, string) error, mtu int) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			err := probe(ctx, "h2")
			if e, ok := errors.AsType[*NoAnswerError](err); !ok || e.Port != 7723 || e.LinkMTU != mtu {
				t.Errorf("MTU %d: %v", mtu, err)
			}
		}
		must(t, h.apply(h.plan(plain, 7723, hosts))) // the other host is up, but its port is closed
		fail(h.Probe, 0)
		join(t, plain, 7723, hosts)
		must(t, h.ProbeMTU(patience(t), "h2"), lan.LinkSetMTU(lan.link("h2"), 1490))
		fail(h.ProbeMTU, 1500)
	})
}

func TestTheKeyIsKeptUnlessItIsDamaged(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	load := func() string {
		key, err := New(Config{KeyFile: file}).loadKey()
		must(t, err)
		return key.String()
	}
	first := load()
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 || load() != first {
		t.Fatal(info, err)
	}
	must(t, os.WriteFile(file, []byte(first[:20]), 0o600))
	if second := load(); second == first || load() != second {
		t.Error("no new key was kept")
	}
}

func TestTheZeroPlanTakesNoStep(t *testing.T) {
	m := New(Config{RunDir: filepath.Join(t.TempDir(), "missing")})
	if err := m.Apply(afterSteps(0), Plan{}); err != nil || m.Status().Mode != None {
		t.Error(err, m.Status())
	}
}

func TestRoutesAreThoseThatANetworkMustAvoid(t *testing.T) {
	t.Parallel()
	_, hosts := newHosts(t, 1, lan4)
	h := hosts[0]
	h.addAddress("2001:db8::1/64")
	for prefix, table := range map[string]int{"0.0.0.0/0": 0, "128.0.0.0/1": 0, "169.254.0.0/16": 0, "fc00::/7": 0, "172.16.0.0/12": 52} {
		_, dst, _ := net.ParseCIDR(prefix)
		must(t, h.RouteAdd(&netlink.Route{Dst: dst, Table: table, LinkIndex: h.link("eth0").Attrs().Index}))
	}
	var routes []Route
	must(t, h.ns.run(func() (err error) { routes, err = Routes(); return err }))
	if got := fmt.Sprint(routes); got != "[{172.16.0.0/12 eth0} {192.0.2.0/24 eth0} {2001:db8::/64 eth0}]" {
		t.Error(got)
	}
}

func TestAMachineAnswersAPingWithoutATunnel(t *testing.T) {
	lan := newBox(t)
	lan.addBridge("lan")
	asker := lan.plug("lan", "p1", nil, "10.9.0.1/24")
	lan.plug("lan", "p2", nil, "10.9.0.2/24")
	ping := func(ip string, wait time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		defer cancel()
		return asker.ns.run(func() error { return Ping(ctx, netip.MustParseAddr(ip)) })
	}
	must(t, ping("10.9.0.2", 10*time.Second))
	if ping("10.9.0.3", probeInterval+probeInterval/2) == nil {
		t.Error("an address that no machine has answers")
	}
}
