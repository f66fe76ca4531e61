package gpus_test

import (
	"strings"
	"testing"
	"time"

	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/node/gpus"
	"ddocker/node/nodetest"
)

// strangers are processes that no GPU was granted to.
var strangers = []gpu.Process{
	{PID: 312, User: "alice", Command: "python"},
	{PID: 7, User: "root", Command: "x", Container: strings.Repeat("k8", 32)},
}

func TestGPUInUseIsNotOpenAfterARestart(t *testing.T) {
	for _, by := range strangers {
		for _, blind := range []bool{true, false} {
			nodetest.WithGPUs(t, func(h *nodetest.Host) {
				h.Machine.Plug(nodetest.GPU("GPU-a", 0, by))
				h.WantUnavailable(gpus.DoubtFor+5*time.Second, "GPU-a: busy: ")
				h.End()
				if blind {
					h.Machine.Blind("not read yet")
				}
				h.Run()
				h.NeverOpen(time.Second)
				h.Machine.Plug(nodetest.GPU("GPU-a", 0, by))
				h.NeverOpen(20 * time.Second)
				h.WantUnavailable(0, "GPU-a: busy: ")
			}, "GPU-a")
		}
	}
}

func TestGPUInUseIsNeverOpenWhenItComes(t *testing.T) {
	for _, by := range strangers {
		nodetest.InWorld(t, 1, func(w *nodetest.World) {
			h := w.Hosts[0]
			h.Machine.Plug(nodetest.GPU("GPU-a", 0, by))
			h.Run()
			h.NeverOpen(20 * time.Second)
			nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
			h.WantUnavailable(0, "GPU-a: busy: ")
			h.Plug("GPU-a")
			h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
		})
	}
}

// A container outside the cluster holds its GPU even before it runs.
func TestGPUOfAnUnmanagedContainerIsHeldWhenItComes(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Outside("theirs", `{"Image":"busybox:latest","HostConfig":{"DeviceRequests":[{"Count":-1,"Capabilities":[["gpu"]]}]}}`)
		for _, op := range []enginetest.Op{enginetest.Read, enginetest.Start, enginetest.Load} {
			h.Twin.SetLatency(op, 300*time.Millisecond)
		}
		h.Run()
		time.Sleep(5 * time.Second)
		h.Plug("GPU-a")
		h.NeverOpen(20 * time.Second)
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
		h.WantUnavailable(0)
	})
}

// Otherwise, the variable in an image could give a container a GPU that is not known yet.
func TestGPUsAreHiddenUnlessThereIsSurelyNone(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		want := func(when string, want bool) {
			t.Helper()
			if _, hide := h.GPUs.Access(len(h.Registered())); hide != want {
				t.Errorf("%s, hidden is %v", when, hide)
			}
		}
		h.Live()
		h.Plug()
		want("before the engine was asked", true)
		h.RunBackground()
		time.Sleep(5 * time.Second)
		want("without cards", false)
		h.Machine.Blind("not read yet")
		want("while nothing is known of cards", true)
		h.Plug()
		h.Twin.SetToolkit(enginetest.Runtime)
		for range 10 {
			time.Sleep(10 * time.Second)
			want("with a runtime that gives them", true)
		}
		h.Twin.SetToolkit(enginetest.None)
		time.Sleep(2 * time.Minute)
		want("without the runtime", false)
		h.Plug("GPU-a")
		want("with a card that nobody can have", true)
	})
}
