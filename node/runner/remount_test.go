package runner_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/nodetest"
)

// withDatabase runs play while the container "db" runs on the volume "data". The volume "kept" is beside it.
func withDatabase(t *testing.T, job *ledger.Job, restart string, play func(h *nodetest.Host, p *ledger.Placement)) {
	resting(t, func(h *nodetest.Host) {
		w := h.W
		w.Propose(ledger.Command{Define: &ledger.Define{Kind: ledger.Volume, Name: "kept", Home: h.ID, Spec: []byte(`{"Name":"kept"}`)}})
		index := w.Propose(ledger.Command{Reserve: &ledger.Reserve{
			Placement: "db", Name: "db", Image: "busybox:latest", Candidates: []string{h.ID}, Request: nodetest.GPUs(1), Volumes: []string{"data"}, Job: job,
		}})
		_, reply, err := h.Realize(w.Context(), "db", index, "", fmt.Appendf(nil, `{"Image":"busybox","HostConfig":{"Binds":["data:/data"],"RestartPolicy":{"Name":%q}}}`, restart))
		if err != nil {
			t.Fatal(err)
		}
		id := nodetest.IDIn(t, reply)
		if job == nil {
			begun(h, id)
		}
		w.Within(time.Minute, "it runs", func() bool { return runs(h, id) && !w.Placement("db").HasQueueEntry() })
		play(h, w.Placement("db"))
	}, "GPU-a")
}

// choose makes the name "data" mean a volume.
func choose(h *nodetest.Host, volume string) {
	old := ledger.See(h.Replica, func(l *ledger.Ledger) string { return l.OwnVolume("", "data").Identity() })
	h.W.Propose(ledger.Command{ChooseVolumes: &ledger.ChooseVolumes{Choices: []ledger.Choice{{Name: "data", Volume: volume, Replaces: old}}}})
}

// wantMounted returns the placement of "db" when its remount is done.
func wantMounted(h *nodetest.Host, volume string, running bool) *ledger.Placement {
	h.W.Helper()
	h.W.Within(time.Minute, "the remount is done", func() bool {
		p := h.W.Placement("db")
		return !p.NeedsRemount() && !p.HasQueueEntry() && len(h.Has()) == 1
	})
	p := h.W.Placement("db")
	inspection, _ := h.Docker.Inspect(h.W.Context(), p.Container) // ReadMakeup fails then
	if has, err := engine.ReadMakeup(inspection); err != nil || has.Volumes["/data"] != volume || runs(h, p.Container) != running {
		h.W.Errorf("it has %v, and runs: %v (%v)", has.Volumes, runs(h, p.Container), err)
	}
	return p
}

func TestARunningContainerFollowsItsVolumesNameAcrossCrashesAndUndos(t *testing.T) {
	for _, step := range []crash.Step{crash.RecreateAside, crash.RecreateMade, crash.RecreateConfirmed, crash.QueueDispatched, crash.QueueStarted} {
		for _, last := range []string{"kept", "data"} {
			t.Run(fmt.Sprint(step, " ", last), func(t *testing.T) {
				withDatabase(t, nil, "always", func(h *nodetest.Host, before *ledger.Placement) {
					died := make(chan struct{})
					h.Crash()
					h.Cfg.Crash = func(s crash.Step) {
						if s == step {
							close(died)
							runtime.Goexit()
						}
					}
					h.RunBackground()
					choose(h, "kept")
					<-died
					h.Crash()
					if last != "kept" {
						choose(h, last)
					}
					h.RunBackground()
					if p := wantMounted(h, last, true); policy(h, p.Container) != "always" || p.Run != before.Run || len(p.Grant.GPUs) != 1 {
						t.Errorf("it is %+v, with the policy %q", p, policy(h, p.Container))
					}
					nodetest.WantList(t, "containers", h.Has(), "db")
				})
			})
		}
	}
}

func TestACreateThatARestoreOvertakesMakesNoEmptyVolume(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		w := h.W
		w.Propose(ledger.Command{Define: &ledger.Define{Kind: ledger.Volume, Name: "kept", Home: h.ID, Spec: []byte(`{"Name":"kept"}`)}})
		index := w.Propose(ledger.Command{Reserve: &ledger.Reserve{
			Placement: "db", Name: "db", Image: "busybox:latest", Candidates: []string{h.ID}, Volumes: []string{"data"},
		}})
		choose(h, "kept")

		if _, _, err := h.Realize(w.Context(), "db", index, "", []byte(`{"Image":"busybox","HostConfig":{"Binds":["data:/data"]}}`)); err != nil {
			t.Fatal(err)
		}
		if volumes, _ := h.Docker.Volumes(w.Context()); volumes["data"] != "" || volumes["kept"] == "" {
			t.Errorf("the engine has the volumes %v", volumes)
		}
		wantMounted(h, "kept", false)
	})
}

func TestARemountIsNotTheEndOfAJob(t *testing.T) {
	withDatabase(t, &ledger.Job{Name: "db", Retries: 1}, "no", func(h *nodetest.Host, before *ledger.Placement) {
		choose(h, "kept")
		if p := wantMounted(h, "kept", true); p.Job.Retried != 0 || p.End != nil || p.Run != before.Run {
			t.Errorf("it is %+v with %+v", p, p.Job)
		}
	})
}

func TestAStoppedContainerStaysStoppedAndStartsWithTheChosenVolume(t *testing.T) {
	withDatabase(t, nil, "always", func(h *nodetest.Host, before *ledger.Placement) {
		stop(h, before.Container)
		choose(h, "kept")
		if p := wantMounted(h, "kept", false); !p.Rests() || p.EndBeforeMove() == nil {
			t.Errorf("it is %+v", p)
		}
		h.Crash() // so the start comes before the runner
		choose(h, "data")
		if id := begun(h, h.W.Placement("db").Container); id != wantMounted(h, "data", true).Container || policy(h, id) != "always" {
			t.Errorf("container %s was started, with the policy %q", id, policy(h, id))
		}
	})
}

func TestAnUndoDuringAHostsAbsenceRestartsNothing(t *testing.T) {
	withDatabase(t, nil, "no", func(h *nodetest.Host, before *ledger.Placement) {
		h.Crash()
		choose(h, "kept")
		choose(h, "data")
		h.RunBackground()
		if p := wantMounted(h, "data", true); p.Container != before.Container || !p.Woke.Equal(before.Woke) {
			t.Errorf("it is %+v", p)
		}
	})
}
