package ports_test

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
	"ddocker/settings"
)

func TestBusyOutgoingSocketsWriteNothingIntoTheLog(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Outgoing()
		h.Machine.Listen(8080)
		h.RunBackground()
		w.Within(host.ObserveEvery+2*host.Debounce, "a service is observed", func() bool { return len(h.Known().Ports) == 1 })
		entries := 0
		h.Replica.Before(func(ledger.Command) { entries++ })
		for i := range uint16(720) { // a resolver that uses a different port for each query
			h.Machine.ListenAt(sched.Socket{Number: 8080, Proto: "tcp"}, sched.Socket{Number: 33000 + 7*i, Proto: "udp"})
			time.Sleep(5 * time.Second)
		}
		h.Replica.Before(nil)
		if entries > 0 {
			t.Errorf("%d entries in an hour", entries)
		}
	})
}

func TestContainerGetsNoPortThatAProgramHasAmongOutgoingOnes(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		notebook, other := w.Hosts[0], w.Hosts[1]
		notebook.Outgoing()
		notebook.Machine.Listen(40000)
		notebook.Look()
		if ports := notebook.Known().Ports; len(ports) > 0 {
			t.Errorf("the cluster is told of %v", ports)
		}
		w.Loads[other.ID] = sched.Load{CPU: 90}
		request := sched.Request{Ports: []sched.PortRequest{{Host: 40000, Container: 80, Proto: "tcp"}}}
		p, index := notebook.Reserve("web", request)
		if p.Node != notebook.ID {
			t.Fatalf("placed on %s", p.Node)
		}
		_, _, err := notebook.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "port 40000/tcp of n1 is in use")
		if p, _ = notebook.Reserve("web", request); p.Node != other.ID {
			t.Errorf("the next try goes to %s", p.Node)
		}
		request.Host = notebook.ID
		_, _, err = notebook.Place(w.Context(), w.Ask("api", request))
		nodetest.WantRefusal(t, err, ledger.Full, "40000/tcp")
		notebook.WantWarnings("a published port is in this machine's range for outgoing connections")
	})
}

func TestServiceKeepsAPortAmongOutgoingOnesThatAContainerHasElsewhere(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		notebook, other := w.Hosts[0], w.Hosts[1]
		notebook.Outgoing()
		notebook.Machine.Listen(40000)
		other.Create("web", sched.Request{Ports: []sched.PortRequest{{Host: 40000, Container: 80, Proto: "tcp"}}})
		notebook.Look()
		if ports := notebook.Known().Ports; len(ports) != 1 {
			t.Errorf("the cluster knows of %v", ports)
		}
	})
}

func TestStartPortAmongOutgoingOnesIsWarnedOfOnce(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Outgoing()
		_, _, err := h.Replica.Propose(w.Context(), ledger.Command{Configure: &settings.Settings{StartPort: 40000}})
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			h.Look()
			time.Sleep(host.ReconcileEvery)
		}
		h.WantWarnings("start_port_num is in this machine's range for outgoing connections")
	})
}
