package node_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/node/nodetest"
)

// diskSize closes a host below 50 free bytes, and opens it at 75.
const diskSize = 1000

func TestAHostOpensOnlyWellAboveTheMarkAtWhichItCloses(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Run()
		for i, step := range []struct {
			free             int64
			restarts, isFull bool
		}{
			{free: 50}, {free: 49, isFull: true}, {free: 74, isFull: true}, {free: 74, restarts: true, isFull: true},
			{free: 75}, {free: 50}, {free: 0, restarts: true, isFull: true}, {free: 75, restarts: true},
		} {
			h.Disk.Set(step.free, diskSize)
			if step.restarts {
				h.End()
				h.Run()
			}
			time.Sleep(5 * time.Second)
			if h.IsDiskFull() != step.isFull {
				t.Errorf("step %d is not reached: %+v", i, step)
			}
		}
	})
}

func TestASteadyDiskCausesNoEntryAndNoRequest(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		var requests atomic.Int64
		h.Twin.RefuseIf(func(*http.Request) string { requests.Add(1); return "" })
		h.Go(func() { h.WatchDisks(h.Life) })
		for _, free := range []int64{500, 45, 0, 500} {
			h.Disk.Set(free, diskSize)
			time.Sleep(time.Minute)
			entries := w.Log.Len()
			for change := range int64(20) {
				h.Disk.Set(free+change, diskSize)
				time.Sleep(time.Minute)
			}
			if added := w.Log.Since(entries); len(added) > 0 || h.IsDiskFull() != (free < 50) {
				t.Errorf("with %d bytes free: full: %v, new entries: %+v", free, h.IsDiskFull(), added)
			}
		}
		if asked := h.Disk.Lookups.Load(); asked != 1 || requests.Load() > 0 {
			t.Errorf("the engine got %d questions about its directories, and %d other requests", asked, requests.Load())
		}
	})
}

func TestAFullDiskIsNoFaultOfTheEngineOrItsGPUs(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		time.Sleep(time.Minute)
		var changes atomic.Int64
		h.Disk.Set(0, diskSize)
		h.Twin.RefuseWith(http.StatusInternalServerError, func(r *http.Request) string {
			if r.Method != http.MethodPost {
				return ""
			}
			changes.Add(1)
			return "no space left on device"
		})
		h.GPUs.RepeatTrial()
		if !h.Creator.TryStarts(h.Life) || !h.IsDiskFull() {
			t.Fatal("the trial has not closed the host")
		}
		time.Sleep(time.Minute)
		entries := h.W.Log.Len()
		changes.Store(0)
		time.Sleep(10 * time.Minute)
		if added := h.W.Log.Since(entries); len(added) > 0 || changes.Load() > 0 {
			t.Errorf("%d more requests of trials, and the entries %+v", changes.Load(), added)
		}
		if why := h.Known().Unschedulable; why != "" || len(h.Unavailable()) > 0 {
			t.Errorf("the host seems broken: %q, %q", why, h.Unavailable())
		}
		h.Disk.Set(diskSize, diskSize)
		h.W.Within(15*time.Second, "the GPUs are tried again", func() bool { return changes.Load() > 0 })
	}, "GPU-a")
}
