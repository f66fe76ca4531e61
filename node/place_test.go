package node_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestPlaceSpreadsOverTheEmptiestHosts(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Loads["id-n1"] = sched.Load{CPU: 90}
		on := map[string]int{}
		for i := range 4 {
			p, _ := w.Hosts[0].Reserve(fmt.Sprintf("c%d", i), sched.Request{})
			on[p.Node]++
		}
		if on["id-n2"] != 2 || on["id-n3"] != 2 {
			t.Errorf("placed %v", on)
		}
	})
}

func TestAShareStaysOnTheHostOfItsOldContainerRatherThanJoinOthers(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		for _, h := range w.Hosts {
			gpu := nodetest.GPU("GPU-"+h.ID, 0)
			gpu.Memory = 12 << 30
			h.Twin.SetGPUs(gpu.UUID)
			h.Machine.Plug(gpu)
			h.Run()
		}
		time.Sleep(time.Minute)
		share := []sched.GPURequest{{Share: 2 << 30}}
		w.Hosts[0].Reserve("other", sched.Request{GPUs: share, Host: "n1"})
		p, _ := w.Hosts[0].Reserve("new", sched.Request{GPUs: share, Prefer: []sched.Rule{{Hosts: []string{"id-n2"}, Weak: true}}})
		if p.Node != "id-n2" {
			t.Errorf("it is on %s", p.Node)
		}
	})
}

func TestFullClusterIsRefusedInOneSentence(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Down["id-n3"] = true
		_, _, err := w.Hosts[0].Place(w.Context(), w.Ask("big", sched.Request{MilliCPU: 3 * sched.Core, Memory: 64 << 30}))
		nodetest.WantRefusal(t, err, ledger.Full, "")
		for _, words := range []string{"no host has 3 cores, 64 GiB free", "n1", "n2", "n3 is unreachable"} {
			if !nodetest.Contains(err.Error(), words) {
				t.Errorf("%q does not say %q", err, words)
			}
		}
	})
}

func TestRefusalForOneHostSpeaksOfNoOther(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Hosts[0].Twin.AddImage("only:n1") // which the ledger does not know
		c := w.Ask("web", sched.Request{Host: "n2"})
		c.Image = "only:n1"
		_, _, err := w.Hosts[0].Place(w.Context(), c)
		nodetest.WantRefusal(t, err, ledger.Full, "n2 is without image only:n1")
		if nodetest.Contains(err.Error(), "n1 is") || nodetest.Contains(err.Error(), "n3") {
			t.Errorf("%q names other hosts", err)
		}
		w.Down["id-n3"] = true
		_, _, err = w.Hosts[0].Place(w.Context(), w.Ask("web", sched.Request{Host: "n9"}))
		nodetest.WantRefusal(t, err, ledger.Full, "no host is named n9")
	})
}

func TestTakenNameIsRefusedBeforeAFullCluster(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Create("web", sched.Request{})
		_, _, err := w.Hosts[1].Place(w.Context(), w.Ask("web", sched.Request{Memory: 1 << 50}))
		nodetest.WantRefusal(t, err, ledger.Conflict, `"/web" is already in use`)
	})
}

// The name may have been freed in the meantime, even by this node itself.
func TestNameThatMayBeFreeAgainIsNotSaidToBeTaken(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Create("web", sched.Request{})
		h := w.Hosts[1]
		h.Replica.Cut(true)
		_, _, err := h.Place(w.Context(), w.Ask("web", sched.Request{}))
		var refusal *ledger.Refusal
		if err == nil || errors.As(err, &refusal) {
			t.Errorf("without a leader, the refusal is %v", err)
		}
	})
}

func TestNameOfAContainerOutsideTheClusterIsTaken(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Outside("web", nodetest.Plain)
		w.Hosts[0].Look()
		_, _, err := w.Hosts[1].Place(w.Context(), w.Ask("web", sched.Request{}))
		nodetest.WantRefusal(t, err, ledger.Conflict, "on host n1")
	})
}

// A replica that lags behind must look again before it refuses.
func TestStaleViewIsNoReasonToRefuse(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h, late := w.Hosts[0], w.Hosts[1]
		_, web := h.Create("web", sched.Request{MilliCPU: 3 * sched.Core})
		_, _ = late.Create("full", sched.Request{MilliCPU: 3 * sched.Core})
		late.Replica.Lag()
		if err := h.Removed(w.Context(), web); err != nil {
			t.Fatal(err)
		}
		p, _, err := late.Place(w.Context(), w.Ask("web", sched.Request{MilliCPU: 3 * sched.Core}))
		if err != nil || p.Node != h.ID {
			t.Errorf("got %v, %v: the name and the cores of n1 are free", p, err)
		}
	})
}

func TestStaleViewThatHopesTooMuchIsCorrected(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h, late := w.Hosts[0], w.Hosts[1]
		late.Replica.Lag()
		h.Reserve("a", sched.Request{MilliCPU: 3 * sched.Core, Host: "n1"})
		h.Reserve("b", sched.Request{MilliCPU: 3 * sched.Core, Host: "n2"})
		_, _, err := late.Place(w.Context(), w.Ask("box", sched.Request{MilliCPU: 3 * sched.Core}))
		nodetest.WantRefusal(t, err, ledger.Full, "free")
	})
}

func TestImageThatIsNotObservedYetIsAskedFor(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[1].Twin.AddImage("new:1")
		c := w.Ask("web", sched.Request{})
		c.Image = "new:1"
		p, _, err := w.Hosts[0].Place(w.Context(), c)
		if err != nil || p.Node != "id-n2" {
			t.Errorf("got %v, %v", p, err)
		}
	})
}

func TestNameThatIsGivenToAnotherImageMeanwhileIsLookedUpAgain(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h, late := w.Hosts[0], w.Hosts[1]
		h.Publish("web:1", "old")
		late.Replica.Lag()
		if _, err := h.Images.SettleImages(w.Context(), w.Unname("web:1", false)); err != nil {
			t.Fatal(err)
		}
		id := h.Publish("web:1", "new")
		if p, _ := late.From("web:1", "box", sched.Request{}); p.ImageID != id {
			t.Errorf("placed with image %s", p.ImageID)
		}
	})
}

func TestImageThatNobodyHasIsUnknown(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		c := w.Ask("web", sched.Request{})
		c.Image = "none:1"
		_, _, err := w.Hosts[0].Place(w.Context(), c)
		nodetest.WantRefusal(t, err, ledger.Unknown, "No such image: none:1")
	})
}

func TestRaceForTheLastCoresHasAsManyWinnersAsThereIsCapacity(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		for _, h := range w.Hosts[1:] {
			h.Replica.Lag()
		}
		var mu sync.Mutex
		won := map[string]int{}
		var racers sync.WaitGroup
		for i := range 40 {
			c := w.Ask(fmt.Sprintf("c%d", i), sched.Request{MilliCPU: 2 * sched.Core})
			racers.Go(func() {
				p, _, err := w.Hosts[i%4].Place(w.Context(), c)
				if err != nil {
					nodetest.WantRefusal(t, err, ledger.Full, "")
					return
				}
				mu.Lock()
				defer mu.Unlock()
				won[p.Node]++
			})
		}
		racers.Wait()
		for _, h := range w.Hosts {
			if won[h.ID] != 2 {
				t.Errorf("%s with 4 cores got %d containers of 2 cores, want 2", h.ID, won[h.ID])
			}
		}
	})
}

func TestWithoutAQuorumNothingIsPlaced(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		w.Hosts[0].Replica.Cut(true)
		_, _, err := w.Hosts[0].Place(w.Context(), w.Ask("web", sched.Request{}))
		if err == nil || !nodetest.Contains(err.Error(), nodetest.ErrCut.Error()) {
			t.Errorf("got %v", err)
		}
	})
}

func TestImageOfADeadHostIsNoUnknownImage(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[1].Twin.AddImage("only:n2")
		w.Hosts[1].Look()
		w.Down["id-n2"] = true
		c := w.Ask("web", sched.Request{})
		c.Image = "only:n2"
		_, _, err := w.Hosts[0].Place(w.Context(), c)
		nodetest.WantRefusal(t, err, ledger.Unknown, `image only:n2 is on host n2, which does not answer: see "ddocker nodes"`)
	})
}

// A host that comes back as another node may have containers of its earlier life. Other reports, which
// may come first, do not say that there are none.
func TestNothingIsPlacedOnAHostBeforeItHasToldWhatRunsThere(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Boot("n2")
		h.Outside("db", `{"Image":"busybox","HostConfig":{"CpusetCpus":"0-1"}}`)
		if err := h.Register(w.Context()); err != nil {
			t.Fatal(err)
		}
		h.ReportPorts()
		h.GPUs.Report(w.Context())
		if _, err := h.Images.SettleImages(w.Context(), 0); err != nil {
			t.Error(err)
		}
		_, _, err := w.Hosts[0].Place(w.Context(), w.Ask("web", sched.Request{Host: "n2", MilliCPU: sched.Core}))
		nodetest.WantRefusal(t, err, ledger.Full, "n2 is just joining: it has not reported its containers yet")
		h.Look()
		nodetest.WantList(t, "outsiders", h.UnmanagedContainers(), "db")
		p, _ := h.Create("web", sched.Request{MilliCPU: sched.Core})
		if cores := w.Placement(p.ID).Grant.Cores.String(); cores != "2" {
			t.Errorf("it got cores %s", cores)
		}
	})
}

func TestACreateWaitsAMomentForAHostThatIsJustJoining(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Boot("n2")
		if err := h.Register(w.Context()); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, h.Look)
		if _, _, err := w.Hosts[0].Place(w.Context(), w.Ask("web", sched.Request{Host: "n2"})); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
	})
}

// An agent serves clients before its engine has answered for the first time.
func TestTheFirstCreateOfAClusterWaitsForItsHostToRegister(t *testing.T) {
	nodetest.InWorld(t, 0, func(w *nodetest.World) {
		h := w.Boot("n1")
		time.AfterFunc(time.Second, h.Look)
		if _, _, err := h.Place(w.Context(), w.Ask("web", sched.Request{})); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
	})
}
