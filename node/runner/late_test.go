package runner_test

import (
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// A container that is missing from the engine's list may still appear.
func TestCreateThatLandsAfterTheAgentGaveItUpIsReaped(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, 5*time.Minute)
		p, index := h.Reserve("web", sched.Request{})
		go h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		synctest.Wait()
		time.Sleep(2 * time.Minute)
		h.Look()
		if w.Placement(p.ID) == nil {
			t.Fatal("released while the call is open")
		}
		h.End()
		h.Run()
		time.Sleep(host.InheritedGrace - time.Second)
		if w.Placement(p.ID) == nil {
			t.Fatal("released before the grace was over")
		}
		w.Within(time.Minute, "the reservation is released", func() bool { return w.Placement(p.ID) == nil })
		h.Twin.SetLatency(enginetest.Create, 0)
		time.Sleep(time.Minute) // until the first create has landed
		w.Within(3*time.Second, "the late container is removed", func() bool { return len(h.Has()) == 0 })
		h.Create("web", sched.Request{})
	})
}

func TestHungEngineKeepsTheReservationAndClosesTheHost(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		h.Twin.SetLatency(enginetest.Create, time.Second)
		p, index := h.Reserve("web", sched.Request{})
		done := make(chan error, 1)
		go func() {
			_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
			done <- err
		}()
		time.Sleep(time.Second / 2)
		h.Twin.Hang() // with the create under way
		w.Within(2*time.Minute, "the host is closed", func() bool { return h.Known().Unschedulable != "" })
		_, _, err := h.Place(w.Context(), w.Ask("db", sched.Request{}))
		nodetest.WantRefusal(t, err, ledger.Full, "its Docker Engine does not answer")
		time.Sleep(5 * time.Minute)
		if w.Placement(p.ID) == nil {
			t.Error("the reservation is released")
		}
		h.Twin.Unhang()
		if err := <-done; err != nil {
			t.Error(err)
		}
		w.Within(time.Minute, "the host is open again", func() bool { return h.Known().Unschedulable == "" })
	})
}

func TestHungEngineThatWasNotAskedYetGivesThePlaceUp(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, index := h.Reserve("web", sched.Request{})
		h.Twin.Hang()
		_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "n1 is out of order: its Docker Engine does not answer")
		if w.Placement(p.ID) != nil || h.Known().Unschedulable == "" {
			t.Error("the place is held, or offered to others")
		}
	})
}

func TestStoppedAgentBeginsNoCreate(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		p, index := h.Reserve("web", sched.Request{})
		h.End()
		if _, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain)); err == nil || !nodetest.Contains(err.Error(), "the agent is stopping") {
			t.Errorf("got %v", err)
		}
		nodetest.WantList(t, "containers", h.Has())
	})
}

// Without a leader, the create would not learn that its place was given up in the meantime.
func TestWhatIsBeingGivenUpIsNotMade(t *testing.T) {
	for name, shown := range map[string]bool{"as this replica knows": true, "as this replica does not know yet": false} {
		t.Run(name, func(t *testing.T) {
			nodetest.InWorld(t, 1, func(w *nodetest.World) {
				h := w.Hosts[0]
				p, index := h.Reserve("web", sched.Request{})
				h.Look()
				time.Sleep(host.Grace)
				h.Twin.SetLatency(enginetest.Create, time.Second)
				done := make(chan error, 1)
				begin := func() {
					go func() {
						_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
						done <- err
					}()
				}
				h.Replica.Before(func(c ledger.Command) {
					if c.Release != nil && c.Release.Expired && !shown {
						begin()
					}
				})
				if !shown {
					h.Replica.Lag()
				}
				h.Look()
				if shown {
					begin()
				}
				time.Sleep(time.Second / 2)
				h.Replica.Cut(true)
				nodetest.WantRefusal(t, <-done, ledger.Busy, "")
				h.Replica.Cut(false)
				h.Look()
				nodetest.WantList(t, "containers", h.Has())
				if w.Placement(p.ID) != nil {
					t.Error("its place is still held")
				}
			})
		})
	}
}
