package create_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func wantCores(t *testing.T, h *nodetest.Host, want map[string]string) {
	t.Helper()
	if got := h.Cores(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("cores are %v, want %v", got, want)
	}
}

func TestContainersWithoutCoresKeepOffThoseOfOthersAndComeBack(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Create("early", sched.Request{})
		_, id := h.Create("pinned", sched.Request{MilliCPU: 2 * sched.Core})
		h.Create("late", sched.Request{MilliCPU: 500})
		wantCores(t, h, map[string]string{"early": "2-3", "pinned": "0-1", "late": "2-3"})
		if err := h.Docker.Remove(w.Context(), id, false, false); err != nil {
			t.Fatal(err)
		}
		if err := h.Removed(w.Context(), id); err != nil {
			t.Fatal(err)
		}
		h.Look()
		wantCores(t, h, map[string]string{"early": "0-3", "late": "0-3"})
	})
}

func TestContainersAreNotTouchedWhileNothingIsPinned(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Create("web", sched.Request{})
		h.Look()
		wantCores(t, h, map[string]string{"web": ""})
	})
}

func TestContainersOutsideTheClusterAreNeverMoved(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Outside("db", nodetest.Plain)
		h.Look()
		h.Create("pinned", sched.Request{MilliCPU: sched.Core})
		h.Look()
		wantCores(t, h, map[string]string{"db": "", "pinned": "0"})
	})
}

// Cores are pinned while a container that shares them is being created.
func TestContainerThatIsMadeMeanwhileKeepsOffPinnedCoresToo(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Create, time.Second)
		p, index := h.Reserve("slow", sched.Request{})
		done := make(chan error, 1)
		go func() {
			_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
			done <- err
		}()
		synctest.Wait()
		h.Twin.SetLatency(enginetest.Create, 0)
		h.Create("pinned", sched.Request{MilliCPU: 2 * sched.Core})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		wantCores(t, h, map[string]string{"slow": "2-3", "pinned": "0-1"})
	})
}

// This host's copy of the ledger may not show yet that the container was confirmed.
func TestContainerThatIsNotConfirmedHereKeepsOffPinnedCoresToo(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, _ := h.Reserve("web", sched.Request{})
		h.Outside("web", `{"Image":"busybox","Labels":{"ddocker.placement":"`+p.ID+`"}}`)
		h.Create("pinned", sched.Request{MilliCPU: 2 * sched.Core})
		wantCores(t, h, map[string]string{"web": "2-3", "pinned": "0-1"})
	})
}

func TestALimitThatTheEngineWouldDiscardIsNotPromised(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		h.Twin.SetRootless()
		time.Sleep(2 * time.Minute)
		p, index := h.Reserve("web", sched.Request{MilliCPU: 1000})
		_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(w.T, err, ledger.Busy, "its Docker Engine cannot pin cores (cgroup controller cpuset), limit cores (cpu)")
		_, id := h.Create("db", sched.Request{Memory: 8 << 20})
		_, _, err = h.Update(w.Context(), id, "", []byte(`{"CpusetCpus":"1"}`))
		nodetest.WantRefusal(w.T, err, ledger.Invalid, "its Docker Engine cannot pin cores")
	})
}

// An engine refuses to update a container whose process has just ended.
func TestANeighbourThatIsEndingDoesNotFailACreateWithCores(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		_, id := h.Create("ending", sched.Request{})
		if err := h.Docker.Start(w.Context(), id); err != nil {
			t.Fatal(err)
		}

		h.Twin.Refuse(enginetest.Update)
		h.Create("pinned", sched.Request{MilliCPU: 2 * sched.Core})
		wantCores(t, h, map[string]string{"ending": "2-3", "pinned": "0-1"})
	})
}
