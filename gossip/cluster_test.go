package gossip

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/test/vnet"
)

// lab is a cluster of gossiping nodes in virtual time. All of it runs in one synctest bubble.
type lab struct {
	t    *testing.T
	net  *vnet.Net
	key  byte
	name string
}

func newLab(t *testing.T) *lab {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // runs last, so that probes in flight can end
	return &lab{t: t, net: vnet.New(1), key: 1, name: "lab"}
}

// node is one node of a lab.
type node struct {
	*Gossip
	host   *vnet.Host
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // the result of Run; valid once ended is closed
}

// settled is the time of two full exchanges and a rejoin. Before it has passed, some nodes may lack
// news, as broadcasts can be lost.
const settled = 70 * time.Second

// addr is the address of the i-th machine.
func addr(i int) string { return fmt.Sprintf("10.0.0.%d", i) }

// start runs a node with this ID on the i-th machine, with the first machine as its seed.
func (l *lab) start(id string, i int, change ...func(*Config)) *node {
	l.t.Helper()
	host := l.net.Boot(addr(i))
	packets, err := host.ListenPacket(":2375")
	if err != nil {
		l.t.Fatal(err)
	}
	streams, err := host.Listen(":2375")
	if err != nil {
		l.t.Fatal(err)
	}
	cfg := Config{
		ID: id, Name: "host-" + id, Version: "v1",
		Cluster: l.name, Keys: [][]byte{bytes.Repeat([]byte{l.key}, 32)},
		Advertise: netip.MustParseAddrPort(addr(i) + ":2375"),
		Packets:   packets, Streams: streams, Dial: host.Dial,
		Seeds: func() []string { return []string{addr(1) + ":2375"} },
	}
	for _, c := range change {
		c(&cfg)
	}
	g, err := New(cfg)
	if err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(l.t.Context())
	n := &node{Gossip: g, host: host, cancel: cancel, ended: make(chan struct{})}
	go func() {
		n.err = g.Run(ctx)
		close(n.ended)
	}()
	l.t.Cleanup(func() { cancel(); <-n.ended })
	return n
}

// startAll runs n nodes, n1 and so on, on as many machines, and waits until they all know each
// other.
func (l *lab) startAll(n int) []*node {
	l.t.Helper()
	var all []*node
	for i := 1; i <= n; i++ {
		all = append(all, l.start(fmt.Sprintf("n%d", i), i))
	}
	l.within(settled, "all are members everywhere", func() bool {
		return everyone(all, func(o *node) bool { return o.living() == n })
	})
	return all
}

// leave makes a node leave the cluster, and returns how long that took.
func (l *lab) leave(n *node) time.Duration {
	l.t.Helper()
	start := time.Now()
	n.cancel()
	if <-n.ended; n.err != nil {
		l.t.Errorf("Run ended with %v", n.err)
	}
	l.net.Kill(n.host)
	return time.Since(start)
}

// crash disconnects a node without a farewell.
func (l *lab) crash(n *node) {
	l.t.Helper()
	l.net.Kill(n.host)
	if <-n.ended; n.err == nil {
		l.t.Error("Run ended without an error although its network failed")
	}
}

// within waits up to d of virtual time until holds returns true.
func (l *lab) within(d time.Duration, what string, holds func() bool) {
	l.t.Helper()
	start := time.Now()
	for ; !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Since(start) > d {
			l.t.Fatalf("not within %v: %s", d, what)
		}
	}
	l.t.Logf("%s after %v", what, time.Since(start))
}

func (n *node) living() int {
	k := 0
	for _, m := range n.Members() {
		k += count(m.Alive)
	}
	return k
}

// sees reports whether n knows a member as alive, or as dead, at the address of a machine.
func (n *node) sees(id string, alive bool, machine int) bool {
	m, ok := n.Member(id)
	return ok && m.Alive == alive && m.Addr == addr(machine)+":2375"
}

func everyone(all []*node, holds func(*node) bool) bool {
	for _, n := range all {
		if !holds(n) {
			return false
		}
	}
	return true
}

func TestADeadMemberIsSeenByAllAndTakenBackAtAnotherAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(8)
		others := all[:7]

		l.crash(all[7])
		l.within(settled, "all see n8 dead at its last address", func() bool {
			return everyone(others, func(n *node) bool { return n.sees("n8", false, 8) })
		})
		time.Sleep(2 * time.Minute) // memberlist has forgotten it by then
		if !everyone(others, func(n *node) bool { return n.sees("n8", false, 8) }) {
			t.Error("a dead member was forgotten")
		}
		n8 := l.start("n8", 18)
		l.within(settled, "all see n8 at its new address", func() bool {
			return everyone(others, func(n *node) bool { return n.sees("n8", true, 18) }) && n8.living() == 8
		})
	})
}

func TestANewAddressIsTakenAlthoughTheOldStillCountsAsAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(8)
		others := all[:7]
		l.crash(all[7])
		n8 := l.start("n8", 18)
		l.within(settled, "all see n8 at its new address", func() bool {
			return everyone(others, func(n *node) bool { return n.sees("n8", true, 18) }) && n8.living() == 8
		})
	})
}

func TestARestartAtTheSameAddressIsNoConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(3)
		if took := l.leave(all[2]); took > time.Second {
			t.Errorf("leaving took %v", took)
		}
		l.within(settled, "the others know that n3 left", func() bool {
			return everyone(all[:2], func(n *node) bool { return n.sees("n3", false, 3) })
		})
		all[2] = l.start("n3", 3)
		l.within(settled, "all see n3 alive again", func() bool {
			return everyone(all, func(n *node) bool { return n.sees("n3", true, 3) })
		})
	})
}

// sharedLog can be read while memberlist still logs: its connections outlive a node's Run.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestTwoHostsAtOneAddressAreToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var log sharedLog
		n1 := l.start("n1", 1, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		l.start("n3", 3)
		l.start("n2", 2, func(c *Config) {
			c.Advertise = netip.MustParseAddrPort(addr(1) + ":2375")
			c.Seeds = func() []string { return []string{addr(3) + ":2375"} }
		})
		time.Sleep(5 * time.Minute)
		l.leave(n1)
		if n := strings.Count(log.String(), `addr=10.0.0.1:2375 hosts="host-n1, host-n2"`); n != 1 {
			t.Errorf("logged %d times, want once:\n%s", n, &log)
		}
	})
}

func TestHalvesOfAPartitionFindEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(8)
		for a := 1; a <= 4; a++ {
			for b := 5; b <= 8; b++ {
				l.net.Cut(addr(a), addr(b))
				l.net.Cut(addr(b), addr(a))
			}
		}
		l.within(settled, "each half sees the other dead", func() bool {
			return everyone(all, func(n *node) bool { return n.living() == 4 })
		})
		time.Sleep(5 * time.Minute)
		l.net.Heal()
		l.within(settled, "all see all", func() bool {
			return everyone(all, func(n *node) bool { return n.living() == 8 })
		})
	})
}

func TestAMemberThatOnlyHearsIsNotLostForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(5)
		for i := 1; i <= 4; i++ {
			l.net.Cut(addr(5), addr(i))
		}
		time.Sleep(time.Minute)
		l.net.Heal()
		l.within(settled, "all see all", func() bool {
			return everyone(all, func(n *node) bool { return n.living() == 5 })
		})
	})
}

func TestLoadsReachAllAndThoseWhoJoinLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(8)
		want := Load{FreeMilliCPU: 7500, FreeMemoryMiB: 64 << 10, FreeGPUs: 2, CPUPercent: 93,
			MemoryPercent: 41, Containers: 12, DiskMiB: 1 << 20}
		all[3].SetLoad(want)
		has := func(n *node) bool { got, ok := n.Load("n4"); return ok && got == want }
		l.within(settled, "all know the load of n4", func() bool { return everyone(all, has) })

		all = append(all, l.start("n9", 9))
		l.within(settled, "a node that joins later knows it too", func() bool { return has(all[8]) })
		if got := all[8].Loads(); len(got) != 1 || got["n4"] != want {
			t.Errorf("the node that joined later knows the loads %v", got)
		}

		l.crash(all[3])
		l.within(settled, "a dead member has no load", func() bool {
			return everyone([]*node{all[0], all[8]}, func(n *node) bool { _, ok := n.Load("n4"); return !ok })
		})
	})
}

func TestLoadsOfARestartedMemberWinThoughItsClockWentBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.startAll(3)
		all[2].board.epoch += 1 << 40
		all[2].SetLoad(Load{Containers: 1})
		l.within(settled, "the load is known", func() bool { _, ok := all[0].Load("n3"); return ok })
		l.crash(all[2])
		all[2] = l.start("n3", 3)
		all[2].SetLoad(Load{Containers: 2})
		l.within(settled, "the new load won", func() bool {
			got, _ := all[0].Load("n3")
			return got.Containers == 2
		})
	})
}

func TestStrangersNeverMerge(t *testing.T) {
	for _, c := range []struct {
		name    string
		key     byte
		cluster string
	}{
		{"another key", 2, "lab"},
		{"another cluster", 1, "other"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t)
				all := l.startAll(2)
				l.key, l.name = c.key, c.cluster
				stranger := l.start("s", 3)
				stranger.SetLoad(Load{Containers: 1})
				time.Sleep(3 * time.Minute)
				if n := len(stranger.Members()); n != 1 {
					t.Errorf("the stranger knows %d members", n)
				}
				if n := len(all[0].Members()); n != 2 {
					t.Errorf("the cluster knows %d members", n)
				}
			})
		})
	}
}

func TestAChangeOfMembersIsSignalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		a := l.start("n1", 1)
		changed, same := a.Changed(), a.Changed()
		select {
		case <-changed:
			t.Fatal("Changed was signalled without a change")
		case <-time.After(time.Minute):
		}
		l.start("n2", 2)
		<-changed
		<-same
		if m, ok := a.Member("n2"); !ok || m.Name != "host-n2" || m.Version != "v1" {
			t.Errorf("member n2 is %+v, %v", m, ok)
		}
	})
}

func TestNewsSpreadsAmongFiftyWithinTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var all []*node
		for i := 1; i <= 50; i++ {
			all = append(all, l.start(fmt.Sprint("n", i), i))
			time.Sleep(70 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		all[7].SetLoad(Load{FreeGPUs: 2})
		l.within(2*time.Second, "nearly all know a load", func() bool { // gossip may miss a few
			knowing := 0
			for _, n := range all {
				got, _ := n.Load("n8")
				knowing += count(got.FreeGPUs == 2)
			}
			return knowing >= 47
		})
	})
}

func TestAmongManyOnlyALoadThatLastsIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var all []*node
		for i := 1; i <= 40; i++ {
			all = append(all, l.start(fmt.Sprint("n", i), i))
		}
		all[7].SetLoad(Load{CPUPercent: 5})
		time.Sleep(time.Minute)
		knowing := func() (n int) {
			for _, other := range all[8:] {
				got, _ := other.Load("n8")
				n += count(got.CPUPercent == 90)
			}
			return n
		}
		for range 5 {
			all[7].SetLoad(Load{CPUPercent: 90})
			time.Sleep(3 * time.Second)
			if n := knowing(); n > 8 { // a few learn it in a full exchange
				t.Fatalf("%d know of a short burst", n)
			}
			all[7].SetLoad(Load{CPUPercent: 5})
			time.Sleep(time.Second)
		}
		all[7].SetLoad(Load{CPUPercent: 90})
		l.within(7*time.Second, "nearly all know a load that lasts", func() bool { return knowing() >= 29 })
	})
}
