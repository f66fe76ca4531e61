package runner_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/node/runner"
	"ddocker/sched"
)

// runningJob returns a job with one retry that runs.
func runningJob(h *nodetest.Host) *ledger.Placement {
	reserve := &ledger.Reserve{Placement: "job", Name: "job", Image: nodetest.Busybox, Candidates: []string{h.ID}, Job: &ledger.Job{Name: "job", Retries: 1}}
	index := h.W.Propose(ledger.Command{Reserve: reserve})
	id := h.Makes(h.W.Placement("job"), index).ID
	h.W.Within(time.Minute, "it runs", func() bool { return runs(h, id) && !h.W.Placement("job").HasQueueEntry() })
	return h.W.Placement("job")
}

func signalAsUser(h *nodetest.Host, id, signal string) {
	h.W.Helper()
	err := h.SignalContainer(h.W.Context(), id, nil, signal == "HUP", func(id string) bool {
		return nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/kill?signal="+signal) == nil
	})
	if err != nil {
		h.W.Fatal(err)
	}
}

func restartAgent(h *nodetest.Host) {
	h.Crash()
	h.RunBackground()
}

func TestALateStopDoesNothingToTheNextRun(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("nb", sched.Request{})
		late := h.W.Placement(p.ID).Run
		if err := stopAsUser(h, begun(h, id), &late); err != nil || !h.W.Placement(p.ID).Stopped {
			t.Fatalf("the stop is not in the ledger: %v", err)
		}
		nodetest.WantRefusal(t, stopAsUser(h, begun(h, id), &late), ledger.Conflict, "started again")
		h.Replica.Cut(true) // only the holder can refuse now
		nodetest.WantRefusal(t, stopAsUser(h, id, &late), ledger.Conflict, "started again")
		h.Replica.Cut(false)
		if time.Sleep(time.Minute); !runs(h, id) || h.W.Placement(p.ID).Stopped {
			t.Error("it has stopped the next run")
		}
	})
}

func TestAStopWithoutALeaderOutlivesTheAgentAndPrecedesTheRetry(t *testing.T) {
	for name, end := range map[string]func(*nodetest.Host, string){
		"stop": func(h *nodetest.Host, id string) {
			if err := stopAsUser(h, id, nil); err != nil {
				h.W.Fatal(err)
			}
		},
		"signal": func(h *nodetest.Host, id string) { signalAsUser(h, id, "INT") },
	} {
		resting(t, func(h *nodetest.Host) {
			p := runningJob(h)
			h.Replica.Cut(true)
			end(h, p.Container)
			time.Sleep(time.Minute)
			restartAgent(h)
			rests(h, p)
			if now := h.W.Placement(p.ID); !now.Stopped || now.HasQueueEntry() {
				t.Errorf("%s: the job is %v, stopped: %v", name, now.State(), now.Stopped)
			}
		})
	}
}

func TestASignalThatAProgramOutlivesIsNoStop(t *testing.T) {
	for code, want := range map[int]ledger.State{0: ledger.StateResting, 1: ledger.StateWaiting} {
		resting(t, func(h *nodetest.Host) {
			p := runningJob(h)
			signalAsUser(h, p.Container, "HUP")
			time.Sleep(5 * time.Second)
			h.Twin.Exit(p.Container, code)
			rests(h, p)
			if now := h.W.Placement(p.ID); now.State() != want || now.Stopped || now.Succeeded() != (code == 0) {
				t.Errorf("after the code %d the job is %v, stopped: %v", code, now.State(), now.Stopped)
			}
		})
	}
}

func TestAContainerThatRunsAgainWithoutTheClusterIsNotStopped(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("nb", sched.Request{})
		if err := stopAsUser(h, begun(h, id), nil); err != nil {
			t.Fatal(err)
		}
		h.Start(id)
		time.Sleep(runner.StopWithin + time.Second)
		if now := h.W.Placement(p.ID); now.Stopped || !runs(h, id) {
			t.Error("the ledger still has the stop, or the container was stopped again")
		}
	})
}

func TestTheStopOfAJobThatNeverGotItsSignalLapses(t *testing.T) {
	for after, wantStopped := range map[time.Duration]bool{9 * time.Minute: true, 11 * time.Minute: false} {
		resting(t, func(h *nodetest.Host) {
			p := runningJob(h)
			h.W.Propose(ledger.Command{Stop: &ledger.Stop{Placement: p.ID, Run: p.Run}})
			time.Sleep(after)
			h.Twin.Exit(p.Container, 0)
			rests(h, p)
			if now := h.W.Placement(p.ID); now.Stopped != wantStopped || now.Succeeded() == wantStopped {
				t.Errorf("it has ended after %v, and is stopped: %v", after, now.Stopped)
			}
		})
	}
}

func TestAStartDuringTheGraceOfAStopLeavesTheJobStopped(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p := runningJob(h)
		_, err := h.StopContainer(h.W.Context(), p.Container, nil, func(id string) bool {
			if err := h.StartContainer(h.W.Context(), id, ledger.OnStart, func() error { return nil }, func(string) {}); err != nil {
				t.Error(err)
			}
			h.Twin.Exit(id, 1)
			return true
		})
		rests(h, p)
		if now := h.W.Placement(p.ID); err != nil || !now.Stopped || now.HasQueueEntry() {
			t.Errorf("the job is %v, stopped: %v; the stop says: %v", now.State(), now.Stopped, err)
		}
	})
}

func TestAKillWaitsNeitherForAStopNorForARestart(t *testing.T) {
	for _, verb := range []string{"stop", "restart"} {
		resting(t, func(h *nodetest.Host) {
			_, id := h.Create("nb", sched.Request{})
			begun(h, id)
			atEngine, killed := make(chan struct{}), make(chan struct{})
			slow := func(string) { close(atEngine); <-killed }
			if verb == "stop" {
				go h.StopContainer(h.W.Context(), id, nil, func(id string) bool { slow(id); return true })
			} else {
				go func() { _ = h.StartContainer(h.W.Context(), id, ledger.OnRestart, func() error { return nil }, slow) }() // only its effect is judged
			}
			<-atEngine
			ctx, cancel := context.WithTimeout(h.W.Context(), time.Second)
			defer cancel()
			sent := false
			if _, err := h.StopContainer(ctx, id, nil, func(string) bool { sent = true; return true }); err != nil || !sent {
				t.Errorf("the kill waits behind a %s: %v", verb, err)
			}
			close(killed)
		})
	}
}

func TestARestartPolicySurvivesACrashAfterAnAdoption(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := createWithPolicy(h, `{"Name":"always"}`)
		stop(h, begun(h, id))
		rests(h, p)
		synctest.Wait()
		h.End()
		h.Start(id)
		h.W.Propose(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: h.ID, Runs: true}})
		h.Run()
		h.W.Within(time.Minute, "only the engine has the policy", func() bool { return policy(h, id) == "always" && h.W.Placement(p.ID).Restart == "" })
	}, "GPU-a")
}

func TestAnUpdateReplacesTheRestartPolicyOfARestingContainer(t *testing.T) {
	for name, want := range map[string]string{"no": "", "unless-stopped": "unless-stopped"} {
		resting(t, func(h *nodetest.Host) {
			p, id := createWithPolicy(h, `{"Name":"always"}`)
			stop(h, begun(h, id))
			rests(h, p)
			if status, _, err := h.Update(h.W.Context(), id, "", []byte(`{"RestartPolicy":{"Name":"`+name+`"}}`)); err != nil || status != http.StatusOK {
				t.Fatal(status, err)
			}
			synctest.Wait()
			if owed := h.W.Placement(p.ID).Restart; owed != want || policy(h, id) != "" {
				t.Errorf("%s: the ledger has %q, and the engine %q", name, owed, policy(h, id))
			}
			if got := policy(h, begun(h, id)); got != want {
				t.Errorf("%s: after the start the policy is %q", name, got)
			}
		}, "GPU-a")
	}
}

func TestWithoutALeaderAPausedContainerIsNotRemoved(t *testing.T) {
	withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
		h.End()
		h.Rename(p.Container, "nb") // the agent has died between this and the start
		h.Replica = h.W.Log.Unread()
		h.Replica.Cut(true)
		h.Live()
		if err := removeAsUser(h, p.Container); !errors.Is(err, nodetest.ErrCut) {
			t.Errorf("the removal says: %v", err)
		}
	})
}

func TestAfterItsReturnAPausedContainerRunsOnceWhateverTheClocksSay(t *testing.T) {
	for _, hasRun := range []bool{false, true} {
		withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
			h.End()
			h.W.Log.Skew(map[bool]time.Duration{false: -time.Hour, true: time.Hour}[hasRun])
			h.W.Propose(ledger.Command{Abort: &ledger.Abort{Placement: p.ID, Migration: p.Migration.ID}})
			h.Rename(p.Container, "nb")
			if time.Sleep(time.Second); hasRun {
				h.Start(p.Container)
				h.Twin.Exit(p.Container, 0)
			}
			was := ledger.See(h.Replica, func(l *ledger.Ledger) ledger.Storage { return l.Node(h.ID).Storage })
			h.W.Propose(ledger.Command{Miss: &ledger.Miss{Node: h.ID, Was: was, Now: was, Containers: []ledger.ContainerRef{{Placement: p.ID, Container: p.Container}}}})
			h.Live()
			h.Look()
			if now := h.W.Placement(p.ID); now == nil || now.HasQueueEntry() == hasRun {
				t.Errorf("it has run: %v, and is %v", hasRun, now.State())
			}
		})
	}
}
