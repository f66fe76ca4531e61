package runner_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// sharing is resting with one GPU of 12 GiB, which these processes use when use is called.
func sharing(t *testing.T, play func(h *nodetest.Host, use func(...gpu.Process))) {
	resting(t, func(h *nodetest.Host) {
		use := func(by ...gpu.Process) {
			device := nodetest.GPU("GPU-a", 0, by...)
			device.Memory = 12 << 30
			h.Machine.Plug(device)
		}
		use()
		time.Sleep(15 * time.Second)
		play(h, use)
	}, "GPU-a")
}

func share(gib int64) sched.Request {
	return sched.Request{GPUs: []sched.GPURequest{{Share: gib << 30}}}
}

func createShare(h *nodetest.Host, name string, gib int64) (*ledger.Placement, string) {
	p, index := h.Reserve(name, share(gib))
	body := fmt.Sprintf(`{"Image":%q,"Labels":{%q:"%d"}}`, nodetest.Busybox, enginetest.LabelPercent, gib*100/12)
	_, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(body))
	if err != nil {
		h.W.Fatal(err)
	}
	return p, nodetest.IDIn(h.W.T, reply)
}

func TestSharesStartWithoutALeaderAsFarAsTheGPUHasCapacity(t *testing.T) {
	sharing(t, func(h *nodetest.Host, _ func(...gpu.Process)) {
		var ids []string
		for _, name := range []string{"one", "two", "three"} {
			_, id := createShare(h, name, 4)
			stop(h, begun(h, id))
			h.FreePlaces(h.W.Context())
			ids = append(ids, id)
		}
		_, first := createShare(h, "first", 3)
		begun(h, first)
		h.Replica.Cut(true)
		begun(h, ids[0])
		begun(h, ids[1])
		if _, err := begin(h, ids[2]); !errors.Is(err, nodetest.ErrCut) {
			t.Errorf("the GPU is full, and the start says: %v", err)
		}

		index := h.W.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "far", Name: "far", Image: nodetest.Busybox, Candidates: []string{h.ID}, Request: share(8)}})
		h.Replica.Cut(false)
		_, err := begin(h, h.Makes(h.W.Placement("far"), index).ID)
		nodetest.WantRefusal(t, err, ledger.Busy, "started without the cluster")
	})
}

func TestNeighboursAndSharesThatHaveJustEndedDoNotCloseAGPU(t *testing.T) {
	sharing(t, func(h *nodetest.Host, use func(...gpu.Process)) {
		_, stays := createShare(h, "stays", 2)
		begun(h, stays)
		var last string
		for _, name := range []string{"one", "two", "three"} {
			p, id := createShare(h, name, 2)
			use(gpu.Process{PID: 1, Container: stays}, gpu.Process{PID: 2, Container: begun(h, id)})
			stop(h, id)
			h.FreePlaces(h.W.Context())
			time.Sleep(4 * time.Second)
			if !h.W.Placement(p.ID).Rests() || len(h.Unavailable()) > 0 {
				t.Fatalf("after the end of %s, closed are %q", name, h.Unavailable())
			}
			last = name
		}
		h.WantUnavailable(10*time.Second, "GPU-a: busy: used by container "+last)
		h.WantWarnings("container uses a GPU that it was not granted")
	})
}
