package runner_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/files"
	"ddocker/machine/files/filestest"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/node/runner"
	"ddocker/sched"
	"ddocker/settings"
)

// resting runs play with one host that runs, has these GPUs, and frees what ended containers held.
func resting(t *testing.T, play func(h *nodetest.Host), uuids ...string) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.W.Propose(ledger.Command{Configure: &settings.Settings{Stopped: settings.StoppedRests}})
		play(h)
	}, uuids...)
}

// begin starts a container as the cluster's API does, and returns the ID of the container that runs.
func begin(h *nodetest.Host, id string) (now string, err error) {
	refused := h.StartContainer(h.W.Context(), id, ledger.OnStart, func() error { return nil }, func(id string) {
		now, err = id, nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/start")
	})
	return now, cmp.Or(refused, err)
}

// stopAsUser stops a run of a container as the cluster's API does.
func stopAsUser(h *nodetest.Host, id string, run *uint64) error {
	_, err := h.StopContainer(h.W.Context(), id, run, func(id string) bool {
		return nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/stop") == nil
	})
	return err
}

// removeAsUser removes a container without force, as the cluster's API does.
func removeAsUser(h *nodetest.Host, id string) (err error) {
	refused := h.RemoveContainer(h.W.Context(), id, false, func(id string) { err = h.Docker.Remove(h.W.Context(), id, false, false) })
	return cmp.Or(refused, err)
}

func begun(h *nodetest.Host, id string) string {
	h.W.Helper()
	now, err := begin(h, id)
	if err != nil {
		h.W.Fatal(err)
	}
	return now
}

func stop(h *nodetest.Host, id string) {
	h.W.Helper()
	if err := nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/stop"); err != nil {
		h.W.Fatal(err)
	}
}

// rests waits until the placement rests.
func rests(h *nodetest.Host, p *ledger.Placement) {
	h.W.Helper()
	h.W.Within(runner.RestAfter+2*time.Second, p.Name+" rests", func() bool { return h.W.Placement(p.ID).Rests() })
}

// policy returns the restart policy that the engine has for the container.
func policy(h *nodetest.Host, id string) string {
	h.W.Helper()
	list, err := h.Docker.Containers(h.W.Context())
	if err != nil {
		h.W.Fatal(err)
	}
	for _, c := range list {
		if c.ID == id {
			return c.Restart
		}
	}
	h.W.Fatalf("no container %s", id)
	return ""
}

// createWithPolicy makes a container with one GPU and this restart policy, in JSON.
func createWithPolicy(h *nodetest.Host, policy string) (*ledger.Placement, string) {
	h.W.Helper()
	r := whole(1, 1)
	r.Host = h.ID
	p, index := h.Reserve("notebook", r)
	status, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(`{"Image":"busybox:latest","HostConfig":{"RestartPolicy":`+policy+`}}`))
	if err != nil {
		h.W.Fatalf("%d %s %v", status, reply, err)
	}
	return p, nodetest.IDIn(h.W.T, reply)
}

func whole(cores, gpus int64) sched.Request {
	return sched.Request{MilliCPU: cores * sched.Core, Memory: 1 << 30, GPUs: make([]sched.GPURequest, gpus), Ports: []sched.PortRequest{{Host: 8888, Container: 8888, Proto: "tcp"}}}
}

func TestWhatAnEndedContainerHeldIsFreeUntilItStartsAgain(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("train", whole(2, 1))
		begun(h, id)
		time.Sleep(time.Hour)
		stop(h, id)
		time.Sleep(runner.RestAfter / 2)
		if h.W.Placement(p.ID).Rests() {
			t.Error("its place is free at once")
		}
		rests(h, p)
		other, second := h.Create("other", whole(2, 1))
		if !h.W.Placement(p.ID).Last.Cores.Equal(p.Grant.Cores) || other.Grant.GPUs[0] != "GPU-b" || other.Grant.Cores.Intersects(p.Grant.Cores) {
			t.Errorf("other got %+v although there was capacity beside %+v", other.Grant, p.Grant)
		}
		begun(h, second)
		if _, err := begin(h, id); err == nil || !strings.Contains(err.Error(), "port 8888/tcp") {
			t.Errorf("the port is taken, and the start says: %v", err)
		}
		if err := h.Docker.Remove(h.W.Context(), second, true, true); err != nil {
			t.Fatal(err)
		}
		h.W.Within(time.Second, "other is gone", func() bool { return h.W.Placement(other.ID) == nil })
		if now := begun(h, id); now != id {
			t.Errorf("it was recreated as %s", now)
		}
		if now := h.W.Placement(p.ID); now.Rests() || fmt.Sprint(now.Grant) != fmt.Sprint(p.Grant) {
			t.Errorf("it has %+v again, want %+v", now.Grant, p.Grant)
		}
	}, "GPU-a", "GPU-b")
}

func TestContainerThatWasNeverStartedKeepsItsPlaceForAWhile(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, _ := h.Create("later", whole(1, 1))
		time.Sleep(runner.StartWithin - time.Minute)
		if h.W.Placement(p.ID).Rests() {
			t.Error("its place is free too early")
		}
		time.Sleep(time.Minute)
		rests(h, p)
	}, "GPU-a")
}

func TestNothingRestsUntilTheSettingSaysSo(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		p, id := h.Create("train", whole(2, 1))
		begun(h, id)
		stop(h, id)
		time.Sleep(time.Hour)
		if h.W.Placement(p.ID).Rests() {
			t.Fatal("it rests")
		}
		h.W.Propose(ledger.Command{Configure: &settings.Settings{Stopped: settings.StoppedRests}})
		h.W.Within(2*time.Minute, "it rests", func() bool { return h.W.Placement(p.ID).Rests() })
		h.W.Propose(ledger.Command{Configure: &settings.Settings{}}) // a file without the setting
		if !ledger.See(h.W.Log.Replica(), (*ledger.Ledger).Rests) {
			t.Error("a file that does not name the setting has changed it")
		}
	}, "GPU-a")
}

// An engine fixes the GPUs of a container when it makes it.
func TestContainerWhoseGPUIsTakenIsRecreatedWithAnother(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("train", nodetest.GPUs(1))
		begun(h, id)
		stop(h, id)
		rests(h, p)
		request := sched.Request{GPUs: []sched.GPURequest{{UUID: "GPU-a"}}}
		_, other := h.Create("other", request)
		begun(h, other)
		now := begun(h, id)
		if now == id {
			t.Fatal("it has its old container")
		}
		nodetest.WantList(t, "cards of train", h.Twin.Visible()[now], "GPU-b")
		nodetest.WantList(t, "cards of other", h.Twin.Visible()[other], "GPU-a")
		nodetest.WantList(t, "containers", h.Has(), "other", "train")
		for _, ref := range []string{id, now, "train"} {
			found, refusal := ledger.Target{}, (*ledger.Refusal)(nil)
			h.W.Log.Replica().View(func(l *ledger.Ledger) { found, refusal = l.Resolve(ref) })
			if refusal != nil || found.Container != now {
				t.Errorf("%s leads to %+v (%v)", ref, found, refusal)
			}
		}
		stop(h, now)
		time.Sleep(time.Hour)
		if again := begun(h, now); again != now {
			t.Error("it was recreated although its GPU was free")
		}
	}, "GPU-a", "GPU-b")
}

func TestContainerThatIsRecreatedKeepsItsLog(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		dir := t.TempDir()
		h.End()
		h.Live()
		h.Cfg.Files = files.New(files.Config{Dir: t.TempDir(), Disks: filestest.NewDisks(h.Twin, dir)})
		h.RunBackground()
		h.WantUnavailable(time.Minute)
		logOf := func(id string) string { has, _ := h.Twin.Directories(dir, id); return has.Log }
		p, id := h.Create("train", nodetest.GPUs(1))
		stop(h, begun(h, id))
		if err := errors.Join(os.WriteFile(logOf(id), []byte("new"), 0o600), os.WriteFile(logOf(id)+".1", []byte("old"), 0o600)); err != nil {
			t.Fatal(err)
		}
		rests(h, p)
		h.Create("other", sched.Request{GPUs: []sched.GPURequest{{UUID: p.Grant.GPUs[0]}}})
		now := begun(h, id)
		for suffix, want := range map[string]string{"": "new", ".1": "old"} {
			if got, err := os.ReadFile(logOf(now) + suffix); now == id || string(got) != want {
				t.Errorf("%s has become %s, with the log %q: %v", id, now, got, err)
			}
		}
	}, "GPU-a", "GPU-b")
}

func TestContainerWhoseCoresAreTakenKeepsItsGPU(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		first, _ := h.Create("first", nodetest.GPUs(1))
		p, id := h.Create("train", whole(1, 1))
		stop(h, begun(h, id))
		time.Sleep(runner.StartWithin)
		rests(h, first)
		h.Create("other", sched.Request{Cores: p.Grant.Cores})
		if now := begun(h, id); now != id {
			t.Errorf("it was recreated with %v", h.W.Placement(p.ID).Grant.GPUs)
		}
	}, "GPU-a", "GPU-b")
}

// interrupted is a log after one of whose views something happens.
type interrupted struct {
	host.Log
	views atomic.Int32 // until then
	do    func()
}

func (l *interrupted) View(look func(*ledger.Ledger)) {
	if l.Log.View(look); l.views.Add(-1) == 0 {
		l.do()
	}
}

func TestContainerThatIsRecreatedDuringAReconciliationKeepsItsPlace(t *testing.T) {
	for views := range int32(8) {
		resting(t, func(h *nodetest.Host) {
			p, id := h.Create("train", nodetest.GPUs(1))
			stop(h, begun(h, id))
			rests(h, p)
			h.W.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "far", Name: "far", Candidates: []string{h.ID}, Request: sched.Request{GPUs: []sched.GPURequest{{UUID: "GPU-a"}}}}})
			h.Crash()
			log := &interrupted{Log: h.Replica, do: func() { begun(h, id) }}
			log.views.Store(1 + views)
			h.Cfg.Log = log
			h.Look()
			if now := h.W.Placement(p.ID); now == nil || !runs(h, now.Container) {
				t.Errorf("recreated after view %d, its placement is %+v", 1+views, now)
			}
		}, "GPU-a", "GPU-b")
	}
}

func TestEngineDoesNotStartARestingContainerByItself(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := createWithPolicy(h, `{"Name":"on-failure","MaximumRetryCount":3}`)
		begun(h, id)
		stop(h, id)
		rests(h, p)
		h.W.Within(time.Second, "the engine has no policy", func() bool { return policy(h, id) == "" })
		if now := h.W.Placement(p.ID).Restart; now != "on-failure:3" {
			t.Errorf("the ledger has the policy %q", now)
		}
		begun(h, id)
		if now := policy(h, id); now != "on-failure:3" {
			t.Errorf("after the start the policy is %q", now)
		}
	}, "GPU-a")
}

// After a reboot, a host's replica may still show an earlier run. The ledger ignores the end of that one.
func TestAnIgnoredRestLeavesTheRestartPolicyWithTheEngine(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := createWithPolicy(h, `{"Name":"always"}`)
		begun(h, id)
		var ignored atomic.Bool
		h.Replica.Before(func(c ledger.Command) {
			if c.Rest != nil && ignored.CompareAndSwap(false, true) {
				h.W.Propose(c)
				h.W.Propose(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: h.ID}})
			}
		})
		stop(h, id)
		h.W.Within(2*runner.RestAfter, "a rest is ignored", ignored.Load)
		h.W.Within(2*time.Minute, "it rests", func() bool { return h.W.Placement(p.ID).Rests() })
		begun(h, id)
		if now := policy(h, id); now != "always" {
			t.Errorf("after the start the policy is %q", now)
		}
	}, "GPU-a")
}

// Plain docker on the host starts a container without asking the cluster.
func TestRestingContainerThatRunsGetsItsPlaceAgain(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := createWithPolicy(h, `{"Name":"always"}`)
		begun(h, id)
		stop(h, id)
		rests(h, p)
		h.W.Within(time.Second, "the engine has no policy", func() bool { return policy(h, id) == "" })
		h.Start(id)
		h.W.Within(2*time.Minute, "it has its place", func() bool { return !h.W.Placement(p.ID).Rests() })
		if now := policy(h, id); now != "always" {
			t.Errorf("with its place it has the policy %q", now)
		}
	}, "GPU-a")
}

// Without a leader nothing can be placed on this host, because it would have to make the container.
func TestRestingContainerStartsWithoutALeaderIfItsPlaceIsFree(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("train", whole(2, 1))
		q, second := h.Create("second", sched.Request{MilliCPU: sched.Core, GPUs: make([]sched.GPURequest, 1)})
		begun(h, id)
		stop(h, id)
		rests(h, p)
		begun(h, second)
		stop(h, second)
		rests(h, q)
		h.W.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "far", Name: "far", Candidates: []string{h.ID}, Request: sched.Request{GPUs: []sched.GPURequest{{UUID: q.Grant.GPUs[0]}}}}})
		h.Replica.Cut(true)
		begun(h, id)
		if _, err := begin(h, second); !errors.Is(err, nodetest.ErrCut) {
			t.Errorf("its GPU is taken, and the start says: %v", err)
		}
		h.Replica.Cut(false)
		h.W.Within(2*time.Minute, "it has its place", func() bool { return !h.W.Placement(p.ID).Rests() })
	}, "GPU-a", "GPU-b")
}

// The leader may give a place away while its host, which hears no leader, starts the former owner again.
func TestNoContainerStartsOnWhatAnotherOneTookWithoutALeader(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		p, id := h.Create("train", nodetest.GPUs(1))
		stop(h, begun(h, id))
		rests(h, p)
		h.Replica.Cut(true)
		begun(h, id)
		same := sched.Request{GPUs: []sched.GPURequest{{UUID: p.Grant.GPUs[0]}}}
		index := h.W.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "far", Name: "far", Image: nodetest.Busybox, Candidates: []string{h.ID}, Request: same}})
		h.Replica.Cut(false)
		far := h.Makes(h.W.Placement("far"), index).ID
		time.Sleep(2 * time.Minute)
		_, err := begin(h, far)
		nodetest.WantRefusal(t, err, ledger.Busy, "started without the cluster")
		if err := h.Docker.Remove(h.W.Context(), far, true, true); err != nil {
			t.Fatal(err)
		}
		h.W.Within(time.Minute, "it holds the card that it uses", func() bool { return slices.Equal(h.W.Placement(p.ID).Grant.GPUs, p.Grant.GPUs) })
	}, "GPU-a", "GPU-b")
}

// Whatever step the agent dies at, the container is there once, with its name and its policy, and
// can be started.
func TestCrashLeavesARestingContainerWhole(t *testing.T) {
	for _, step := range []crash.Step{crash.RestFreed, crash.WakeAsked, crash.WakeGranted, crash.RecreateAside, crash.RecreateMade, crash.RecreateConfirmed} {
		t.Run(string(step), func(t *testing.T) {
			resting(t, func(h *nodetest.Host) {
				r := nodetest.GPUs(1)
				r.Host = h.ID
				p, index := h.Reserve("train", r)
				_, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(`{"Image":"busybox:latest","HostConfig":{"RestartPolicy":{"Name":"always"}}}`))
				if err != nil {
					t.Fatal(err)
				}
				id := nodetest.IDIn(t, reply)
				begun(h, id)
				died := make(chan struct{})
				h.End()
				h.Live()
				h.Cfg.Crash = func(s crash.Step) {
					if s == step {
						close(died)
						runtime.Goexit()
					}
				}
				h.RunBackground()
				stop(h, id)
				if step != crash.RestFreed {
					rests(h, p)
					h.W.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "far", Name: "far", Candidates: []string{h.ID}, Request: sched.Request{GPUs: []sched.GPURequest{{UUID: "GPU-a"}}}}})
					go begin(h, id)
				}
				<-died
				h.End()
				h.Live()
				h.RunBackground()
				time.Sleep(3 * time.Minute)
				now := h.W.Placement(p.ID)
				nodetest.WantList(t, "containers", h.Has(), "train")
				if kept := now.Restart + policy(h, now.Container); kept != "always" {
					t.Errorf("its policy is %q", kept)
				}
				started := begun(h, now.Container)
				if kept := policy(h, started); kept != "always" {
					t.Errorf("after the start its policy is %q", kept)
				}
			}, "GPU-a", "GPU-b")
		})
	}
}

func TestARestingContainerGetsTheSharedCoresOnlyWhenItStarts(t *testing.T) {
	for way, start := range map[string]func(h *nodetest.Host, id string){
		"by a user":         func(h *nodetest.Host, id string) { begun(h, id) },
		"without a leader":  func(h *nodetest.Host, id string) { h.Replica.Cut(true); begun(h, id) },
		"with plain docker": func(h *nodetest.Host, id string) { h.Start(id); time.Sleep(time.Millisecond) },
	} {
		t.Run(way, func(t *testing.T) {
			resting(t, func(h *nodetest.Host) {
				p, id := h.Create("ended", sched.Request{Memory: 8 << 20})
				stop(h, begun(h, id))
				rests(h, p)

				_, pinned := h.Create("pinned", sched.Request{MilliCPU: sched.Core})
				begun(h, pinned)
				time.Sleep(2 * host.ReconcileEvery)
				if cores := h.Cores()["ended"]; cores != "" {
					t.Errorf("the resting container was moved to the cores %s", cores)
				}

				start(h, id)
				if cores := h.Cores()["ended"]; cores != "1-3" {
					t.Errorf("the container runs on the cores %q, want 1-3", cores)
				}
			})
		})
	}
}
