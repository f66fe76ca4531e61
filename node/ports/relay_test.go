package ports_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/network/relay"
	"ddocker/node/nodetest"
	"ddocker/node/ports"
	"ddocker/sched"
)

// bindings describes a container in the table below.
type bindings struct {
	on      string
	pending bool // not confirmed
	ports   []sched.PortRequest
	asked   string // the node that received the request
}

var web = request("", 8080, "tcp")

func request(ip string, host uint16, proto string) sched.PortRequest {
	return sched.PortRequest{IP: ip, Host: host, Container: 80, Proto: proto}
}

// relayTable has the ports that containers bind and hosts report, and those on which n1 answers.
var relayTable = map[string]struct {
	made     []bindings
	observed map[string]ledger.Observe
	at       map[string]string // addresses of hosts, if not 10.0.0.N
	want     string            // of n1
}{
	"nothing": {},
	"the port of networks that spread": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{request("", 7723, "udp"), request("", 7723, "tcp")}}}, want: "7723/tcp n2",
	},
	"a port that the cluster chose": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{{Proto: "tcp"}}}}, want: "25000/tcp n2",
	},
	"ports that the user named, of both kinds": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web, request("0.0.0.0", 53, "udp")}}}, want: "53/udp n2, 8080/tcp n2",
	},
	"the same number over TCP here and UDP there": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}, {on: "n1", ports: []sched.PortRequest{request("", 8080, "udp")}}}, want: "8080/tcp n2",
	},
	"its own port":         {made: []bindings{{on: "n1", ports: []sched.PortRequest{web}}}},
	"SCTP":                 {made: []bindings{{on: "n2", ports: []sched.PortRequest{request("", 8080, "sctp")}}}},
	"one that is not made": {made: []bindings{{on: "n2", pending: true, ports: []sched.PortRequest{web}}}},
	"what is for its host": {made: []bindings{{on: "n2", ports: []sched.PortRequest{request("127.0.0.1", 1, "tcp"), request("::1", 2, "tcp"), request("10.0.0.2", 3, "tcp")}}}},
	"loopback of this host": {
		made: []bindings{{on: "n2", asked: "n1", ports: []sched.PortRequest{request("127.0.0.1", 1, "tcp"), request("127.0.0.1", 2, "udp")}}},
		want: "1/tcp n2 at 127.0.0.1",
	},
	"loopback of this host, on which it has the port": {
		made: []bindings{{on: "n2", asked: "n1", ports: []sched.PortRequest{request("127.0.0.1", 1, "tcp")}}, {on: "n1", ports: []sched.PortRequest{request("127.0.0.1", 1, "tcp")}}},
	},
	"IPv6 of a host at IPv4": {made: []bindings{{on: "n2", ports: []sched.PortRequest{request("::", 8080, "tcp")}}}},
	"IPv6 of a host at IPv6, and IPv4 of it": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{request("::", 8080, "tcp"), request("0.0.0.0", 81, "tcp")}}},
		at:   map[string]string{"n2": "fd77::2"}, want: "8080/tcp n2",
	},
	"one bound to both": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{request("0.0.0.0", 8080, "tcp"), request("::", 8080, "tcp")}}}, want: "8080/tcp n2",
	},
	"a host at this one's address": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}}, at: map[string]string{"n2": "10.0.0.1"},
	},
	"one that two hosts have": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}, {on: "n3", ports: []sched.PortRequest{web}}},
		want: "8080/tcp n2, 8080/tcp n3 closed",
	},
	"one that two hosts have, and that was asked for here the second time": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}, {on: "n3", ports: []sched.PortRequest{web}, asked: "n1"}},
		want: "8080/tcp n2 closed, 8080/tcp n3",
	},
	"one that is about to be made on another host too": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}, {on: "n3", pending: true, ports: []sched.PortRequest{web}}},
		want: "8080/tcp n2",
	},
	"one that is about to be made here too": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}, {on: "n1", pending: true, ports: []sched.PortRequest{web}}},
		want: "8080/tcp n2 closed",
	},
	"one that a process has here": {
		made:     []bindings{{on: "n2", ports: []sched.PortRequest{web}}},
		observed: map[string]ledger.Observe{"n1": {Ports: []sched.Socket{{Number: 8080, Proto: "tcp"}}}},
		want:     "8080/tcp n2 closed",
	},
	"one that a container outside the cluster has here": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}},
		observed: map[string]ledger.Observe{"n1": {Containers: []ledger.UnmanagedContainer{
			{ID: "o", Name: "o", Grant: sched.Grant{Ports: []sched.Binding{{Host: 8080, Container: 80, Proto: "tcp"}}}},
		}}},
		want: "8080/tcp n2 closed",
	},
	"one that a container has here at another address": {
		made: []bindings{{on: "n2", ports: []sched.PortRequest{web}}, {on: "n1", ports: []sched.PortRequest{request("127.0.0.1", 8080, "tcp")}}},
		want: "8080/tcp n2 at 10.0.0.1, 8080/tcp n2 closed",
	},
	"one that a process has here at another address": {
		made:     []bindings{{on: "n2", ports: []sched.PortRequest{web}}},
		observed: map[string]ledger.Observe{"n1": {Ports: []sched.Socket{{Number: 8080, Proto: "tcp", IP: "127.0.0.1"}}}},
		want:     "8080/tcp n2 at 10.0.0.1, 8080/tcp n2 closed",
	},
	"one that a process has at the address by which others know this host": {
		made:     []bindings{{on: "n2", ports: []sched.PortRequest{web}}},
		observed: map[string]ledger.Observe{"n1": {Ports: []sched.Socket{{Number: 8080, Proto: "tcp", IP: "10.0.0.1"}}}},
		want:     "8080/tcp n2 closed",
	},
	"one that a process has elsewhere": {
		made:     []bindings{{on: "n2", ports: []sched.PortRequest{web}}},
		observed: map[string]ledger.Observe{"n3": {Ports: []sched.Socket{{Number: 8080, Proto: "tcp"}}}},
		want:     "8080/tcp n2",
	},
}

func TestWhatAHostAnswersOnForOthers(t *testing.T) {
	for name, c := range relayTable {
		t.Run(name, func(t *testing.T) {
			r := nodetest.NewLog().Replica()
			if got := relayedBy(r); got != "" {
				t.Errorf("before it knows itself: %s", got)
			}
			for i, node := range []string{"n1", "n2", "n3"} {
				at := c.at[node]
				if at == "" {
					at = fmt.Sprintf("10.0.0.%d", i+1)
				}
				propose(t, r, ledger.Command{Register: &ledger.Register{Node: node, Name: node, Address: net.JoinHostPort(at, "7722"), Capacity: ledger.Capacity{Cores: sched.CPUs(0)}}})
			}
			for i, m := range c.made {
				id := fmt.Sprint("p", i)
				propose(t, r, ledger.Command{Reserve: &ledger.Reserve{Placement: id, Name: id, Request: sched.Request{Ports: m.ports}, Candidates: []string{m.on}, Asked: m.asked}})
				if !m.pending {
					propose(t, r, ledger.Command{Confirm: &ledger.Confirm{Placement: id, Container: "c" + id}})
				}
			}
			for node, o := range c.observed {
				o.Node = node
				propose(t, r, ledger.Command{Observe: &o})
			}
			if got := relayedBy(r); got != c.want {
				t.Errorf("n1 answers on %q, want %q", got, c.want)
			}
		})
	}
}

func propose(t *testing.T, r *nodetest.Replica, c ledger.Command) {
	t.Helper()
	if _, _, err := r.Propose(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

func relayedBy(r *nodetest.Replica) string {
	var words []string
	r.View(func(l *ledger.Ledger) {
		now := ports.ComputeForwarded(l, "n1", silence.Unwatched{}, &ports.ForwardedPorts{}, time.Now())
		for i, to := range slices.Concat(now.Open, now.Kept) {
			if to.At != "" && i >= len(now.Open) {
				continue // the same port at one address only
			}
			text := fmt.Sprintf("%d/%s %s", to.Port.Number, to.Port.Proto, to.Node)
			if i >= len(now.Open) {
				text += " closed"
			} else if to.At != "" {
				text += " at " + to.At
			}
			words = append(words, text)
		}
	})
	slices.Sort(words)
	return strings.Join(words, ", ")
}

func TestEveryHostAnswersOnAPortAsLongAsTheContainerIsThere(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.RunWired(25000)
		p, container := w.Hosts[0].Create("web", sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}}})
		if port := p.Grant.Ports[0].Host; port != 25000 {
			w.Fatalf("the cluster chose port %d", port)
		}
		time.Sleep(time.Second)
		if got, want := w.Answers(25000), "refused reset reset"; got != want {
			w.Errorf("before it is started: %s, want %s", got, want)
		}
		stop := w.Hosts[0].Serve(25000)
		if got, want := w.Answers(25000), "id-n1 id-n1 id-n1"; got != want {
			w.Errorf("when it runs: %s, want %s", got, want)
		}
		time.Sleep(time.Minute) // all agents tell what they see of their hosts
		for _, h := range w.Hosts {
			if ports := h.Known().Ports; len(ports) > 0 {
				w.Errorf("the cluster knows of processes on %s that have %v", h.ID, ports)
			}
		}
		stop()
		if err := w.Hosts[0].Docker.Remove(w.Context(), container, false, true); err != nil {
			w.Fatal(err)
		}
		w.Within(time.Second, "nobody answers", func() bool { return w.Answers(25000) == "refused refused refused" })
	})
}

func TestAPortIsYieldedToAContainerAndAProcessOfTheHost(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.RunWired(8080)
		web := sched.Request{Ports: []sched.PortRequest{{Host: 8080, Container: 80, Proto: "tcp"}}}
		w.Hosts[0].Create("one", web)
		w.Hosts[0].Serve(8080)
		w.Within(time.Second, "all answer", func() bool { return w.Answers(8080) == "id-n1 id-n1 id-n1" })

		// n2's relay has the port, and must give it up.
		p, container := w.Hosts[1].Create("two", web)
		stop := w.Hosts[1].Serve(8080)
		w.Within(time.Second, "each has its own", func() bool { return w.Answers(8080) == "id-n1 id-n2 id-n1" })
		if p.Node != w.Hosts[1].ID {
			w.Errorf("it is on %s", p.Node)
		}

		// When that container is gone, the first is the only one again.
		stop()
		if err := w.Hosts[1].Docker.Remove(w.Context(), container, false, true); err != nil {
			w.Fatal(err)
		}
		w.Within(time.Second, "all answer again", func() bool { return w.Answers(8080) == "id-n1 id-n1 id-n1" })

		// A container that is created outside the cluster gets the port a moment later.
		plain := w.Hosts[2].Outside("plain", `{"Image":"busybox:latest","HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`)
		w.Within(3*time.Second, "n3 yields", func() bool { return w.Answers(8080) == "id-n1 id-n1 refused" })
		stop = w.Hosts[2].Serve(8080)
		time.Sleep(time.Minute)
		stop()
		if err := w.Hosts[2].Docker.Remove(w.Context(), plain, false, true); err != nil {
			w.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if got := w.Answers(8080); got != "id-n1 id-n1 refused" {
			w.Errorf("there is no time to create it again: %s", got)
		}
		w.Within(15*time.Second, "n3 answers again", func() bool { return w.Answers(8080) == "id-n1 id-n1 id-n1" })
	})
}

func TestAPortThatAProcessHasIsTakenWhenItIsFree(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		stop := w.Hosts[1].Serve(8080)
		w.RunWired() // n2's agent does not know of the process
		w.Hosts[0].Create("web", sched.Request{Ports: []sched.PortRequest{{Host: 8080, Container: 80, Proto: "tcp"}}})
		w.Hosts[0].Serve(8080)
		time.Sleep(time.Minute)
		if got, want := w.Answers(8080), "id-n1 id-n2"; got != want {
			w.Errorf("%s, want %s", got, want)
		}
		stop()
		w.Within(ports.ForwardRetry+time.Second, "n2 answers for n1", func() bool { return w.Answers(8080) == "id-n1 id-n1" })
	})
}

// A web server of the host that is stopped for an upgrade finds its port free afterwards.
func TestAPortThatAServiceHadIsLeftToIt(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		stop := w.Hosts[1].Serve(8080)
		w.RunWired(8080)
		time.Sleep(time.Minute)
		w.Hosts[0].Create("web", sched.Request{Host: "n1", Ports: []sched.PortRequest{{Host: 8080, Container: 80, Proto: "tcp"}}})
		w.Hosts[0].Serve(8080)
		stop()
		time.Sleep(time.Minute)
		if got, want := w.Answers(8080), "id-n1 refused"; got != want {
			w.Errorf("while it is stopped: %s, want %s", got, want)
		}
		w.Hosts[1].Serve(8080)
	})
}

func TestAnAddressStaysWhoseItWas(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.RunWired(8080)
		web := func(host string) sched.Request {
			return sched.Request{Host: host, Ports: []sched.PortRequest{{Host: 8080, Container: 80, Proto: "tcp"}}}
		}
		early, _ := w.Hosts[0].Reserve("early", web("n1")) // it waits for its image
		time.Sleep(time.Second)
		_, second := w.Hosts[1].Create("two", web("n2"))
		w.Hosts[1].Serve(8080)
		w.Within(time.Second, "n3 answers for the only one that exists", func() bool { return w.Answers(8080) == "refused id-n2 id-n2" })
		propose(t, w.Hosts[0].Replica, ledger.Command{Confirm: &ledger.Confirm{Placement: early.ID, Container: "made"}})
		w.Hosts[0].Serve(8080)
		time.Sleep(time.Second)
		if got, want := w.Answers(8080), "id-n1 id-n2 id-n2"; got != want {
			w.Errorf("%s, want %s", got, want)
		}
		if err := w.Hosts[1].Removed(w.Context(), second); err != nil {
			w.Fatal(err)
		}
		w.Within(2*time.Second, "n3 answers for the other", func() bool { return w.Answer(w.IP(2), 8080) == "id-n1" })
	})
}

// A change that concerns no port costs only a comparison, no matter how many placements there are.
func TestPortsAreLookedAtOnlyWhenTheyChanged(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		n1 := w.Hosts[0]
		w.Hosts[1].Create("web", sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}}})
		n1.ForwardPorts()
		before := n1.Forwarded
		if len(before.Open) != 1 {
			w.Fatalf("n1 answers on %v", before.Open)
		}
		w.Hosts[1].Create("mute", sched.Request{})
		n1.ForwardPorts()
		if n1.Forwarded.Published != before.Published {
			w.Error("a container without ports was looked at")
		}
		_, id := w.Hosts[1].Create("dns", sched.Request{Ports: []sched.PortRequest{{Proto: "udp"}}})
		n1.ForwardPorts()
		if len(n1.Forwarded.Open) != 2 {
			w.Errorf("n1 answers on %v", n1.Forwarded.Open)
		}
		if err := w.Hosts[1].Removed(w.Context(), id); err != nil {
			w.Fatal(err)
		}
		n1.ForwardPorts()
		if len(n1.Forwarded.Open) != 1 {
			w.Errorf("n1 answers on %v", n1.Forwarded.Open)
		}
		synctest.Wait()
	})
}

// A cluster of a thousand hosts with twenty containers each, two ports a container.
func BenchmarkRelaysOfTwentyThousand(b *testing.B) {
	r := nodetest.NewLog().Replica()
	const nodes, each = 1000, 20
	for i := range nodes {
		node := fmt.Sprint("n", i)
		commands := []ledger.Command{{Register: &ledger.Register{Node: node, Name: node, Address: fmt.Sprintf("10.0.%d.%d:7722", i/250, i%250+1), Capacity: ledger.Capacity{Cores: sched.CPUs(0)}}}}
		for j := range each {
			id := fmt.Sprint("p", i, "-", j)
			commands = append(commands,
				ledger.Command{Reserve: &ledger.Reserve{Placement: id, Name: id, Request: sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}, {Proto: "udp"}}}, Candidates: []string{node}}},
				ledger.Command{Confirm: &ledger.Confirm{Placement: id, Container: "c" + id}})
		}
		for _, c := range commands {
			if _, _, err := r.Propose(b.Context(), c); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		open := ledger.See(r, func(l *ledger.Ledger) []relay.Target {
			return ports.ComputeForwarded(l, "n0", silence.Unwatched{}, &ports.ForwardedPorts{}, time.Now()).Open
		})
		if len(open) != 2*each*(nodes-1) {
			b.Fatal(len(open))
		}
	}
}

func TestAPortLeadsToAReplicaThatLives(t *testing.T) {
	service := func(name string) map[string]string {
		return map[string]string{"com.docker.compose.project": "shop", "com.docker.compose.service": name}
	}
	for name, c := range map[string]struct {
		first, second map[string]string
		owner         string
		want          string
	}{
		"a replica":         {service("web"), service("web"), "alice", "id-n3"},
		"another service":   {service("web"), service("db"), "alice", "id-n2"},
		"another owner":     {service("web"), service("web"), "bob", "id-n2"},
		"no service at all": {nil, nil, "alice", "id-n2"},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.InWorld(t, 3, func(w *nodetest.World) {
				h := w.Hosts[0]
				for i, r := range []ledger.Reserve{{Labels: c.first, Owner: "alice"}, {Labels: c.second, Owner: c.owner}} {
					on := w.Hosts[i+1]
					r.Placement, r.Name, r.Candidates, r.Request.Ports = fmt.Sprint("p", i), fmt.Sprint("c", i), []string{on.ID}, []sched.PortRequest{web}
					w.Propose(ledger.Command{Reserve: &r})
					w.Propose(ledger.Command{Confirm: &ledger.Confirm{Placement: r.Placement, Container: r.Name}})
					on.Serve(8080)
				}
				h.Run()
				want := func(when, to string) {
					t.Helper()
					time.Sleep(100 * time.Millisecond)
					if got := w.Answer(w.IP(0), 8080); got != to {
						t.Errorf("%s: n1 answers for %s, want %s", when, got, to)
					}
				}
				time.Sleep(time.Minute) // so that no change of the ledger wakes the relay
				w.Machines.Set("id-n2", silence.AgentAway)
				want("the first one's agent is away", "id-n2")
				w.Machines.Set("id-n2", silence.Silent)
				want("its machine is silent", c.want)
				w.Machines.Set("id-n2", silence.Answers)
				want("it is back", c.want)
				w.Machines.Set("id-n3", silence.Silent)
				want("the second machine is silent", "id-n2")
			})
		})
	}
}
