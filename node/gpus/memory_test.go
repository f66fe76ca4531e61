package gpus_test

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/node/gpus"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

const (
	leaked   = "GPU-a: busy: used by an unknown process"
	overused = "GPU-a: busy: used by programs that take more memory"
	// settled is long enough for a lasting reading to reach the ledger.
	settled = gpus.SettleFor + gpus.RegisterEvery + 5*time.Second
)

// plugL40S makes GPU-a an L40S with this many MiB in use, and lets time pass.
func plugL40S(h *nodetest.Host, used int64, d time.Duration, by ...gpu.Process) {
	g := nodetest.GPU("GPU-a", 0, by...)
	g.Memory, g.Reserved, g.Used = 46068<<20, 609<<20, used<<20
	h.Machine.Plug(g)
	time.Sleep(d)
}

func fits(h *nodetest.Host, want sched.GPURequest) (ok bool) {
	h.W.Log.Replica().View(func(l *ledger.Ledger) {
		_, ok = sched.Fit(l.Host(h.ID), &sched.Request{GPUs: []sched.GPURequest{want}})
	})
	return ok
}

func TestFullGPUIsBusyFromTheStartUntilItsMemoryIsFree(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		plugL40S(h, 40000, 0)
		h.Run()
		h.NeverOpen(time.Minute)
		h.End()
		h.Run()
		h.NeverOpen(time.Minute)
		h.WantUnavailable(0, leaked)
		plugL40S(h, 0, 0)
		h.WantUnavailable(3 * time.Second)
	})
}

func TestACreateIsRefusedAGPUWhoseMemoryHasJustLeaked(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		plugL40S(h, 40000, 0)
		p, index := h.Reserve("train", nodetest.GPUs(1))
		_, _, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "holds its memory")
		h.WantUnavailable(0, leaked)
	}, "GPU-a")
}

func TestADriversCleanUpChangesNothing(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		plugL40S(h, 0, settled)
		before := h.W.Log.Len()
		for _, used := range []int64{40000, 3000, 40000, 3000} {
			plugL40S(h, used, gpus.SettleFor-time.Second)
			plugL40S(h, 20, 3*time.Second)
		}
		if commands := h.W.Log.Since(before); len(commands) > 0 {
			t.Errorf("the log got %+v", commands)
		}
	}, "GPU-a")
}

func TestAHolderExcusesUnexplainedMemoryOnlyUntilItIsSeenWithoutAProcess(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		_, id := h.Create("train", nodetest.GPUs(1))
		python := gpu.Process{PID: 7, Container: id, Memory: 500 << 20}
		plugL40S(h, 40000, time.Minute, python)
		h.WantUnavailable(0)
		plugL40S(h, 40000, 3*time.Second)
		h.WantUnavailable(0, leaked)
		plugL40S(h, 40000, time.Minute, python)
		h.WantUnavailable(0, leaked)
	}, "GPU-a")
}

func TestSharesGetOnlyMemoryThatIsThere(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		wantFree := func(mib int64) {
			t.Helper()
			if fits(h, sched.GPURequest{Share: (mib + 1) << 20}) || !fits(h, sched.GPURequest{Share: (mib - 128) << 20}) {
				t.Errorf("the largest share is not just below %d MiB", mib)
			}
		}
		const usable = 46068 - 609
		plugL40S(h, 0, settled)
		wantFree(usable)
		plugL40S(h, 3000, settled, gpu.Process{PID: 5, Desktop: true, Memory: 900 << 20})
		wantFree(usable - 3000)
		_, id := h.Create("nb", sched.Request{GPUs: []sched.GPURequest{{Share: 8192 << 20}}})
		renderer := gpu.Process{PID: 7, Container: id, Graphics: true, Memory: 800 << 20}
		plugL40S(h, 800, gpus.ReopenAfter+settled, renderer)
		wantFree(usable - 8192)
		for _, managed := range []int64{3000, 7000} { // less and more than a leak
			plugL40S(h, 800+managed, settled, renderer)
			wantFree(usable - 8192)
		}
		plugL40S(h, 3000, settled)
		plugL40S(h, 3800, gpus.ReopenAfter+settled, renderer)
		wantFree(usable - 8192 - 3000) // that memory was in use before the share's process
		plugL40S(h, 30000, settled, renderer)
		h.WantUnavailable(0, overused)
	}, "GPU-a")
}

func TestManagedMemoryCountsAgainstTheSumOfTheShares(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		plugL40S(h, 0, settled)
		var sharers []gpu.Process
		for i, name := range []string{"rapids", "nb"} {
			_, id := h.Create(name, sched.Request{GPUs: []sched.GPURequest{{Share: 8 << 30}}})
			sharers = append(sharers, gpu.Process{PID: 7 + i, Container: id, Memory: 300 << 20})
		}
		plugL40S(h, 16000, time.Minute, sharers...)
		h.WantUnavailable(0)
		plugL40S(h, 16000, gpus.SettleFor/2, sharers[1]) // the driver cleans up after a process
		h.WantUnavailable(0)

		plugL40S(h, 30000, settled, sharers...)
		h.WantUnavailable(0, overused)
		h.W.Log.Replica().View(func(l *ledger.Ledger) {
			if got := l.Node(h.ID).Observed.GPUs[0]; got.OverusedSince == 0 {
				t.Errorf("the ledger has %+v", got)
			}
		})

		plugL40S(h, 16000, time.Minute, sharers...)
		h.WantUnavailable(0)
		plugL40S(h, 16000, settled)
		h.WantUnavailable(0, leaked)
	}, "GPU-a")
}

func TestNominalSizeCounts(t *testing.T) {
	const largest = 48 << 30
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		plugL40S(h, 0, settled)
		if !fits(h, sched.GPURequest{Memory: largest}) || fits(h, sched.GPURequest{Memory: largest + 1}) {
			t.Errorf("an L40S does not count as %s", sched.Bytes(largest))
		}
	}, "GPU-a")
}
