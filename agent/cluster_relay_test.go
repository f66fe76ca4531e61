package agent

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/network/firewall"
	"ddocker/network/relay"
)

// publishes makes the host answer on a port with its own address, like a running container that
// publishes the port, until the machine goes down.
func (h *member) publishes(port int) {
	h.of.t.Helper()
	l, err := h.life.Listen(fmt.Sprint(":", port))
	if err != nil {
		h.of.t.Fatal(err)
	}
	ip := h.ip
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			io.WriteString(c, ip)
			c.Close()
		}
	}()
}

// reads returns what a client reads from the port of the host, or the error.
func (h *member) reads(port int) string {
	c, err := h.of.desk.Dial(h.of.soon(), fmt.Sprint(h.ip, ":", port))
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	text, err := io.ReadAll(c)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func TestEveryMachineLeadsToAPublishedPortWhereverItsMachineMoves(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		n1 := w.hosts[0]
		made := map[string]string{"web": n1.mustRun(wanted{name: "web", on: "n1", ports: 1})}
		n1.publishes(25000)
		lead := func(to string) bool { return w.hosts[1].reads(25000) == to && w.hosts[2].reads(25000) == to }
		w.eventually("n2 and n3 answer for n1", func() bool { return lead(n1.ip) })
		n1.stop()
		n1.ip = "10.0.7.1"
		n1.start()
		w.whole()
		n1.publishes(25000)
		w.eventually("n2 and n3 answer for n1 at its new address", func() bool { return lead(n1.ip) })
		w.judge(made)
	})
}

// restartWithFirewall returns the place of the host's rules. It has none yet.
func (h *member) restartWithFirewall() *atomic.Pointer[firewall.Host] {
	rules := new(atomic.Pointer[firewall.Host])
	rules.Store(&firewall.Host{})
	h.stop()
	h.start(func(c *link.Config) {
		c.ReadFirewall = func(context.Context) (*firewall.Host, error) { return rules.Load(), nil }
	})
	h.of.whole()
	return rules
}

func TestRelaysFollowTheHoldersRulesAndTheSettings(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		n1, n2 := w.hosts[0], w.hosts[1]
		rules := n1.restartWithFirewall()
		n1.mustRun(wanted{name: "web", on: "n1", ports: 1})
		n1.publishes(25000)
		wantIn := func(in bool, when string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			if got := n2.reads(25000); (got == n1.ip) != in {
				t.Errorf("%s: %s", when, got)
			}
		}
		wantIn(true, "without rules")
		rules.Store(firewall.Parse("-A DOCKER-USER ! -s "+n2.ip+"/32 -m state --state NEW -j DROP", ""))
		wantIn(false, "the holder lets in only n2")
		rules.Store(&firewall.Host{})
		wantIn(true, "the rule is gone")

		for _, c := range []struct {
			relays []string
			in     bool
			port   string
		}{{[]string{"203.0.113.0/24"}, false, "0.0.0.0"}, {[]string{}, false, n1.ip}, {[]string{"0.0.0.0/0"}, true, "0.0.0.0"}} {
			s := ledger.See(n2.inside().Log, (*ledger.Ledger).Settings)
			s.Relays = c.relays
			if _, _, err := n2.inside().Log.Propose(w.soon(), ledger.Command{Configure: &s}); err != nil {
				t.Fatal(err)
			}
			wantIn(c.in, fmt.Sprint("relays for ", c.relays))
			var rows []struct{ Ddocker struct{ Ports []string } }
			if err := n2.ask(http.MethodGet, "/containers/json", &rows); err != nil || fmt.Sprint(rows) != "[{{["+c.port+":25000->25000/tcp]}}]" {
				t.Errorf("with relays for %v the list has %v (%v)", c.relays, rows, err)
			}
		}
	})
}

// The rule comes while no client calls, so no relay has asked for it.
func TestAnAgentThatStopsLeavesItsRulesToTheRelays(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		n1, n2 := w.hosts[0], w.hosts[1]
		rules := n1.restartWithFirewall()
		n1.mustRun(wanted{name: "web", on: "n1", ports: 1})
		time.Sleep(time.Minute)
		rules.Store(firewall.Parse("-A DOCKER-USER -s 203.0.113.9/32 -j DROP", ""))
		holder := n1.inside().ID.NodeID()
		n1.stop()
		for ip, want := range map[string]bool{"203.0.113.9:1": false, "203.0.113.8:1": true} {
			c := relay.Client{To: relay.Target{Node: holder}, From: netip.MustParseAddrPort(ip)}
			if got := n2.inside().relayGate.Admits(w.soon(), c); got != want {
				t.Errorf("%s is let in: %v", ip, got)
			}
		}
	})
}
