package node_test

import (
	"context"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// Before an agent has read what the cluster decided, it cannot tell which containers are left over and
// which belong to others.
func TestAReplicaThatLagsBehindIsNoReasonToReconcile(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Look()
		h.Replica.Lag()
		p, _ := w.Hosts[1].Reserve("web", sched.Request{Host: "n1"})
		h.Outside("web", `{"Image":"busybox","Labels":{"ddocker.placement":"`+p.ID+`"}}`)
		h.Look()
		if w.Placement(p.ID).Container == "" {
			t.Error("the container is not confirmed")
		}
		nodetest.WantList(t, "outsiders", h.UnmanagedContainers())
	})
}

// reading is a log in which something happens while it is read for the first time.
type reading struct {
	host.Log
	do func()
}

func (r *reading) Read(ctx context.Context) error {
	if do := r.do; do != nil {
		r.do = nil
		do()
	}
	return r.Log.Read(ctx)
}

func TestAContainerThatIsMadeDuringALookIsNotReleased(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Look()
		var p *ledger.Placement
		h.Cfg.Log = &reading{h.Cfg.Log, func() { p, _ = h.Create("web", sched.Request{}) }}
		h.Look()
		if p == nil {
			t.Fatal("the ledger was not read")
		}
		if w.Placement(p.ID) == nil {
			t.Error("the container is there, and what it holds is free")
		}
	})
}

// The log sends a command again if its answer got lost.
func TestAReservationThatIsSentAgainIsTheSame(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		lost := w.Log.Replica()
		h.Replica.Before(func(c ledger.Command) {
			if c.Reserve != nil {
				lost.Propose(w.Context(), c)
			}
		})
		p, index := h.Reserve("web", sched.Request{})
		if status, reply, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain)); status != host.StatusCreated || err != nil {
			t.Errorf("got %d %s %v", status, reply, err)
		}
	})
}

// A create is acknowledged only when both the engine and the ledger have the container.
func TestACreateIsAcknowledgedWhenEngineAndLedgerHaveIt(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, time.Second)
		h.Replica.Before(func(c ledger.Command) {
			if c.Confirm != nil {
				time.Sleep(time.Second)
			}
		})
		p, id := h.Create("web", sched.Request{})
		if got := w.Placement(p.ID).Container; got != id {
			t.Errorf("acknowledged is %q, the ledger has %q", id, got)
		}
		list, err := h.Docker.Containers(w.Context())
		if err != nil || len(list) != 1 || list[0].ID != id {
			t.Errorf("acknowledged is %q, the engine has %+v, %v", id, list, err)
		}
	})
}

func TestAnEngineThatIsGivenUpMayStillMakeIt(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, time.Hour)
		p, index := h.Reserve("web", sched.Request{})
		if status, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain)); err == nil {
			t.Fatalf("after an hour the status is %d", status)
		}
		if w.Placement(p.ID) == nil {
			t.Error("what the container will hold is free")
		}
	})
}

func TestAGrantedGPUThatAProcessTookMeanwhileIsNotUsed(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		p, index := h.Reserve("web", nodetest.GPUs(1))
		h.Machine.Plug(nodetest.GPU(p.Grant.GPUs[0], 0, gpu.Process{PID: 312, User: "alice", Command: "python"}))
		h.WantUnavailable(8*time.Second, p.Grant.GPUs[0]+": busy: used by python (pid 312, alice), outside any container")
		_, _, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(h.W.T, err, ledger.Busy, p.Grant.GPUs[0])
		nodetest.WantList(h.W.T, "containers", h.Has())
	}, "GPU-a")
}

func TestAFullClusterOfBeforeIsNoReasonToRefuse(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h, late := w.Hosts[0], w.Hosts[1]
		_, web := h.Create("web", sched.Request{MilliCPU: 3 * sched.Core})
		late.Create("full", sched.Request{MilliCPU: 3 * sched.Core})
		late.Replica.Lag()
		if err := h.Removed(w.Context(), web); err != nil {
			t.Fatal(err)
		}
		if p, _, err := late.Place(w.Context(), w.Ask("other", sched.Request{MilliCPU: 3 * sched.Core})); err != nil || p.Node != h.ID {
			t.Errorf("got %v, %v: the cores of n1 are free", p, err)
		}
	})
}

func TestAReplicaThatHopedForTheWrongHostFindsTheRightOne(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		most := sched.Request{MilliCPU: 3 * sched.Core}
		late := w.Hosts[2]
		late.Create("own", most)
		_, gone := w.Hosts[1].Create("gone", most)
		late.Replica.Lag()
		w.Hosts[0].Create("new", most)
		if err := w.Hosts[1].Removed(w.Context(), gone); err != nil {
			t.Fatal(err)
		}
		if p, _, err := late.Place(w.Context(), w.Ask("web", most)); err != nil || p.Node != "id-n2" {
			t.Errorf("got %v, %v: n2 is free, and not n1", p, err)
		}
	})
}

func TestAnAgentThatEndsLeavesItsContainers(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		for range 2 { // lives
			h.Run()
			time.Sleep(time.Minute)
			if len(h.Has()) == 0 {
				h.Create("web", sched.Request{})
			}
			h.End()
			nodetest.WantList(t, "containers", h.Has(), "web")
		}
	})
}
