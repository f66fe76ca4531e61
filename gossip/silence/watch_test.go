package silence

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/gossip"
	"ddocker/test/vnet"
)

// lab is a cluster of gossiping nodes with watches. A node's ID is its IP address.
type lab struct {
	*testing.T
	net     *vnet.Net
	hosts   []*host
	knocks  atomic.Int64
	loss    atomic.Int64 // of knocks, in percent
	delay   atomic.Int64 // of knocks, as a time.Duration
	pings   atomic.Bool  // are answered
	removed sync.Map
}

type host struct {
	*Watch
	id        string
	machine   *vnet.Host
	stopAgent func()
}

func inLab(t *testing.T, n int, play func(l *lab)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for memberlist's last probes
		l := &lab{T: t, net: vnet.New(1)}
		for i := range n {
			l.hosts = append(l.hosts, l.boot(fmt.Sprint("10.0.0.", i+1), n))
		}
		time.Sleep(70 * time.Second)
		play(l)
	})
}

func (l *lab) boot(id string, nodes int) *host {
	h := &host{id: id, machine: l.net.Boot(id)}
	packets, err1 := h.machine.ListenPacket(":7722")
	streams, err2 := h.machine.Listen(":7722")
	g, err := gossip.New(gossip.Config{
		ID: id, Cluster: "lab", Keys: [][]byte{make([]byte, 32)}, Advertise: netip.MustParseAddrPort(id + ":7722"),
		Packets: packets, Streams: streams, Dial: h.machine.Dial, Seeds: func() []string { return []string{"10.0.0.1:7722"} },
		Missed: func(id string) { h.DoubtFirst(id) }, Warned: func(id string) { h.Doubt(id) },
	})
	if err := errors.Join(err1, err2, err); err != nil {
		l.Fatal(err)
	}
	h.Watch = New(Config{
		Self: id, Gossip: g, Nodes: func() int { return nodes },
		IsNode: func(node string) bool { _, removed := l.removed.Load(node); return !removed },
		Pings:  []Try{func(context.Context, string) bool { return l.pings.Load() }},
		Knock: func(ctx context.Context, node string) bool {
			l.knocks.Add(1)
			time.Sleep(time.Duration(l.delay.Load()))
			_, err := h.machine.Dial(ctx, node+":1")
			return errors.Is(err, syscall.ECONNREFUSED) && rand.Int64N(100) >= l.loss.Load()
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { g.Run(ctx) })
	running.Go(func() { h.Run(ctx) })
	h.stopAgent = func() { cancel(); running.Wait() }
	l.Cleanup(h.stopAgent)
	return h
}

func (l *lab) cut(h *host) {
	for _, other := range l.hosts {
		l.net.Cut(h.id, other.id)
		l.net.Cut(other.id, h.id)
	}
}

// await returns a verdict as soon as it has the state. It looks only when Changed says so.
func (l *lab) await(by, of *host, state State, within time.Duration) Verdict {
	l.Helper()
	for end := time.After(within); ; {
		changed := by.Changed()
		if v := by.Of(of.id); v.State == state {
			return v
		}
		select {
		case <-changed:
		case <-end:
			l.Fatalf("after %v: %+v, want the state %d", within, by.Of(of.id), state)
		}
	}
}

// never fails if a machine is silent at any change within a time.
func (l *lab) never(by, of *host, within time.Duration) {
	l.Helper()
	for end := time.After(within); ; {
		changed := by.Changed()
		if v := by.Of(of.id); v.State == Silent {
			l.Fatalf("the machine is silent: %+v", v)
		}
		select {
		case <-changed:
		case <-end:
			return
		}
	}
}

func TestACutIsFoundSoonAndNoHostKnocksAtRest(t *testing.T) {
	for _, n := range []int{3, 20} {
		inLab(t, n, func(l *lab) {
			if l.knocks.Load() > 0 {
				l.Errorf("%d knocks at rest", l.knocks.Load())
			}
			by, of := l.hosts[0], l.hosts[1]
			var took []time.Duration
			for i := range 9 {
				time.Sleep(10*time.Second + time.Duration(i)*70*time.Millisecond)
				cut := time.Now()
				l.cut(of)
				v := l.await(by, of, Silent, time.Minute)
				if v.Since.Before(cut) || v.For != ProbeTakes || time.Since(v.Since) != ProbeTakes {
					l.Errorf("cut at %v: %+v", cut, v)
				}
				took = append(took, time.Since(cut))
				l.net.Heal()
				l.await(by, of, Answers, 10*time.Second)
			}
			if slices.Max(took) > 3100*time.Millisecond {
				l.Errorf("%d hosts find a cut after %v", n, took)
			}
		})
	}
}

func TestFalseAlarmsCostTheClusterFewKnocks(t *testing.T) {
	const hosts, seconds = 20, 60
	inLab(t, hosts, func(l *lab) {
		l.delay.Store(int64(knockEvery * 3 / 2))
		for range seconds {
			for i, h := range l.hosts {
				h.DoubtFirst(l.hosts[(i+1)%hosts].id)
			}
			time.Sleep(time.Second)
		}
		// Each probe has two knocks. A host makes one probe a second by itself, and one for the warnings of all others.
		if got, most := l.knocks.Load(), int64(2*2*hosts*seconds); got > most {
			l.Errorf("%d knocks, want at most %d", got, most)
		}
		l.delay.Store(0)
		time.Sleep(hosts * mutePerNode)
		cut := l.hosts[1]
		l.cut(cut)
		time.Sleep(3100 * time.Millisecond)
		for _, h := range l.hosts {
			if v := h.Of(cut.id); h != cut && v.State != Silent {
				l.Errorf("%s was not warned of a later cut: %+v", h.id, v)
			}
		}
	})
}

func TestNeighboursInTheRingThatAreCutTogetherAreFoundSoon(t *testing.T) {
	inLab(t, 9, func(l *lab) {
		for range 9 {
			l.cut(l.hosts[1])
			l.cut(l.hosts[2])
			l.await(l.hosts[5], l.hosts[2], Silent, 4600*time.Millisecond)
			l.net.Heal()
			time.Sleep(20 * time.Second)
		}
	})
}

func TestASlowNetworkCausesNoKnocks(t *testing.T) {
	inLab(t, 3, func(l *lab) {
		l.net.SetDelay(200*time.Millisecond, 0)
		l.never(l.hosts[0], l.hosts[1], 5*time.Second)
		l.knocks.Store(0)
		if time.Sleep(time.Minute); l.knocks.Load() > 0 {
			l.Errorf("%d knocks in a minute", l.knocks.Load())
		}
	})
}

func TestAMachineWithoutItsAgentIsSilentOnlyWhenItIsOff(t *testing.T) {
	inLab(t, 3, func(l *lab) {
		by, of := l.hosts[0], l.hosts[1]
		of.stopAgent()
		l.await(by, of, AgentAway, 10*time.Second)
		l.loss.Store(10)
		l.never(by, of, 5*time.Minute)
		l.loss.Store(0)
		// A probe whose knock was lost, or is still on its way, would have begun before the poweroff.
		l.net.SetDelay(0, 0)
		time.Sleep(ProbeTakes)
		off := time.Now()
		l.net.Kill(of.machine)
		if v := l.await(by, of, Silent, 2*ProbeTakes+minPause); v.Since.Before(off) || !v.Gone || !v.Witnessed {
			l.Errorf("off at %v: %+v", off, v)
		}
		time.Sleep(time.Minute)
		if v := by.Of(of.id); v.For != time.Since(v.Since) {
			l.Errorf("silent since %v ago: %+v", time.Since(v.Since), v)
		}
		l.pings.Store(true)
		l.await(by, of, AgentAway, 2*ProbeTakes)
		l.never(by, of, time.Minute)
	})
}

func TestAProbeIsFresh(t *testing.T) {
	inLab(t, 2, func(l *lab) {
		by, of := l.hosts[0], l.hosts[1]
		l.cut(of)
		if v := by.Probe(l.Context(), of.id); v.State != Silent {
			l.Errorf("right after the cut: %+v", v)
		}
		time.Sleep(time.Minute)
		short, cancel := context.WithTimeout(l.Context(), ProbeTakes/2)
		defer cancel()
		if v := by.Probe(short, of.id); v.State == Silent || by.Of(of.id).State != Silent {
			l.Errorf("a probe that was given up says %+v, and leaves %+v", v, by.Of(of.id))
		}
		l.net.Heal()
		if v := by.Probe(l.Context(), of.id); v.State == Silent || by.Of(of.id).State == Silent {
			l.Errorf("right after the repair: %+v", v)
		}
	})
}

func TestMachinesThatWereNeverSeenCostLittle(t *testing.T) {
	inLab(t, 0, func(l *lab) {
		by := l.boot("10.0.0.1", 1000)
		dead := func(i int) string { return fmt.Sprint("10.0.1.", i+1) }
		for i := range 100 {
			if v := by.Of(dead(i)); v.State != AgentAway || v.Witnessed {
				l.Fatalf("before any knock: %+v", v)
			}
		}
		time.Sleep(15 * time.Minute)
		l.knocks.Store(0)
		time.Sleep(10 * time.Minute)
		if n, v := l.knocks.Load(), by.Of(dead(0)); n > 600 || v.State != Silent {
			l.Errorf("%d knocks in ten minutes: %+v", n, v)
		}
		for i := range 100 {
			l.removed.Store(dead(i), true)
		}
		l.knocks.Store(0)
		if time.Sleep(10 * time.Minute); l.knocks.Load() > 0 {
			l.Errorf("%d knocks at removed nodes", l.knocks.Load())
		}
	})
}

func TestATimeInWhichTheAgentStoodStillDoesNotCount(t *testing.T) {
	s := suspect{proved: 3 * time.Second, checked: time.Now(), pause: time.Second}
	if got := s.silentFor(s.checked.Add(time.Hour)); got != 4*time.Second+ProbeTakes {
		t.Errorf("after an hour without a probe the machine has been silent for %v", got)
	}
}
