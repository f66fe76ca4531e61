package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// GPU returns a GPU that these processes use.
func GPU(uuid string, index int, by ...gpu.Process) gpu.GPU {
	return gpu.GPU{UUID: uuid, Index: fmt.Sprint(index), Model: "TITAN Xp", NUMA: gpu.Unread, Processes: by}
}

// GPUs returns a request for n GPUs.
func GPUs(n int) sched.Request { return sched.Request{GPUs: make([]sched.GPURequest, n)} }

// WithGPUs runs play with one host, which runs and has registered these GPUs.
func WithGPUs(t *testing.T, play func(h *Host), uuids ...string) {
	InWorld(t, 1, func(w *World) {
		h := w.Hosts[0]
		h.Twin.SetGPUs(uuids...)
		h.Plug(uuids...)
		h.Run()
		h.WantGPUs(10*time.Second, uuids...)
		h.WantUnavailable(time.Second)
		play(h)
	})
}

// Plug puts these GPUs into the host's machine, in the order of their indices.
func (h *Host) Plug(uuids ...string) {
	var gpus []gpu.GPU
	for i, uuid := range uuids {
		gpus = append(gpus, GPU(uuid, i))
	}
	h.Machine.Plug(gpus...)
}

// Registered returns the UUIDs of the host's registered GPUs.
func (h *Host) Registered() (uuids []string) {
	h.W.Log.Replica().View(func(l *ledger.Ledger) {
		for _, g := range l.Node(h.ID).Capacity.GPUs {
			uuids = append(uuids, g.UUID)
		}
	})
	return uuids
}

// Unavailable returns the host's unavailable GPUs as the cluster knows them, each as "UUID: why".
func (h *Host) Unavailable() (words []string) {
	for _, c := range h.Known().GPUs {
		words = append(words, c.UUID+": "+c.Why)
	}
	return words
}

// WantGPUs waits until these GPUs are registered.
func (h *Host) WantGPUs(d time.Duration, want ...string) {
	h.W.Helper()
	h.W.Within(d, fmt.Sprintf("registered are %q", want), func() bool { return slices.Equal(h.Registered(), want) })
}

// WantUnavailable waits until exactly these GPUs are unavailable. Each is given as "UUID: " and a prefix of
// the reason.
func (h *Host) WantUnavailable(d time.Duration, want ...string) {
	h.W.Helper()
	for end := time.Now().Add(d); ; time.Sleep(10 * time.Millisecond) {
		synctest.Wait()
		if slices.EqualFunc(h.Unavailable(), want, strings.HasPrefix) {
			return
		}
		if time.Now().After(end) {
			h.W.Fatalf("closed are %q, want %q within %v", h.Unavailable(), want, d)
		}
	}
}

// NeverOpen lets d pass, and fails the test if GPU-a can be granted in that time.
func (h *Host) NeverOpen(d time.Duration) {
	h.W.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		synctest.Wait()
		held := slices.ContainsFunc(h.Known().GPUs, func(c ledger.UnavailableGPU) bool { return c.UUID == "GPU-a" })
		for _, o := range h.Known().Containers {
			held = held || slices.Contains(o.Grant.GPUs, "GPU-a")
		}
		if slices.Contains(h.Registered(), "GPU-a") && !held {
			h.W.Fatalf("GPU-a is open %v before the end", time.Until(end))
		}
	}
}
