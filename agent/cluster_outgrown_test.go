package agent

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// inShareCluster runs a test with one GPU on each of n machines, whose programs ignore SIGTERM.
func inShareCluster(t *testing.T, n int, test func(t *testing.T, w *world, h *member)) {
	inWorld(t, n, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.plug("GPU-" + h.name)
			h.twin.HandleTerm(func(enginetest.Term) {})
		}
		w.found()
		time.Sleep(time.Minute)
		test(t, w, w.hosts[0])
	})
}

// useGPU gives the machine's GPU one process for each GiB that a container, named by its ID, uses.
func (h *member) useGPU(gib map[string]int) {
	gpus := slices.Clone(h.machine.GPUs().GPUs)
	gpus[0].Processes = nil
	for id, n := range gib {
		for range n {
			gpus[0].Processes = append(gpus[0].Processes, gpu.Process{PID: 100 + len(gpus[0].Processes), Container: id, Memory: 1 << 30})
		}
	}
	h.machine.gpus.Set(gpus...)
}

func (h *member) wantRunningAfter(d time.Duration, names ...string) {
	h.of.t.Helper()
	time.Sleep(d)
	h.of.want("running", fmt.Sprint(slices.Sorted(slices.Values(h.running()))), fmt.Sprint(names))
}

func TestAContainerThatOutgrowsItsShareIsStoppedWithTheReason(t *testing.T) {
	for _, stopped := range []string{"release", "hold"} {
		t.Run(stopped, func(t *testing.T) { stopOutgrown(t, stopped) })
	}
}

func stopOutgrown(t *testing.T, stopped string) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		if stopped == "hold" {
			w.must(nil, h.configure(w.soon(), `{"stopped":"hold"}`))
		}
		big, good := h.mustRun(wanted{name: "big", gpus: 1, share: 2, stopTimeout: 600}), h.mustRun(wanted{name: "good", gpus: 1, share: 2})
		w.must(h.docker().ContainerUpdate(w.soon(), big, container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "always"}}))
		h.useGPU(map[string]int{big: 2, good: 2})
		h.wantRunningAfter(time.Minute, "big", "good")
		h.useGPU(map[string]int{big: 3, good: 2})
		h.wantRunningAfter(8*time.Second, "good")
		h.useGPU(map[string]int{good: 2})
		h.mustRun(wanted{name: "next", gpus: 1, share: 2})

		h.stop()
		h.start()
		h.wantRunningAfter(2*time.Minute, "good", "next")
		for _, path := range []string{"/containers/json?all=1", "/ddocker/why/big", protocol.PathNotices} {
			w.wantSaid(h.get(path), "used 3 GiB of GPU 0 on host n1 with a share of 2 GiB", "ddocker move --start --gpus 1,share=4g big")
		}
		w.must(h.docker().ContainersPrune(w.soon(), filters.Args{}))
		w.must(nil, h.docker().ContainerStart(w.soon(), "big", container.StartOptions{}))
		h.wantRunningAfter(time.Minute, "big", "good", "next")
		if p := h.placement("big"); p.Excess != nil {
			t.Errorf("with %s, the next run has the reason %+v", stopped, p.Excess)
		}
	})
}

func TestAContainerAboveItsShareGoesOnUntilANeighbourRuns(t *testing.T) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		big := h.mustRun(wanted{name: "big", gpus: 1, share: 2, remove: true})
		w.must(h.create(w.soon(), wanted{name: "late", gpus: 1, share: 2}))
		h.useGPU(map[string]int{big: 10})
		h.wantRunningAfter(time.Minute, "big")
		w.wantSaid(h.readNotices(), "big uses 10 GiB of GPU 0", `run it again with "--gpus 1"`)
		_, err := h.create(w.soon(), wanted{name: "new", gpus: 1, share: 2})
		w.wantSaid(err, "big uses more than its share")

		h.useGPU(map[string]int{big: 1})
		time.Sleep(40 * time.Second)
		w.must(h.create(w.soon(), wanted{name: "new", gpus: 1, share: 2}))

		h.useGPU(map[string]int{big: 3})
		time.Sleep(10 * time.Second)
		gpus := h.machine.GPUs().GPUs
		h.machine.gpus.Lose("the driver is slow")
		time.Sleep(2 * time.Second)
		w.must(nil, h.engine().ContainerStart(w.soon(), "late", container.StartOptions{}))
		h.wantRunningAfter(time.Minute, "big", "late")
		h.machine.gpus.Set(gpus...)
		h.wantRunningAfter(8*time.Second, "late")
		time.Sleep(time.Minute)
		w.wantSaid(h.readNotices(), "big was stopped and removed (--rm), because it used 3 GiB", `run it again with "--gpus 1,share=4g"`)
	})
}

func TestARestartAboveItsShareLosesItsGraceBesideANeighbour(t *testing.T) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		big := h.mustRun(wanted{name: "big", gpus: 1, share: 2})
		h.mustRun(wanted{name: "good", gpus: 1, share: 2})
		time.Sleep(time.Minute)
		h.twin.SetLatency(enginetest.Stop, 30*time.Second) // the twin's restart has no grace of its own
		restarted := make(chan error, 1)
		go func() { restarted <- h.docker().ContainerRestart(t.Context(), big, container.StopOptions{}) }()
		time.Sleep(time.Second)
		h.twin.SetLatency(enginetest.Stop, 0)
		h.useGPU(map[string]int{big: 3})
		h.wantRunningAfter(8*time.Second, "good")
		h.useGPU(nil)
		w.must(nil, <-restarted)
		h.wantRunningAfter(time.Minute, "big", "good")
	})
}

func TestAContainerGetsMoreOfTheGPUThatItHasClosed(t *testing.T) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		h.useGPU(map[string]int{h.mustRun(wanted{name: "big", gpus: 1, share: 2}): 3})
		time.Sleep(10 * time.Second)
		w.wantSaid(h.get("/ddocker/why/big"), "ddocker move --gpus 1,share=4g big")
		h.twin.HandleTerm(nil)
		h.postBody("/ddocker/containers/big/move", `{"gpus":[{"count":1,"options":{"share":"4g"}}]}`)
		h.wantRunningAfter(time.Minute, "big")
		if p := h.placement("big"); p.Grant.Share.Bytes != 4<<30 || p.Excess != nil {
			t.Errorf("after the move it has %+v and %+v: %s", p.Grant, p.Excess, h.get("/ddocker/containers/big/move"))
		}
	})
}

func TestTheStopOfAnOutgrownJobNeedsNoLeaderAndUsesNoRetry(t *testing.T) {
	inShareCluster(t, 3, func(t *testing.T, w *world, h *member) {
		h.mustRun(wanted{name: "good", gpus: 1, share: 2, on: h.name})
		job := wanted{name: "fit", gpus: 1, share: 2, on: h.name, labels: protocol.LabelJob + "=fit&" + protocol.LabelJob + ".retries=3"}
		w.must(h.create(w.soon(), job))
		h.wantJob(10*time.Second, "fit", "runs")
		id := h.placement("fit").Container
		h.twin.HandleTerm(func(term enginetest.Term) { go h.twin.Exit(term.Name, 0) })
		w.hosts[1].stop()
		w.hosts[2].stop()
		h.stop()
		h.start()
		time.Sleep(20 * time.Second)
		h.useGPU(map[string]int{id: 3})
		h.wantRunningAfter(8*time.Second, "good")
		h.useGPU(nil)
		h.stop()
		for _, h := range w.hosts {
			h.start()
		}
		h.wantJob(2*time.Minute, "fit", `failed: outgrew its GPU share: used 3 GiB of GPU 0 on host n1 with a share of 2 GiB; give it more with "ddocker move --start --gpus 1,share=4g fit"`)
		w.wantSaid(h.readNotices(), "job fit has failed (outgrew its GPU share: used 3 GiB")
		h.postBody("/ddocker/containers/fit/move", `{"gpus":[{"count":1,"options":{"share":"4g"}}],"start":true}`)
		h.wantRunningAfter(time.Minute, "fit", "good")
	})
}

func TestADrainedHostKeepsItsDriverOpenForShares(t *testing.T) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		h.mustRun(wanted{name: "nb", gpus: 1, share: 2})
		h.mustPost("/ddocker/nodes/n1/drain")
		if h.inside().drained() {
			t.Error("the driver may be closed while a share runs")
		}
		w.must(nil, h.docker().ContainerRemove(w.soon(), "nb", container.RemoveOptions{Force: true}))
		w.eventually("the driver may be closed", h.inside().drained)
	})
}

func TestAnOutgrownContainerDoesNotFailOver(t *testing.T) {
	inShareCluster(t, 3, func(t *testing.T, w *world, h *member) {
		h.mustRun(wanted{name: "good", gpus: 1, share: 2, on: "n3"})
		id := h.mustRun(wanted{name: "big", gpus: 1, share: 2, on: "=~n3", labels: protocol.LabelFailover + "=10s"})
		blocker := func() ledger.FailoverBlocker {
			return ledger.See(h.inside().Log, func(l *ledger.Ledger) ledger.FailoverBlocker { return l.BlockerOfState(l.PlacementOf(id)) })
		}
		w.eventually("it would fail over", func() bool { return blocker() == ledger.FailoverBlockerNone })
		w.hosts[2].useGPU(map[string]int{id: 3})
		h.wantRunningAfter(8*time.Second, "good")
		if blocker() != ledger.FailoverBlockerEnded {
			t.Errorf("its blocker is %v", blocker())
		}
	})
}

func TestAnOutgrownRankFailsItsJobWithoutARetry(t *testing.T) {
	inShareCluster(t, 2, func(t *testing.T, w *world, h *member) {
		for rank := range 2 {
			want := rankOf("ddp", rank, 2, "retries=3")
			want.share = 2
			w.must(h.create(w.soon(), want))
		}
		h.wantJob(10*time.Second, "ddp", "runs", "runs")
		holder := w.holderOf("ddp-1")
		h.mustRun(wanted{name: "good", gpus: 1, share: 2, on: holder.name})
		holder.useGPU(map[string]int{h.placement("ddp-1").Container: 3})
		h.wantRunningAfter(8*time.Second, "ddp-0", "good")
		holder.useGPU(nil)
		time.Sleep(5 * time.Minute)
		var job protocol.Job
		w.must(nil, h.ask(http.MethodGet, protocol.PathJobs+"/ddp", &job))
		w.wantSaid(job.Note, "ddp-1 failed first", "outgrew its GPU share")
		if job.Failed != 1 || job.Stopped != 1 || h.placement("ddp-1").Job.Retried != 0 {
			t.Errorf("%+v", job)
		}
	})
}

func TestAShareThatTheLedgerHasForgottenComesBackAsAShare(t *testing.T) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		saved := h.save()
		h.mustRun(wanted{name: "one", gpus: 1, share: 2})
		h.mustRun(wanted{name: "two", gpus: 1, share: 3})
		h.loseData()
		w.found()
		time.Sleep(time.Minute)
		h.restore(saved)
		time.Sleep(2 * time.Minute)
		for name, gib := range map[string]int64{"one": 2, "two": 3} {
			if p := h.placement(name); p == nil || p.Grant.Share.Bytes != gib<<30 {
				t.Errorf("%s has come back as %+v", name, p)
			}
		}
	})
}

func TestAFatalErrorOfAGPUHitsAllItsShares(t *testing.T) {
	inShareCluster(t, 1, func(t *testing.T, w *world, h *member) {
		h.mustRun(wanted{name: "one", gpus: 1, share: 2})
		h.mustRun(wanted{name: "two", gpus: 1, share: 2})
		device := h.machine.GPUs().GPUs[0]
		device.Unavailable, device.Fault = "Xid 79", gpu.FaultNeedsReset
		h.machine.gpus.Set(device)
		w.exit("one", 1)
		w.exit("two", 1)
		time.Sleep(time.Minute)
		for _, name := range []string{"one", "two"} {
			if end := h.placement(name).End; end == nil || end.Cause != ledger.CauseGPU {
				t.Errorf("%s has ended with %+v", name, end)
			}
		}
	})
}
