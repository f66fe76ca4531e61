package node_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/node"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
	"ddocker/test/require"
)

func TestContainersMadeWithPlainDockerAreSeen(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		h.Outside("db", `{"Image":"busybox","HostConfig":{"CpusetCpus":"0-1","Memory":1073741824,"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`)
		w.Within(3*time.Second, "it is observed", func() bool { return len(h.UnmanagedContainers()) == 1 })
		w.Log.Replica().View(func(l *ledger.Ledger) {
			host := l.Host(h.ID)
			if host.FreeMilliCPU() != 2*sched.Core || host.FreeMemory() != 15<<30 || !host.Held.HasPort(sched.Port{Number: 8080, Proto: "tcp"}) {
				t.Errorf("held are %+v", host.Held)
			}
		})
	})
}

func TestContainerOfACommittedImageIsUnmanaged(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, _ := h.Create("web", sched.Request{})
		h.Outside("copy", `{"Image":"busybox","Labels":{"ddocker.placement":"`+p.ID+`"}}`)
		h.Look()
		nodetest.WantList(t, "outsiders", h.UnmanagedContainers(), "copy")
		if w.Placement(p.ID).Name != "web" {
			t.Errorf("the placement is %+v", w.Placement(p.ID))
		}
	})
}

func TestContainerRemovedOnItsHostIsReleasedAtOnce(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		for range 3 { // faster than reconciliations follow one another
			p, id := h.Create("web", sched.Request{})
			if err := h.Docker.Remove(w.Context(), id, false, false); err != nil {
				t.Fatal(err)
			}
			w.Within(100*time.Millisecond, "its name is free", func() bool { return w.Placement(p.ID) == nil })
		}
	})
}

func TestRemovalThatNobodySawIsFoundWithinAMinute(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, id := h.Create("web", sched.Request{})
		if err := h.Docker.Remove(w.Context(), id, false, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // after which its engine does not report the removal again
		h.Run()
		w.Within(host.ReconcileEvery, "it is released", func() bool { return w.Placement(p.ID) == nil })
	})
}

func TestNameOfARemovedUnmanagedContainerIsFreeAtOnce(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Outside("web", nodetest.Plain)
		h.Look()
		if err := h.Docker.Remove(w.Context(), id, false, false); err != nil {
			t.Fatal(err)
		}
		if err := h.Removed(w.Context(), id); err != nil {
			t.Fatal(err)
		}
		h.Create("web", sched.Request{})
	})
}

func TestAnOutdatedListDoesNotBringARemovedContainerBack(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Outside("web", nodetest.Plain)
		h.Look()

		require.NoError(t, h.Node.Images.Naming.Acquire(w.Context())) // stops a reconciliation between its list and its report
		reconciled := make(chan error)
		go func() { reconciled <- h.Reconcile(w.Context()) }()
		time.Sleep(time.Second)
		if err := h.Docker.Remove(w.Context(), id, false, false); err != nil {
			t.Fatal(err)
		}
		if err := h.Removed(w.Context(), id); err != nil {
			t.Fatal(err)
		}

		h.Node.Images.Naming.Release()
		if err := <-reconciled; err != nil {
			t.Fatal(err)
		}
		nodetest.WantList(t, "unmanaged containers", h.UnmanagedContainers())
	})
}

func TestReservationThatNobodyRealizesIsReleasedWithinAMinute(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		time.Sleep(5 * time.Second)
		p, _ := w.Hosts[1].Reserve("web", sched.Request{Host: "n1"})
		time.Sleep(host.Grace)
		if w.Placement(p.ID) == nil {
			t.Error("released before its grace was over")
		}
		w.Within(time.Minute-host.Grace, "it is released", func() bool { return w.Placement(p.ID) == nil })
	})
}

// A container that is created while the engine lists its containers does not count as unmanaged.
func TestContainerPlacedDuringALookIsNotUnmanaged(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Read, time.Second)
		looked := make(chan struct{})
		go func() {
			defer close(looked)
			h.Look()
		}()
		synctest.Wait() // until the ledger is read and the engine asked
		p, index := h.Reserve("web", sched.Request{})
		if status, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain)); status != host.StatusCreated || err != nil {
			t.Fatalf("got %d %v", status, err)
		}
		<-looked
		nodetest.WantList(t, "outsiders", h.UnmanagedContainers())
	})
}

func TestAgentThatCrashedBetweenCreateAndConfirmConfirmsLater(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, _ := h.Reserve("web", sched.Request{})
		h.Outside("web", `{"Image":"busybox","Labels":{"ddocker.placement":"`+p.ID+`"}}`)
		h.Run()
		w.Within(host.Debounce, "it is confirmed", func() bool { return w.Placement(p.ID).Container != "" })
		nodetest.WantList(t, "outsiders", h.UnmanagedContainers())
	})
}

func TestContainerRenamedOnItsHostIsKnownByItsNewName(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		p, id := h.Create("web", sched.Request{})
		time.Sleep(2 * node.RenameGrace) // before that, it may be a rename by the cluster that the engine has not made yet
		h.Rename(id, "www")
		w.Within(3*time.Second, "the ledger has the new name", func() bool { return w.Placement(p.ID).Name == "www" })
	})
}

// The ledger gets a new name first. A reconciliation in between must not take it back, even if it
// is the first one in a life of the agent.
func TestContainerThatIsAboutToBeRenamedKeepsItsNewName(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, id := h.Create("web", sched.Request{})
		h.RenameInLedger(p.ID, "www")
		h.Look()
		h.Look()
		if name := w.Placement(p.ID).Name; name != "www" {
			t.Errorf("the ledger calls it %s again", name)
		}
		h.Rename(id, "www")
		h.RenameInLedger(p.ID, "site") // and another rename starts
		h.Look()
		if name := w.Placement(p.ID).Name; name != "site" {
			t.Errorf("while it is renamed again the ledger calls it %s", name)
		}
		h.Rename(id, "site")
		h.Look()
		time.Sleep(node.RenameGrace)
		h.Look()
		if name := w.Placement(p.ID).Name; name != "site" {
			t.Errorf("after the renames the ledger calls it %s", name)
		}
	})
}

func TestContainerThatIsNotRenamedInTimeGetsItsOldNameBack(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		p, _ := h.Create("web", sched.Request{})
		h.RenameInLedger(p.ID, "www")
		w.Within(node.RenameGrace+2*host.ReconcileEvery, "the ledger has the old name", func() bool { return w.Placement(p.ID).Name == "web" })
	})
}

func TestEngineThatComesBackOpensItsHostAgain(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Outside("db", nodetest.Plain)
		h.Look()
		h.Twin.Hang()
		if err := h.Reconcile(w.Context()); err == nil {
			t.Error("reconciled with an engine that hangs")
		}
		if o := h.Known(); o.Unschedulable == "" || len(o.Containers) != 1 {
			t.Errorf("observed is %+v: want an unschedulable host, its containers as last seen", o)
		}
		h.Twin.Unhang()
		h.Look()
		if o := h.Known(); o.Unschedulable != "" {
			t.Errorf("still closed: %s", o.Unschedulable)
		}
	})
}

func TestPortOfAProcessIsToldWithinTenSeconds(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		h.Machine.Listen(8080)
		w.Within(host.ObserveEvery+2*host.Debounce, "it is observed", func() bool { return len(h.Known().Ports) == 1 })
	})
}

func TestSettledNodeIsSilent(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Outside("db", nodetest.Plain)
		h.Create("web", sched.Request{})
		h.Run()
		time.Sleep(time.Minute)
		h.Replica.Before(func(c ledger.Command) { t.Errorf("proposes %+v", c) })
		time.Sleep(time.Hour)
		h.Replica.Before(nil)
	})
}

func TestNewGPUsAreRegistered(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		h.Machine.Plug(gpu.GPU{UUID: "GPU-a", Model: "TITAN Xp"})
		w.Within(2*host.ReconcileEvery, "the card is known", func() bool {
			n := ledger.See(w.Log.Replica(), func(l *ledger.Ledger) int { return l.Host(h.ID).FreeGPUs("TITAN Xp") })
			return n == 1
		})
	})
}

func TestASlowListClosesNoHost(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Look()
		for _, name := range strings.Split("abcdefghijklmnopqrstuvwxyz", "") {
			h.Outside("old-"+name, nodetest.Plain)
		}

		h.Twin.SetLatency(enginetest.Read, 1500*time.Millisecond) // for each inspection, and just enough for a ping
		h.Look()
		if known := h.Known(); known.Unschedulable != "" || len(known.Containers) != 26 {
			t.Errorf("the host is %q, with %d containers", known.Unschedulable, len(known.Containers))
		}
	})
}
