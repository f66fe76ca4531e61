package runner_test

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/node/gpus"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// waiting makes a container that waits in the queue for the GPU of another one.
func waiting(h *nodetest.Host) (holder, id string) {
	_, holder = h.Create("train", whole(2, 1))
	h.W.Propose(ledger.Command{Reserve: &ledger.Reserve{
		Placement: "waiter", Name: "waiter", Image: "busybox:latest", Candidates: []string{h.ID}, Request: sched.Request{GPUs: make([]sched.GPURequest, 1)}, Wait: true,
	}})
	_, reply, err := h.Realize(h.W.Context(), "waiter", 0, "", []byte(nodetest.Plain))
	if err != nil {
		h.W.T.Fatal(err)
	}
	return holder, nodetest.IDIn(h.W.T, reply)
}

// While the log has no leader, it cannot know that the container was started.
func TestAJobFromTheQueueRunsOnce(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		holder, id := waiting(h)
		h.Replica.Before(func(c ledger.Command) {
			if c.Begin != nil {
				h.Replica.Cut(true)
			}
		})
		if err := h.Docker.Remove(h.W.Context(), holder, true, true); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		h.W.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: "waiter", Candidates: []string{h.ID}}})
		h.W.Within(10*time.Second, "it runs", func() bool { return runs(h, id) })
		stop(h, id)
		time.Sleep(time.Minute)
		if runs(h, id) {
			t.Error("it has ended, and runs again")
		}
		h.Replica.Cut(false)
		h.Replica.Before(nil)
		h.W.Within(time.Minute, "it has left the line", func() bool { return h.W.Placement("waiter").QueueEntry == nil })
	}, "GPU-a")
}

// The queue hands the GPU over while the latest reading still shows its previous holder.
func TestAQueuedContainerWaitsForThePreviousHoldersMemory(t *testing.T) {
	for _, leakedFor := range []time.Duration{0, 5 * time.Second, time.Minute} {
		resting(t, func(h *nodetest.Host) {
			plug := func(used int64, by ...gpu.Process) {
				g := nodetest.GPU("GPU-a", 0, by...)
				g.Memory, g.Used = 12<<30, used
				h.Machine.Plug(g)
			}
			holder, id := waiting(h)
			begun(h, holder)
			plug(11<<30, gpu.Process{PID: 7, Container: holder, Memory: 11 << 30})
			time.Sleep(time.Until(h.Machine.GPUs().At.Add(time.Minute))) // the next reading is two seconds away
			stop(h, holder)
			time.Sleep(time.Second)
			h.GPUs.Report(h.W.Context())
			h.WantUnavailable(0)
			dispatch := ledger.Command{Dispatch: &ledger.Dispatch{Placement: "waiter", Candidates: []string{h.ID}}}
			h.W.Propose(dispatch)
			time.Sleep(time.Second / 2)
			plug(11 << 30)
			time.Sleep(leakedFor)
			if runs(h, id) {
				t.Errorf("the container runs on memory that has been leaked for %v", leakedFor)
			}
			plug(0)
			if leakedFor > gpus.SettleFor { // the container is back in the queue
				h.WantUnavailable(3 * time.Second)
				h.W.Propose(dispatch)
			}
			h.W.Within(time.Second, "the container runs", func() bool { return runs(h, id) })
		}, "GPU-a")
	}
}

func TestAWaitingContainerCannotBeStartedBeforeItsTurn(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		_, id := waiting(h)
		if _, err := begin(h, id); ledger.RefusalIn(err) == nil {
			t.Errorf("the start says: %v", err)
		}
	}, "GPU-a")
}

// After a crash, a replica may be older than the container, and even than the settings.
func TestAReplicaThatKnowsNothingStartsNoWaitingContainer(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		_, id := waiting(h)
		h.End()
		h.Replica = h.W.Log.Unread()
		h.Replica.Cut(true)
		h.Live()
		if _, err := begin(h, id); err == nil {
			t.Error("it was started")
		}
	}, "GPU-a")
}

func TestADispatchedJobThatItsClientHasStartedDoesNotRunAgain(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("job", nodetest.GPUs(1))
		stop(h, begun(h, id))
		rests(h, p)
		time.Sleep(time.Millisecond) // between two looks at the queue
		h.W.Propose(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: h.ID, Wait: true}})
		h.W.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: p.ID, Candidates: []string{h.ID}}})
		stop(h, begun(h, id))
		h.W.Within(time.Minute, "it has left the line", func() bool { return h.W.Placement(p.ID).QueueEntry == nil })
		if runs(h, id) {
			t.Error("it has ended, and runs again")
		}
	}, "GPU-a")
}

func runs(h *nodetest.Host, id string) bool {
	list, err := h.Docker.Containers(h.W.Context())
	if err != nil {
		h.W.T.Fatal(err)
	}
	for _, c := range list {
		if c.ID == id {
			return c.Running
		}
	}
	return false
}

// The container was dispatched to another host, whose agent died during the create. Then the host on which it
// had waited was removed, and the ledger has forgotten it.
func TestAnUnconfirmedCopyOfAWaitingContainerIsRemoved(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		home, h := w.Hosts[0], w.Hosts[1]
		all := sched.Request{MilliCPU: 3 * sched.Core}
		for _, name := range []string{"train", "waiter"} {
			w.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Candidates: []string{home.ID}, Request: all, Wait: true}})
			w.Propose(ledger.Command{Confirm: &ledger.Confirm{Placement: name, Container: name}})
		}
		w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: "waiter", Candidates: []string{h.ID}}})
		h.Outside("waiter", `{"Image":"busybox","Labels":{"ddocker.placement":"waiter"}}`)
		w.Propose(ledger.Command{Remove: &ledger.Remove{Node: home.ID, Force: true}})
		w.Propose(ledger.Command{Forget: &ledger.Forget{Placement: "waiter"}})
		h.Look()
		if list, err := h.Docker.Containers(w.Context()); err != nil || len(list) > 0 {
			t.Errorf("the engine has %+v, %v", list, err)
		}
	})
}
