package agent

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// saveWithin makes all programs end with the code 0 so long after SIGTERM. It returns a function that lists the signals since its
// last call, as NAME:GRACE.
func (w *world) saveWithin(saving time.Duration) (heard func() string) {
	var mu sync.Mutex
	var terms []string
	for _, h := range w.hosts {
		h.twin.HandleTerm(func(term enginetest.Term) {
			mu.Lock()
			defer mu.Unlock()
			terms = append(terms, fmt.Sprint(term.Name, ":", term.Grace))
			time.AfterFunc(saving, func() { h.twin.Exit(term.ID, 0) })
		})
	}
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		defer func() { terms = nil }()
		return fmt.Sprint(terms)
	}
}

func TestAMemberThatIsStoppedHasItsOwnersGraceAndOneSignal(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h, heard := w.hosts[0], w.saveWithin(20*time.Second)
		h.submit("fit", 0, "retries=1")
		h.submit("report", 0, "after=fit")
		h.wantJob(time.Second, "fit", "runs")
		h.mustPost("/containers/fit/stop?" + protocol.QueryDetach + "=1")
		h.wantJob(5*time.Second, "fit", "runs")
		w.must(nil, h.docker().ContainerStop(t.Context(), "fit", container.StopOptions{}))
		h.wantJob(0, "fit", "stopped")
		w.want("signals", heard(), "[fit:2m0s]")

		w.must(nil, h.configure(w.soon(), `{"limits": {"*": {"grace": "5m"}}}`))
		h.mustPost("/ddocker/queue/fit/join")
		h.wantJob(5*time.Second, "fit", "runs")
		w.must(nil, h.docker().ContainerRestart(t.Context(), "fit", container.StopOptions{}))
		h.wantJob(time.Second, "fit", "runs")
		h.wantJob(0, "report", "waits: runs after fit")
		w.want("signals", heard(), "[fit:5m0s]")

		h.mustPost("/containers/fit/stop?" + protocol.QueryDetach + "=1")
		h.mustPost("/containers/fit/stop?t=2&" + protocol.QueryDetach + "=1")
		h.wantJob(4*time.Second, "fit", "stopped")

		heard()
		h.mustRun(wanted{name: "nb"})
		w.must(nil, h.docker().ContainerStop(t.Context(), "nb", container.StopOptions{}))
		w.want("signals", heard(), "[nb:10s]")
	})
}

func TestAMemberFailsAtItsTimeLimitAlsoWithoutALeaderOrItsAgent(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h, heard := w.hosts[0], w.saveWithin(10*time.Second)
		h.submit("fit", 0, "time-limit=1m", "retries=2")
		h.wantJob(20*time.Second, "fit", "runs")
		holder := w.holderOf("fit")
		restartAgent := func() {
			holder.kill()
			holder.start()
		}
		holder.twin.SetLatency(enginetest.Read, time.Second) // the leader may be gone before the runner's first look ends
		restartAgent()
		w.whole()
		w.split(holder)
		holder.twin.SetLatency(enginetest.Read, 0)
		started, _ := time.Parse(time.RFC3339Nano, holder.inspectOwn("fit").State.StartedAt)
		time.Sleep(time.Until(started.Add(59 * time.Second)))
		w.want("signals before the limit", heard(), "[]")
		time.Sleep(3 * time.Second)
		w.want("signals", heard(), "[fit:2m0s]")
		restartAgent()
		w.net.Heal()
		w.whole()
		h.wantJob(30*time.Second, "fit", "failed: time limit of 1m reached")
		w.want("more signals", heard(), "[]")
		w.wantSaid(h.get("/ddocker/jobs/fit"), `"TimeLimit":60`, `"TimedOut":true`, `"ExitCode":0`)
		w.wantSaid(h.get("/ddocker/why/fit"), "stopped at its time limit of 1m")
		if stops := holder.preemptions(); len(stops) != 1 || stops[0].From != protocol.FromTimeLimit {
			t.Errorf("the audit log has %+v", stops)
		}

		h.mustPost("/ddocker/queue/fit/join")
		h.wantJob(55*time.Second, "fit", "runs")
		w.exit("fit", 0)
		h.wantJob(2*time.Second, "fit", "done")
	})
}

func TestAnExtendedLimitOutlivesTheAgentAndHoldsForAWholeGang(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h, _ := w.runningGang("llm", "time-limit=30s")
		var done protocol.JobUpdated
		w.must(nil, h.send(t.Context(), "", http.MethodPost, "/ddocker/jobs/llm-1/update?time-limit=2m", strings.NewReader(`{"memory":1073741824}`), &done))
		w.want("members that keep their size", fmt.Sprint(done.Started), "[llm-0 llm-1]")
		time.Sleep(40 * time.Second)
		h.kill()
		h.start()
		w.whole()
		h.wantJob(20*time.Second, "llm", "runs", "runs")
		h.wantJob(90*time.Second, "llm", "failed: time limit of 2m reached", "failed: time limit of 2m reached")
	})
}

func TestAGangReachesItsTimeLimitAsAWhole(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		w.saveWithin(40 * time.Second)
		h, _ := w.runningGang("llm", "time-limit=30s", "retries=1")
		h.wantJob(time.Minute, "llm", "runs", "runs")
		h.wantJob(15*time.Second, "llm", "failed: time limit of 30s reached", "failed: time limit of 30s reached")
		h.mustPost("/ddocker/queue/llm-0/join")
		h.wantJob(5*time.Second, "llm", "runs", "runs")
		w.must(nil, h.docker().ContainerRestart(t.Context(), "llm", container.StopOptions{}))
		h.wantJob(time.Second, "llm", "runs", "runs")
	})
}

func TestARestartWithALongGraceKeepsAContainerWithRm(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.found()
		h := w.hosts[0]
		w.must(nil, h.configure(w.soon(), `{"limits": {"*": {"grace": "5s"}}}`))
		h.mustRun(wanted{name: "nb", remove: true, stopTimeout: 600})
		w.must(nil, h.docker().ContainerRestart(w.soon(), "nb", container.StopOptions{}))
		h.wantRunningAfter(time.Minute, "nb")
	})
}
