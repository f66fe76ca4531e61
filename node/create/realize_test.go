package create_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestRealizeMakesTheContainerAndTheLedgerKnowsIt(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, id := h.Create("web", sched.Request{})
		nodetest.WantList(t, "containers", h.Has(), "web")
		if got := w.Placement(p.ID); got.Container != id {
			t.Errorf("ledger has container %q, engine %q", got.Container, id)
		}
	})
}

func TestRealizeAgainGivesTheSameContainer(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, id := h.Create("web", sched.Request{})
		status, reply, err := h.Realize(w.Context(), p.ID, 1, "", []byte(nodetest.Plain))
		if status != host.StatusCreated || err != nil || nodetest.IDIn(t, reply) != id {
			t.Errorf("got %d %s %v, want the container %s", status, reply, err, id)
		}
		nodetest.WantList(t, "containers", h.Has(), "web")
	})
}

func TestCallersOfOneCreateAllGetItsOutcome(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, time.Second)
		p, index := h.Reserve("web", sched.Request{})
		ids := make([]string, 8)
		var callers sync.WaitGroup
		for i := range ids {
			callers.Go(func() {
				_, reply, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
				if err != nil {
					t.Error(err)
					return
				}
				ids[i] = nodetest.IDIn(t, reply)
			})
		}
		callers.Wait()
		for _, id := range ids {
			if id != w.Placement(p.ID).Container {
				t.Errorf("got %s", id)
			}
		}
		nodetest.WantList(t, "containers", h.Has(), "web")
	})
}

func TestCreateGoesOnWithoutItsCaller(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, time.Minute)
		p, index := h.Reserve("web", sched.Request{})
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		if _, _, err := h.Realize(ctx, p.ID, index, "", []byte(nodetest.Plain)); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if w.Placement(p.ID).Container == "" {
			t.Error("the container is not confirmed")
		}
	})
}

func TestEnginesRefusalReleasesThePlacement(t *testing.T) {
	for _, c := range []struct {
		name, image, body string
		status            int
	}{
		{"a name that only the engine knows is taken", nodetest.Busybox, nodetest.Plain, 409},
		{"an image that is gone", nodetest.Busybox, `{"Image":"gone"}`, 404},
		{"a limit that makes no sense", nodetest.Busybox, `{"Image":"busybox","HostConfig":{"MemorySwap":1,"CpusetCpus":"x"}}`, 400},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodetest.InWorld(t, 1, func(w *nodetest.World) {
				h := w.Hosts[0]
				p, index := h.Reserve("web", sched.Request{})
				if c.status == 409 {
					h.Outside("web", nodetest.Plain)
				}
				status, reply, err := h.Realize(w.Context(), p.ID, index, "", []byte(c.body))
				if status != c.status || err != nil {
					t.Errorf("got %d %s %v", status, reply, err)
				}
				if w.Placement(p.ID) != nil {
					t.Error("the placement is still held")
				}
			})
		})
	}
}

func TestEngineThatFailsAfterItsSuccessLeaksNothing(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.FailAfterSuccess(enginetest.Create)
		p, index := h.Reserve("web", sched.Request{})
		status, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		if status != host.StatusFailed || err != nil {
			t.Errorf("got %d %v", status, err)
		}
		nodetest.WantList(t, "containers", h.Has())
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
	})
}

func TestFailedCreateThatCannotBeUndoneKeepsItsPlacement(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, time.Second)
		h.Twin.FailAfterSuccess(enginetest.Create)
		time.AfterFunc(time.Second/2, func() { h.Twin.FailAfterSuccess(enginetest.Read) }) // when it is undone
		p, index := h.Reserve("web", sched.Request{})
		if status, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain)); status != host.StatusFailed || err != nil {
			t.Fatalf("got %d %v", status, err)
		}
		nodetest.WantList(t, "containers", h.Has(), "web")
		if w.Placement(p.ID) == nil {
			t.Fatal("the placement is released while its container exists")
		}
		h.Look()
		if w.Placement(p.ID).Container == "" {
			t.Error("the container is not confirmed")
		}
	})
}

func TestPortThatAProcessHasIsRefusedAsBusy(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, index := h.Reserve("web", sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}}})
		h.Machine.Listen(p.Grant.Ports[0].Host)
		_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "port 25000/tcp of n1 is in use")
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
		nodetest.WantList(t, "containers", h.Has())
		if p, _ := h.Reserve("web", sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}}}); p.Grant.Ports[0].Host != 25001 {
			t.Errorf("the next try gets %v", p.Grant.Ports)
		}
	})
}

func TestPlacementReleasedBeforeItsContainerIsMadeMakesNone(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, index := h.Reserve("web", sched.Request{Host: "n1"})
		if err := w.Hosts[1].Abandon(w.Context(), p.ID); err != nil {
			t.Fatal(err)
		}
		_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "released")
		nodetest.WantList(t, "containers", h.Has())
	})
}

// sabotaged is a machine on which something happens when its ports are read.
type sabotaged struct {
	*nodetest.Machine
	do func()
}

func (m sabotaged) Listening() ([]sched.Socket, []string, error) {
	m.do()
	return m.Machine.Listening()
}

func TestContainerOfAnImageThatTookTheNameMeanwhileGoes(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Publish("web:1", "code")
		p, index := h.From("web:1", "box", sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}}})
		h.Cfg.Machine = sabotaged{h.Machine, func() { h.Twin.AddLayered("web:1", []byte("other")) }}
		_, _, err := h.Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1"))
		nodetest.WantRefusal(t, err, ledger.Busy, "the name web:1 was given to another image on n1")
		nodetest.WantList(t, "containers", h.Has())
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
	})
}

func TestPlacementOfAnotherNodeIsNotMadeHere(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		p, index := w.Hosts[0].Reserve("web", sched.Request{Host: "n1"})
		_, _, err := w.Hosts[1].Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "")
		nodetest.WantList(t, "containers", w.Hosts[1].Has())
		if w.Placement(p.ID) == nil {
			t.Error("the placement is released")
		}
	})
}

func TestPlacementReleasedWhileItsContainerIsMadeTakesItAlong(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		other := w.Log.Replica()
		h.Replica.Before(func(c ledger.Command) {
			if c.Confirm != nil {
				other.Propose(w.Context(), ledger.Command{Release: &ledger.Release{Placement: c.Confirm.Placement}})
			}
		})
		p, index := h.Reserve("web", sched.Request{})
		_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		if err == nil || !strings.Contains(err.Error(), "released while the container was created") {
			t.Error(err)
		}
		nodetest.WantList(t, "containers", h.Has())
	})
}

func TestContainerMadeWithoutAQuorumIsConfirmedLater(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, index := h.Reserve("web", sched.Request{})
		h.Replica.Cut(true)
		if status, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain)); status != host.StatusCreated || err != nil {
			t.Fatalf("got %d %v", status, err)
		}
		if err := h.Reconcile(w.Context()); !errors.Is(err, nodetest.ErrCut) {
			t.Errorf("reconciled without a quorum: %v", err)
		}
		h.Replica.Cut(false)
		h.Look()
		if w.Placement(p.ID).Container == "" {
			t.Error("the container is not confirmed")
		}
	})
}

func TestBodyThatCannotBeReadReleasesThePlacement(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, index := h.Reserve("web", sched.Request{})
		_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(`{"HostConfig":{},"hostConfig":{}}`))
		nodetest.WantRefusal(t, err, ledger.Invalid, "HostConfig twice")
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
	})
}

func TestSlowFollowerWaitsForThePlacementItIsAskedToMake(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[1].Replica.Lag()
		p, index := w.Hosts[0].Reserve("web", sched.Request{Host: "n2"})
		status, _, err := w.Hosts[1].Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		if status != host.StatusCreated || err != nil {
			t.Errorf("got %d %v", status, err)
		}
	})
}

func TestAHostThatShutsDownDuringACreateSaysSo(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, _ := h.Reserve("web", sched.Request{})
		h.End()
		h.Replica.Cut(true)
		err := h.ReleaseBusy(p.ID, "the GPU is unknown: %v", context.Canceled)
		if said := err.Error(); !strings.Contains(said, "is shutting down") || strings.Contains(said, "context") {
			t.Error(said)
		}
	})
}
