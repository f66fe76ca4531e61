package agent

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/cli"
	"ddocker/protocol"
	"ddocker/trust/audit"
)

// wantGPUs compares the GPUs that a container is granted.
func (w *world) wantGPUs(name string, want ...string) {
	w.t.Helper()
	time.Sleep(time.Second)
	if got := w.granted()[name]; !slices.Equal(got, want) {
		w.t.Fatalf("%s has %q, want %q", name, got, want)
	}
	w.wantOwnGPUs(name)
}

// refusalOf returns all that a command says which must fail.
func (h *member) refusalOf(line string) string {
	h.of.t.Helper()
	said, err := runCommand(h.of.soon(), cli.NewRoot, line, h.dialSocket)
	if err == nil {
		h.of.t.Fatalf("%s has succeeded", line)
	}
	return said + err.Error()
}

func TestADrainedGPUStaysWithItsHolderAndIsNotGrantedAgain(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a", "GPU-b")
		w.found()
		h.postBody(protocol.PathSettings, `{"stopped": "rest"}`)
		h.mustRun(wanted{name: "nb", gpus: 1})
		w.wantGPUs("nb", "GPU-a")

		const drained = "drained by root (100%s-hot)"
		h.typeCommand("node drain " + h.name + " --gpu 0 --reason 100%s-hot")
		w.wantSaid(h.readNotices(), "nb holds GPU 0 of "+h.name+", which root has drained (100%s-hot)")
		w.wantSaid(h.get(protocol.FillPath(protocol.PathWhy, "nb")), drained)
		h.typeCommand("restart -t 0 nb")
		w.wantGPUs("nb", "GPU-a")

		// The start comes before the container would give its GPU back by itself.
		h.typeCommand("stop -t 0 nb")
		h.typeCommand("start nb")
		w.wantGPUs("nb", "GPU-b")
		for _, gpus := range []string{"1", "1,share=2g", "all --wait", "device=0 --wait", "2 --wait"} {
			w.wantSaid(h.refusalOf("run -d --gpus "+gpus+" busybox"), drained)
		}
		w.wantSaid(h.get(protocol.PathGPUs), `"State":"drained","Reason":"`+drained)
		w.wantSaid(h.get(protocol.PathNow), `"State":"drained","Reason":"`+drained)
		w.wantSaid(h.get(protocol.PathNodes), `"Free":false,"Closed":"`+drained)
		w.wantSaid(h.checks("?now=1").Notes, drained)

		// Neither a reboot that swaps the numbers, nor the end of the host's drain, puts it back.
		h.halt("nb")
		h.typeCommand("node drain " + h.name + " --reason fans")
		h.kill()
		h.plug("GPU-b", "GPU-a")
		h.start()
		w.whole()
		time.Sleep(time.Minute)
		w.wantSaid(h.refusalOf("run -d busybox"), "is drained by root (fans)")
		warned, err := runCommand(w.soon(), cli.NewRoot, "node activate "+h.name, h.dialSocket)
		w.must(nil, err)
		w.wantSaid(warned, "GPU 1 of host "+h.name+" is "+drained, "--gpu 1")
		h.submit("job", 1)
		h.submit("job", 2)
		time.Sleep(time.Minute)
		w.wantGPUs("job-1", "GPU-b")
		w.wantGPUs("job-2")

		h.typeCommand("node activate " + h.name + " --gpu 1")
		time.Sleep(10 * time.Second)
		w.wantGPUs("job-2", "GPU-a")

		audited, _, err := h.inside().audit.Last(audit.Filter{}, 100)
		w.must(nil, err)
		w.wantSaid(fmt.Sprintf("%s", audited), "gpu=0", "reason=fans")
	})
}

func TestAMoveGivesAnotherGPUOfTheSameHost(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a", "GPU-b", "GPU-c")
		w.found()
		h.postBody(protocol.PathSettings, `{"stopped": "hold"}`)
		h.mustRun(wanted{name: "nb", gpus: 1})
		w.wantGPUs("nb", "GPU-a")

		h.typeCommand("node drain " + h.name + " --gpu 0")
		h.typeCommand("move nb")
		w.wantGPUs("nb", "GPU-b")

		h.halt("nb")
		h.typeCommand("node drain " + h.name + " --gpu 1")
		h.typeCommand("start --move nb")
		w.wantGPUs("nb", "GPU-c")
		w.wantSaid(h.refusalOf("run -d --gpus 2 busybox"), "has only 1× GPU in service")
	})
}

func TestNobodyIsPreemptedForADrainedGPU(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a", "GPU-b")
		w.found()
		h.mustRun(wanted{name: "filler", gpu: "GPU-a", labels: protocol.LabelSpare, time: "1h"})
		h.mustRun(wanted{name: "other", gpu: "GPU-b"})
		h.typeCommand("node drain " + h.name + " --gpu GPU-a --reason fan")
		h.submit("job", 1)

		time.Sleep(5 * time.Minute)
		if p := h.placement("filler"); p.Preemption != nil || !h.placement("job-1").Waits() {
			t.Fatalf("the holder is %s", describePlacement(p))
		}
		var queue []protocol.Waiting
		w.must(nil, h.ask(http.MethodGet, protocol.PathQueue, &queue))
		if at := queue[0].FitsAt; at != nil {
			t.Errorf("the job is expected to start at %v", at)
		}

		h.typeCommand("node drain " + h.name + " --gpu 1")
		w.wantSaid(h.get(protocol.PathQueue), "it needs GPU 0 of host "+h.name+", which is drained by root (fan)")

		h.typeCommand("node activate " + h.name + " --gpu 0")
		time.Sleep(5 * time.Minute)
		w.wantGPUs("job-1", "GPU-a")
	})
}

func TestAStoppedContainerThatKeepsADrainedGPUStartsOnlyElsewhere(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a")
		w.hosts[1].plug("GPU-b")
		w.found()
		h.postBody(protocol.PathSettings, `{"stopped": "hold"}`)
		h.mustRun(wanted{name: "nb", gpus: 1})
		other := map[string]string{"GPU-a": "GPU-b", "GPU-b": "GPU-a"}[w.granted()["nb"][0]]
		h.halt("nb")

		h.typeCommand("node drain " + w.holderOf("nb").name + " --gpu 0")
		w.wantSaid(h.refusalOf("start nb"), "is drained by root", "start --move nb")
		h.typeCommand("start --move nb")
		w.wantGPUs("nb", other)
	})
}

func TestTheDrainOfAReplacedGPUIsForgottenByItsIndex(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a", "GPU-b")
		w.found()
		w.wantSaid(h.refusalOf("node drain "+h.name+" --gpu 1,7"), `has no GPU "7"`)
		w.wantSaid(h.post(protocol.FillPath(protocol.PathNodeDrain, h.name)+"?gpu=", nil), "has no GPU")
		w.wantSaid(h.post(protocol.FillPath(protocol.PathEvacuation, h.name)+"?gpu=1", nil), "only a whole host")
		if n := h.listNodes()[0]; n.State != "alive" || n.DrainedGPUs != nil {
			t.Fatalf("after the refusals, the host is %+v", n)
		}

		h.typeCommand("node drain " + h.name + " --gpu 1 --reason fan")
		h.typeCommand("node drain " + h.name + " --gpu 1")
		saved := h.save()
		h.plug("GPU-a", "GPU-new")
		time.Sleep(3 * time.Minute)
		w.wantSaid(h.listNodes()[0].Reason, "GPU-b drained by root (fan), and absent")
		h.mustRun(wanted{name: "both", gpus: 2})

		h.typeCommand("node activate " + h.name + " --gpu 1")
		if n := h.listNodes()[0]; n.Reason != "" || n.DrainedGPUs != nil {
			t.Errorf("the host is %+v", n)
		}
		h.restore(saved, "these GPUs are drained, as in the snapshot: GPU-b of "+h.name)
		w.wantSaid(h.listNodes()[0].Reason, "GPU-b drained by root (fan)")
	})
}
