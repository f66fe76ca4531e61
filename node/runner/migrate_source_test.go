package runner_test

import (
	"context"
	"net/http"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// withFrozen runs play when a host has stopped the running container "nb" for a move. The test acts for the target.
func withFrozen(t *testing.T, job *ledger.Job, body string, play func(h *nodetest.Host, p *ledger.Placement)) {
	resting(t, func(h *nodetest.Host) {
		w, target := h.W, h.W.Add("n2")
		index := w.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "nb", Name: "nb", Image: "busybox:latest", Candidates: []string{h.ID}, Job: job}})
		_, reply, err := h.Realize(w.Context(), "nb", index, "", []byte(body))
		if err != nil {
			t.Fatal(err)
		}
		id := nodetest.IDIn(t, reply)
		if job == nil {
			begun(h, id)
		}
		w.Within(time.Minute, "it runs", func() bool { return runs(h, id) && !w.Placement("nb").HasQueueEntry() })
		index = w.Propose(ledger.Command{Migrate: &ledger.Migrate{Placement: "nb", Container: id, Candidates: []string{target.ID}}})
		w.Propose(ledger.Command{Proceed: &ledger.Proceed{Placement: "nb", Migration: index, Node: target.ID, To: ledger.MigrationCopied}})
		w.Within(time.Minute, "it is stopped", func() bool { return w.Placement("nb").HasReached(ledger.MigrationStopped) })
		play(h, w.Placement("nb"))
	})
}

func abort(h *nodetest.Host, p *ledger.Placement) {
	h.W.Propose(ledger.Command{Abort: &ledger.Abort{Placement: p.ID, Migration: p.Migration.ID}})
	h.W.Within(time.Minute, "it runs again", func() bool { return runs(h, h.W.Placement(p.ID).Container) })
}

func TestAnAbortedMoveStartsTheContainerWithItsNameAndItsRestartPolicy(t *testing.T) {
	withFrozen(t, nil, `{"Image":"busybox","HostConfig":{"RestartPolicy":{"Name":"always"}}}`, func(h *nodetest.Host, p *ledger.Placement) {
		h.Twin.Restart()
		time.Sleep(time.Minute)
		if _, err := begin(h, p.Container); ledger.RefusalIn(err) == nil || runs(h, p.Container) {
			t.Fatalf("it is frozen, and its start says: %v", err)
		}
		nodetest.WantRefusal(t, h.KeepHere(h.W.Context(), p.Container), ledger.Conflict, "is moving")
		nodetest.WantList(t, "while it is frozen", h.Has(), ledger.Short(p.Container)+".nb")
		abort(h, p)
		nodetest.WantList(t, "at its start", h.Has(), "nb")
		if has, err := h.Docker.Details(h.W.Context(), p.Container); err != nil || has.Restart != "always" {
			t.Errorf("its policy is %q: %v", has.Restart, err)
		}
	})
}

func TestAnAbortedMoveStartsTheContainerWhateverTheLeadersClockSays(t *testing.T) {
	withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
		h.W.Log.Skew(-time.Hour)
		abort(h, p)
	})
}

func TestAnAbortedMoveResumesTheLaunchersThatAKilledAgentHasLeftPaused(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		w, target := h.W, h.W.Add("n2")
		p, id := h.Create("nb", sched.Request{})
		has, err := h.Docker.Details(w.Context(), begun(h, id))
		if err != nil {
			t.Fatal(err)
		}

		// The agent dies during the stop, which the container survives.
		h.End()
		index := w.Propose(ledger.Command{Migrate: &ledger.Migrate{Placement: p.ID, Container: id, Candidates: []string{target.ID}}})
		w.Propose(ledger.Command{Proceed: &ledger.Proceed{Placement: p.ID, Migration: index, Node: target.ID, To: ledger.MigrationCopied}})
		w.Propose(ledger.Command{Proceed: &ledger.Proceed{Placement: p.ID, Migration: index, Node: h.ID, To: ledger.MigrationStopping, Ran: true, Started: has.Started}})
		w.Propose(ledger.Command{Abort: &ledger.Abort{Placement: p.ID, Migration: index}})

		h.Run()
		w.Within(time.Minute, "it counts as running", func() bool { return w.Placement(p.ID).State() == ledger.StateHolding })
		if !runs(h, id) || h.Resumes.Load() == 0 {
			t.Errorf("it runs: %t, and its launchers were resumed %d times", runs(h, id), h.Resumes.Load())
		}
	})
}

func TestAContainerThatWasLostBeforeItsStartAfterAMoveComesBackInTheQueue(t *testing.T) {
	withFrozen(t, nil, `{"Image":"busybox","HostConfig":{"RestartPolicy":{"Name":"always"}}}`, func(h *nodetest.Host, p *ledger.Placement) {
		h.End()
		h.W.Propose(ledger.Command{Abort: &ledger.Abort{Placement: p.ID, Migration: p.Migration.ID}})
		was := ledger.See(h.Replica, func(l *ledger.Ledger) ledger.Storage { return l.Node(h.ID).Storage })
		h.W.Propose(ledger.Command{Miss: &ledger.Miss{Node: h.ID, Was: was, Now: was, Containers: []ledger.ContainerRef{{Placement: p.ID, Container: p.Container}}}})
		h.Live()
		h.Look()
		if now := h.W.Placement(p.ID); !now.Waits() || now.Restart != "always" {
			t.Errorf("it is %+v", now)
		}
	})
}

func TestANewAgentReadsTheLedgerBeforeItRemovesAPausedContainer(t *testing.T) {
	withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
		h.End()
		h.W.Propose(ledger.Command{Abort: &ledger.Abort{Placement: p.ID, Migration: p.Migration.ID}})
		h.Rename(p.Container, "nb")
		h.Replica = h.W.Log.Unread()
		h.Live()
		nodetest.WantRefusal(t, removeAsUser(h, p.Container), ledger.Conflict, "is restarting")
	})
}

func TestTheSourceRecordsAStopThatHasMetAMove(t *testing.T) {
	withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
		h.Replica.Cut(true)
		if err := stopAsUser(h, p.Container, nil); err == nil {
			t.Error("it is acknowledged without a leader")
		}
		h.Replica.Cut(false)
		if err := stopAsUser(h, p.Container, nil); err != nil || !h.W.Placement(p.ID).Migration.Halted {
			t.Errorf("the move is %+v: %v", h.W.Placement(p.ID).Migration, err)
		}
	})
}

// fullDisk has capacity for one change of a container after each piece of ballast that is freed.
type fullDisk struct {
	noFiles
	space atomic.Bool
}

func (d *fullDisk) FreeBallast(context.Context) bool { return !d.space.Swap(true) }

func TestAContainerIsFrozenOnAFullDisk(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h, target, disk := w.Hosts[0], w.Hosts[1], &fullDisk{}
		h.Cfg.Files = disk
		h.RunBackground()
		p, id := h.Create("nb", sched.Request{})
		if err := h.Docker.SetRestart(w.Context(), begun(h, id), "always"); err != nil {
			t.Fatal(err)
		}
		h.Twin.RefuseIf(func(r *http.Request) string {
			if verb := path.Base(r.URL.Path); (verb == "update" || verb == "rename") && !disk.space.Swap(false) {
				return "no space left on device"
			}
			return ""
		})
		index := w.Propose(ledger.Command{Migrate: &ledger.Migrate{Placement: p.ID, Container: id, Candidates: []string{target.ID}}})
		w.Propose(ledger.Command{Proceed: &ledger.Proceed{Placement: p.ID, Migration: index, Node: target.ID, To: ledger.MigrationCopied}})
		w.Within(time.Minute, "it is stopped", func() bool { return w.Placement(p.ID).HasReached(ledger.MigrationStopped) })
		if has, err := h.Docker.Details(w.Context(), id); err != nil || has.Running || has.Restart != "" {
			t.Errorf("it is %+v: %v", has, err)
		}
	})
}

func TestTheStopOfAJobForAMoveIsNoEnd(t *testing.T) {
	withFrozen(t, &ledger.Job{Name: "nb", Retries: 1}, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
		time.Sleep(2 * time.Minute)
		abort(h, p)
		time.Sleep(time.Minute)
		if now := h.W.Placement(p.ID); now.State() != ledger.StateHolding || now.End != nil || now.Job.Retried != 0 {
			t.Errorf("it is %v with %+v and %+v", now.State(), now.End, now.Job)
		}
	})
}

func TestAnAgentThatHearsNoLeaderStartsNoContainerThatMayHaveMoved(t *testing.T) {
	withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
		h.End()
		h.Replica = h.W.Log.Unread()
		h.Replica.Cut(true)
		h.Live()
		if _, err := begin(h, p.Container); err == nil {
			t.Error("it was started")
		}
	})
}

func TestASourceKeepsAnOldContainerOnlyIfItHasRunSince(t *testing.T) {
	for _, started := range []bool{false, true} {
		withFrozen(t, nil, nodetest.Plain, func(h *nodetest.Host, p *ledger.Placement) {
			want := []string(nil)
			if started {
				h.TwinStart(p.Container)
				stop(h, p.Container)
				want = h.Has()
			}
			for _, to := range []ledger.MigrationStage{ledger.MigrationSwitched, ledger.MigrationArrived, ledger.MigrationDone} {
				time.Sleep(2 * time.Minute)
				if len(h.Has()) != 1 {
					t.Fatalf("it is gone before %s", to)
				}
				h.W.Propose(ledger.Command{Proceed: &ledger.Proceed{Placement: p.ID, Migration: p.Migration.ID, Node: p.Target(), To: to, Container: "new"}})
			}
			time.Sleep(2 * time.Minute)
			nodetest.WantList(t, "the source", h.Has(), want...)
			nodetest.WantList(t, "made outside", h.UnmanagedContainers(), want...)
		})
	}
}
