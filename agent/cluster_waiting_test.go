package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/host"
)

// withWaiter runs a test on two hosts whose GPUs are held by fill-n1 and fill-n2. The container job waits in the queue,
// and prints a line and ends when it runs. Other is the host on which it was not made.
func withWaiter(t *testing.T, test func(t *testing.T, w *world, h, other *member)) {
	t.Helper()
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		for _, on := range w.hosts {
			h.mustRun(wanted{name: "fill-" + on.name, gpus: 1, on: on.name})
		}
		if _, err := h.create(w.soon(), wanted{name: "job", gpus: 1, wait: true, command: "echo ran"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		test(t, w, h, w.hosts[slices.IndexFunc(w.hosts, func(o *member) bool { return o.inside().ID.NodeID() != h.placement("job").Node })])
	})
}

// countRuns returns how often the container job has run.
func (h *member) countRuns(ctx context.Context, follow bool) int {
	logs, err := h.docker().ContainerLogs(ctx, "job", container.LogsOptions{ShowStdout: true, Follow: follow})
	if err != nil {
		h.of.t.Errorf("logs: %v", err)
		return -1
	}
	defer logs.Close()
	text, _ := io.ReadAll(logs) // a part has too few lines
	return bytes.Count(text, []byte("ran"))
}

// pastAllGraces is longer than an agent waits for anything before it acts on a container.
const pastAllGraces = host.MovedGrace + 2*host.ReconcileEvery

func TestALateStartDoesNotRunAContainerAgain(t *testing.T) {
	for name, c := range map[string]struct {
		before  func(w *world, h, other *member)
		refusal string
		runs    int
	}{
		"after a stop": {func(w *world, h, _ *member) {
			h.mustPost("/containers/job/stop")
			w.exit("fill-n1", 0)
			w.exit("fill-n2", 0)
			time.Sleep(pastAllGraces)
		}, "was removed from the queue", 0},
		"after Ctrl-C":       {func(_ *world, h, _ *member) { h.mustPost("/containers/job/kill?signal=INT") }, "was removed from the queue", 0},
		"just after its run": {func(w *world, _, other *member) { w.exit("fill-"+other.name, 0); time.Sleep(20 * time.Second) }, "", 1},
		"long after its run": {func(w *world, _, other *member) { w.exit("fill-"+other.name, 0); time.Sleep(pastAllGraces) }, "was already started from the queue", 1},
	} {
		t.Run(name, func(t *testing.T) {
			withWaiter(t, func(t *testing.T, w *world, h, other *member) {
				c.before(w, h, other)
				if err := h.post("/containers/job/start", nil); (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("the late start is answered with %v", err)
				}
				for _, h := range w.hosts {
					h.twin.Exit("fill-"+h.name, 0)
				}
				if time.Sleep(time.Minute); h.countRuns(w.soon(), false) != c.runs {
					t.Errorf("it has run %d times", h.countRuns(w.soon(), false))
				}
				if h.mustPost("/containers/job/start"); h.countRuns(w.soon(), false) != c.runs+1 {
					t.Error("the next start has not run it")
				}
			})
		})
	}
}

func (h *member) mustPost(path string) {
	h.of.t.Helper()
	if err := h.post(path, nil); err != nil {
		h.of.t.Fatalf("%s: %v", path, err)
	}
}

func TestALateWaitForTheNextExitGetsTheOneThatIsOver(t *testing.T) {
	withWaiter(t, func(t *testing.T, w *world, h, other *member) {
		w.exit("fill-"+other.name, 0)
		time.Sleep(20 * time.Second)
		h.mustPost("/containers/job/wait?condition=next-exit")
		h.mustPost("/containers/job/start?joined=1")
		if h.mustPost("/containers/job/start?joined=1"); h.countRuns(w.soon(), false) != 1 {
			t.Error("it has not run once")
		}
	})
}

func TestAResizedTerminalTakesNothingOutOfTheQueue(t *testing.T) {
	withWaiter(t, func(t *testing.T, _ *world, h, _ *member) {
		if err := h.post("/containers/job/kill?signal=WINCH", nil); err == nil || !h.placement("job").Waits() {
			t.Errorf("it is %s, and the signal is answered with %v", h.placement("job").State(), err)
		}
	})
}

func TestRequestsWorkWhileAContainerWaitsAndIsCarried(t *testing.T) {
	withWaiter(t, func(t *testing.T, w *world, h, other *member) {
		other.twin.SetLatency(enginetest.Create, 5*time.Second)
		answers := make(chan string)
		ask := func() {
			go func() { answers <- fmt.Sprint(h.post("/containers/job/wait", nil), h.countRuns(w.soon(), false)) }()
			go func() { answers <- fmt.Sprint(nil, h.countRuns(w.soon(), true)) }()
			go func() { answers <- fmt.Sprint(h.ask(http.MethodGet, "/containers/job/json", nil), 1) }()
			go func() { answers <- fmt.Sprint(h.ask(http.MethodGet, "/ddocker/why/job", nil), 1) }()
			if report, err := h.docker().ContainersPrune(w.soon(), filters.NewArgs()); err != nil || slices.Contains(report.ContainersDeleted, h.placement("job").Container) {
				t.Errorf("prune: %v, %v", report, err)
			}
		}
		ask()
		w.exit("fill-"+other.name, 0)
		if time.Sleep(time.Second); h.placement("job").Presence() != ledger.PresenceMoving {
			t.Fatal("it is not being carried")
		}
		ask()
		for range 8 {
			if got := <-answers; got != "<nil> 1" {
				t.Errorf("error and runs are %s", got)
			}
		}
	})
}

func TestAContainerThatIsStoppedWhileItIsCarriedNeverRuns(t *testing.T) {
	withWaiter(t, func(t *testing.T, w *world, h, other *member) {
		other.twin.SetLatency(enginetest.Create, 5*time.Second)
		w.exit("fill-"+other.name, 0)
		time.Sleep(time.Second)
		h.mustPost("/containers/job/stop")
		if time.Sleep(pastAllGraces); h.countRuns(w.soon(), false) != 0 || h.placement("job").State() != ledger.StateResting {
			t.Errorf("it is %s, and has run %d times", h.placement("job").State(), h.countRuns(w.soon(), false))
		}
	})
}

func TestAContainerThatHasJustEndedYieldsForACreateOrAStart(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.twin.SetListLag(time.Minute)
		h.mustRun(wanted{name: "prepare", gpus: 1})
		w.exit("prepare", 0)
		h.mustRun(wanted{name: "train", gpus: 1})
		w.exit("train", 0)
		h.mustPost("/containers/prepare/start")
		if err := h.post("/containers/train/start", nil); err == nil {
			t.Error("two containers run on one GPU")
		}
	})
}

func TestARestartKeepsItsPlaceAlthoughAnotherContainerWaits(t *testing.T) {
	withWaiter(t, func(t *testing.T, w *world, h, _ *member) {
		for _, on := range w.hosts {
			on.twin.SetLatency(enginetest.Start, 100*time.Millisecond)
		}
		h.mustPost("/containers/fill-n1/restart")
		if err := w.hosts[1].engine().ContainerRestart(w.soon(), "fill-n2", container.StopOptions{}); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Minute); !h.placement("job").Waits() || !slices.Equal(h.running(), []string{"fill-n1", "fill-n2"}) {
			t.Errorf("running are %q, and the job is %s", h.running(), h.placement("job").State())
		}
	})
}

// An engine that shuts down ends such a container, too, and must start it again.
func TestAContainerWithARestartPolicyYieldsAtOnceOnlyIfAUserHasStoppedIt(t *testing.T) {
	withWaiter(t, func(t *testing.T, w *world, h, _ *member) {
		for _, name := range []string{"fill-n1", "fill-n2"} {
			always := container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: container.RestartPolicyAlways}}
			if _, err := h.docker().ContainerUpdate(w.soon(), name, always); err != nil {
				t.Fatal(err)
			}
		}
		w.exit("fill-n1", 143)
		time.Sleep(time.Second)
		if h.mustPost("/containers/fill-n2/stop"); h.placement("fill-n1").Rests() {
			t.Error("a container that its engine has ended rests at once")
		}
		if time.Sleep(atOnce); h.placement("job").Waits() {
			t.Error("the job still waits")
		}
	})
}

func TestAListSaysAtOnceThatAContainerHasRunOutOfMemory(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		w.hosts[0].mustRun(wanted{name: "big", cpus: 0.5})
		w.exit("big", 137)
		time.Sleep(atOnce)
		var rows []struct{ Ddocker struct{ Failure string } }
		if err := w.hosts[0].ask(http.MethodGet, "/containers/json?all=1", &rows); err != nil || len(rows) != 1 || rows[0].Ddocker.Failure != "out of memory" {
			t.Errorf("the list is %+v, %v", rows, err)
		}
	})
}
