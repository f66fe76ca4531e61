package gpus_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/node/create"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestGPUsAreKeptThroughAnUpdateWhereTheEngineKnowsAllTheirDevices(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		g := nodetest.GPU("GPU-a", 0)
		g.Numbers = []string{"195:0", "511:0"}
		h.Machine.Plug(g)
		p := &ledger.Placement{Grant: sched.Grant{GPUs: []string{"GPU-a"}}}
		for _, x := range []struct {
			rules []string
			keeps bool
		}{
			{nil, false}, {[]string{"c 195:0 mrw"}, false}, {[]string{"c 195:0 mrw", "c 510:0 mrw"}, false},
			{[]string{"c 195:0 mrw", "c 511:0 mrw"}, true}, {[]string{engine.AllGPUs}, true},
		} {
			if got := h.KeepsGPUsOnUpdate(p, &engine.Container{Rules: x.rules}); got != x.keeps {
				t.Errorf("%q: %v", x.rules, got)
			}
		}
	}, "GPU-a")
}

func TestGPUsAreRegisteredSoonAndAsTheyChange(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Plug("GPU-a", "GPU-b")
		h.WantGPUs(gpus.RegisterEvery+5*time.Second, "GPU-a", "GPU-b")
		h.Plug("GPU-b", "GPU-a")
		h.WantGPUs(gpus.RegisterEvery+5*time.Second, "GPU-b", "GPU-a")
	}, "GPU-a")
}

func TestGPUsThatTheEngineDoesNotGiveAreNotOffered(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetToolkit(enginetest.None)
		h.Plug("GPU-a")
		h.Run()
		h.WantUnavailable(10*time.Second, `GPU-a: withheld: the Docker Engine does not give GPUs to containers: could not select device driver "" with capabilities: [[gpu]]`)
		if got := h.Registered(); len(got) > 0 {
			t.Errorf("registered are %q", got)
		}
		before := w.Log.Len()
		time.Sleep(time.Hour)
		if now := w.Log.Len(); now != before {
			t.Errorf("in an hour %d commands", now-before)
		}
		h.Twin.SetToolkit(enginetest.Runtime)
		h.WantGPUs(10*time.Second, "GPU-a")
		h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
		_, id := h.Create("web", nodetest.GPUs(1))
		h.Start(id)
		nodetest.WantList(t, "cards of web", h.Twin.Visible()[id], "GPU-a")
		_, id = h.Create("none", sched.Request{})
		h.Start(id)
		h.Twin.SetToolkit(enginetest.None)
		h.WantUnavailable(10*time.Second, "GPU-a: withheld: ")
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
	})
}

func TestARestartIsNoticedThatFollowsAnotherAtOnce(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		time.Sleep(time.Minute)
		h.Twin.Restart()
		time.Sleep(host.RetryEvery / 4)
		h.Node.GPUs.Verify(h.W.Context(), 0)
		h.Twin.SetToolkit(enginetest.None) // while the agent reads no events
		h.WantUnavailable(10*time.Second, "GPU-a: withheld: ")
	}, "GPU-a")
}

func TestTrialThatCannotBeMadeIsMadeAgain(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetGPUs("GPU-b") // the driver shows GPU-a
		h.Plug("GPU-a")
		h.Run()
		h.WantUnavailable(10*time.Second, "GPU-a: withheld: the Docker Engine does not give GPUs to containers: nvidia-container-cli: device error")
		h.Twin.SetGPUs("GPU-a")
		h.WantGPUs(time.Minute, "GPU-a")
		h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
	})
}

// A slow engine creates an image that an earlier life of the agent asked for.
func TestWhatATrialLeavesTooLateIsRemoved(t *testing.T) {
	for name, abandon := range map[string]func(h *nodetest.Host){
		"in an earlier life": func(h *nodetest.Host) {
			h.Twin.SetLatency(enginetest.Load, 30*time.Second)
			h.Run()
			time.Sleep(time.Second)
			h.End()
			h.Twin.SetLatency(enginetest.Load, 0)
			h.Run()
		},
		"after too long": func(h *nodetest.Host) {
			h.Run()
			time.Sleep(2 * gpus.LateTrial) // what the agent removes at its start is removed
			h.Node.Cfg.Engine.RemoveTrialImage(h.W.Context())
			h.Twin.SetLatency(enginetest.Load, 90*time.Second)
			h.Node.GPUs.RepeatTrial()
			time.Sleep(time.Minute)
			h.Twin.SetLatency(enginetest.Load, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.InWorld(t, 1, func(w *nodetest.World) {
				h := w.Hosts[0]
				h.Plug("GPU-a")
				abandon(h)
				h.WantGPUs(time.Minute, "GPU-a")
				w.Within(time.Minute, "the image of the first trial is beside the one in use", func() bool { return trialImages(h) == 2 })
				w.Within(gpus.LateTrial, "it is removed", func() bool { return trialImages(h) == 1 })
				h.End()
				if left := trialImages(h); left > 0 {
					t.Errorf("the agent's end leaves %d images of trials", left)
				}
			})
		})
	}
}

// trialImages counts the images in the host's engine that trials have made.
func trialImages(h *nodetest.Host) int {
	req, err := http.NewRequestWithContext(h.W.Context(), http.MethodGet, "http://docker/images/json", nil)
	if err != nil {
		h.W.Fatal(err)
	}
	resp, err := h.Docker.RoundTripper().RoundTrip(req)
	if err != nil {
		h.W.Fatal(err)
	}
	defer resp.Body.Close()
	list, err := io.ReadAll(resp.Body)
	if err != nil {
		h.W.Fatal(err)
	}
	return strings.Count(string(list), engine.LabelTrial)
}

func TestGPUOutOfOrderIsTriedForNoOther(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Twin.SetGPUs("GPU-b")
		h.Plug("GPU-a", "GPU-b")
		h.Run()
		h.WantGPUs(30*time.Second, "GPU-a", "GPU-b")
	})
}

func TestGPUThatTheDriverShowsTwiceIsRegisteredOnce(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Plug("GPU-a", "GPU-a")
		h.Run()
		h.WantGPUs(10*time.Second, "GPU-a")
	})
}

func TestUnknownGPUsStayAndTakeNothing(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		p, index := h.Reserve("late", nodetest.GPUs(1))
		h.Machine.Blind("the driver hangs")
		h.WantUnavailable(3*time.Second, "GPU-a: unknown: the driver hangs")
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
		_, _, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, "GPU GPU-a of n1 is unknown: the driver hangs")
		h.Plug("GPU-a")
		time.Sleep(gpus.ReopenAfter - 5*time.Second)
		h.WantUnavailable(0, "GPU-a: unknown: ")
		h.WantUnavailable(10 * time.Second)
		h.Create("web", nodetest.GPUs(1))
		// Nothing is placed before the reader of a new life has reported for the first time.
		h.End()
		h.Machine.Blind("not read yet")
		h.Run()
		h.WantUnavailable(3*time.Second, "GPU-a: unknown: not read yet")
		h.Plug("GPU-a")
		h.WantUnavailable(5 * time.Second) // at once: it was not lost
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
	}, "GPU-a")
}

// A new life of the agent, whose replica does not show yet what the previous one reported, takes
// none of that back.
func TestGPUsStayWhenTheLedgerIsNotReadYet(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h, behind := w.Hosts[0], w.Log.Replica()
		behind.Lag()
		h.Twin.SetGPUs("GPU-a")
		h.Plug("GPU-a")
		h.Run()
		h.WantGPUs(10*time.Second, "GPU-a")
		told := h.Known()
		h.End()
		h.Machine.Blind("not read yet")
		h.Machine.Group(sched.Topology{Nodes: []sched.CPUSet{sched.CPUs(0, 1), sched.CPUs(2, 3)}})
		h.Replica = behind
		h.Run()
		h.WantUnavailable(5*time.Second, "GPU-a: unknown: not read yet")
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
		if now := h.Known(); len(now.Images) != len(told.Images) || now.Store != told.Store {
			t.Errorf("observed is %+v, was %+v", now, told)
		}
	})
}

func TestLostGPUStaysAsLongAsSomebodyHoldsIt(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		p, id := h.Create("web", sched.Request{GPUs: []sched.GPURequest{{UUID: "GPU-b"}}})
		h.Plug("GPU-a")
		h.WantUnavailable(3*time.Second, "GPU-b: lost: the driver does not show it")
		time.Sleep(time.Hour)
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a", "GPU-b")
		if err := h.Docker.Remove(h.W.Context(), id, true, true); err != nil {
			t.Fatal(err)
		}
		h.W.Within(5*time.Second, "the placement has gone", func() bool { return h.W.Placement(p.ID) == nil })
		h.WantGPUs(15*time.Second, "GPU-a")
		h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
		h.Plug("GPU-a", "GPU-b")
		h.WantGPUs(15*time.Second, "GPU-a", "GPU-b")
	}, "GPU-a", "GPU-b")
}

func TestGPUThatIsGoneForAMomentIsUnavailableOnly(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Plug()
		h.WantUnavailable(3*time.Second, "GPU-a: lost: ")
		time.Sleep(gpus.LostFor / 2)
		h.Plug("GPU-a")
		h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a")
	}, "GPU-a")
}

func TestGPUThatOthersUseIsUnavailableAndSaysByWhom(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Create("other", sched.Request{})
		_, other := h.Create("mine", sched.Request{})
		_, holder := h.Create("holder", nodetest.GPUs(1))
		alice := gpu.Process{PID: 312, User: "alice", Command: "python"}
		for _, c := range []struct {
			by   gpu.Process
			want string
		}{
			{alice, "busy: used by python (pid 312, alice), outside any container"},
			{gpu.Process{PID: 7, Container: other, User: "root", Command: "x"}, "busy: used by container mine, which was not granted it"},
			{gpu.Process{PID: 9, Container: h.Outside("theirs", nodetest.Plain), User: "root", Command: "x"}, "busy: used by container theirs, which was not granted it"},
		} {
			h.Machine.Plug(nodetest.GPU("GPU-a", 0, c.by), nodetest.GPU("GPU-b", 1))
			h.WantUnavailable(8*time.Second, "GPU-a: "+c.want)
			h.Plug("GPU-a", "GPU-b")
			h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
		}
		h.Machine.Plug(nodetest.GPU("GPU-a", 0, gpu.Process{PID: 7, Container: holder, User: "root", Command: "x"}), nodetest.GPU("GPU-b", 1))
		time.Sleep(time.Minute)
		h.WantUnavailable(0)
		h.WantWarnings("container uses a GPU that it was not granted")
	}, "GPU-a", "GPU-b")
}

// Otherwise it would look like the emptiest host, get every container and start none.
func TestHostThatStartsNoContainerWithAGPUTakesNoMore(t *testing.T) {
	const mismatch = "error running hook #0: exit status 1, stderr: nvidia-container-cli: initialization error: nvml error: driver/library version mismatch"
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		time.Sleep(time.Hour)
		_, id := h.Create("first", nodetest.GPUs(1))
		h.Twin.UpgradeDriver(false)
		if nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/start") == nil {
			t.Error("the container has started")
		}
		p, index := h.Reserve("second", nodetest.GPUs(1)) // before the cluster is told
		_, _, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(nodetest.Plain))
		nodetest.WantRefusal(t, err, ledger.Busy, mismatch)
		const why = ": withheld: the Docker Engine does not give GPUs to containers: " + mismatch
		h.WantUnavailable(5*time.Second, "GPU-a"+why, "GPU-b"+why)
		time.Sleep(time.Hour)
		h.WantUnavailable(0, "GPU-a"+why, "GPU-b"+why)
		h.Machine.Blind("the driver is being loaded")
		time.Sleep(time.Minute)
		h.Twin.UpgradeDriver(true)
		h.Plug("GPU-a", "GPU-b")
		h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
		h.Start(id)
	}, "GPU-a", "GPU-b")
}

func TestAUsersMistakeClosesNoGPUWhateverItsWords(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		time.Sleep(time.Minute)
		_, id := h.Create("wrong", nodetest.GPUs(1))
		before := h.W.Log.Len()
		h.Twin.RefuseIf(func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, id+"/start") {
				return `exec: "/opt/nvml/libcuda.so": permission denied`
			}
			return ""
		})
		for range 10 {
			if nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/start") == nil {
				t.Fatal("the container has started")
			}
			nodetest.WantList(t, "closed", h.Unavailable())
			if why := h.GPUs.Unusable([]string{"GPU-a"}); why != nil {
				t.Fatal(why)
			}
			time.Sleep(7 * time.Second)
		}
		for _, c := range h.W.Log.Since(before) {
			if c.Observe != nil && len(c.Observe.GPUs) > 0 {
				t.Errorf("closed were %v", c.Observe.GPUs)
			}
			if c.Amend != nil && len(c.Amend.GPUs.Put) > 0 {
				t.Errorf("closed were %v", c.Amend.GPUs.Put)
			}
		}
	}, "GPU-a")
}

func TestAFailedStartIsFollowedByATrial(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		_, id := h.Create("first", nodetest.GPUs(1))
		h.Twin.BreakHook("no such\nthing")
		if nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/start") == nil {
			t.Error("the container has started")
		}
		h.WantUnavailable(15*time.Second, "GPU-a: withheld: the Docker Engine does not give GPUs to containers: no such thing")
		if f := h.GPUs.FindToolkitFaults(h.W.Context()); f.Unavailable.IsZero() || !f.All || f.Missing || f.Remedy != "" {
			t.Errorf("doctor gets %+v", f)
		}
		h.Twin.BreakHook("")
		if f := h.GPUs.FindToolkitFaults(h.W.Context()); f != (gpus.ToolkitFaults{}) {
			t.Errorf("after the repair doctor gets %+v", f)
		}
		h.WantUnavailable(0)
	}, "GPU-a")
}

func TestDoctorLearnsOfABadSpecificationThatClosesNoGPU(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		dir := t.TempDir()
		if err := enginetest.WriteSpecification(dir, "GPU-b"); err != nil {
			t.Fatal(err)
		}
		h.Twin.UseCDI(dir, true)
		time.Sleep(time.Minute)
		want := gpus.ToolkitFaults{CDI: "the CDI specification " + dir + "/nvidia.yaml lacks GPU GPU-a", Remedy: "nvidia-ctk cdi generate --output=" + dir + "/nvidia.yaml"}
		if got := h.GPUs.FindToolkitFaults(h.W.Context()); got != want {
			t.Errorf("doctor gets %+v", got)
		}
		h.WantUnavailable(0)
	}, "GPU-a")
}

func TestGPUThatTheDriverClosesTakesNothing(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		waits := nodetest.GPU("GPU-b", 1)
		waits.Unavailable = "its MIG mode changes"
		h.Machine.Plug(nodetest.GPU("GPU-a", 0), waits)
		h.WantUnavailable(3*time.Second, "GPU-b: withheld: its MIG mode changes")
		_, _, err := h.Place(h.W.Context(), h.W.Ask("both", nodetest.GPUs(2)))
		nodetest.WantRefusal(t, err, ledger.Full, "its MIG mode changes")
		h.Plug("GPU-a", "GPU-b")
		h.WantUnavailable(gpus.ReopenAfter + 5*time.Second)
	}, "GPU-a", "GPU-b")
}

func TestGPUsOfADrainedHostAreOpenSoonAfterwards(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Machine.LeaveAlone()
		h.WantUnavailable(3*time.Second, "GPU-a: unknown: the host is drained")
		time.Sleep(time.Hour)
		h.Plug("GPU-a")
		h.WantUnavailable(5 * time.Second)
	}, "GPU-a")
}

func TestDesktopAndMPSCloseNoGPU(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		xorg := gpu.Process{PID: 7, User: "root", Command: "Xorg", Memory: 4 << 20, Graphics: true}
		mps := gpu.Process{PID: 8, User: "root", Command: "nvidia-cuda-mps", Memory: 28 << 20}
		h.Machine.Plug(nodetest.GPU("GPU-a", 0, xorg, mps))
		time.Sleep(time.Minute)
		h.WantUnavailable(0)
		h.Machine.Plug(nodetest.GPU("GPU-a", 0, xorg, mps, gpu.Process{PID: 9, User: "alice", Command: "python"}))
		h.WantUnavailable(8*time.Second, "GPU-a: busy: used by python (pid 9, alice), outside any container")
	}, "GPU-a")
}

func TestEndOfAContainerIsNoForeignUse(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		_, id := h.Create("web", nodetest.GPUs(1))
		h.Machine.Plug(nodetest.GPU("GPU-a", 0, gpu.Process{PID: 7, Container: id, Command: "x"}))
		time.Sleep(time.Minute)
		before := h.W.Log.Len()
		if err := h.Docker.Remove(h.W.Context(), id, true, true); err != nil {
			t.Fatal(err)
		}
		time.Sleep(host.SampleEvery) // the reader is behind
		h.Machine.Plug(nodetest.GPU("GPU-a", 0, gpu.Process{PID: 7, User: "root", Command: "x"}))
		time.Sleep(host.SampleEvery / 2)
		h.Plug("GPU-a")
		time.Sleep(time.Minute)
		// Two goroutines may see the end at once, and both release the placement.
		said := h.W.Log.Since(before)
		if len(said) == 0 || slices.ContainsFunc(said, func(c ledger.Command) bool { return c.Release == nil }) {
			t.Errorf("%d commands, want nothing but releases: %+v", len(said), said)
		}
		h.Machine.Plug(nodetest.GPU("GPU-a", 0, gpu.Process{PID: 7, Container: id, Command: "x"}))
		h.WantUnavailable(gpus.DoubtFor+5*time.Second, "GPU-a: busy: used by container "+ledger.Short(id)+", which the cluster does not know")
	}, "GPU-a")
}

func TestUseNowAndThenCostsTheLogLittle(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		before := h.W.Log.Len()
		for i := range 300 { // ten minutes
			if i%2 == 0 {
				h.Machine.Plug(nodetest.GPU("GPU-a", 0, gpu.Process{PID: i, User: "alice", Command: "python"}))
			} else {
				h.Plug("GPU-a")
			}
			time.Sleep(host.SampleEvery)
		}
		if got := h.W.Log.Len() - before; got > 40 {
			t.Errorf("%d commands in ten minutes, want two in half a minute at most", got)
		}
	}, "GPU-a")
}

func TestContainersHoldWhatTheyWereGivenWhateverRestarts(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		ids := map[string]string{}
		for _, uuid := range []string{"GPU-a", "GPU-b", "GPU-c"} {
			_, ids[uuid] = h.Create("on-"+uuid, sched.Request{GPUs: []sched.GPURequest{{UUID: uuid}}})
			h.Start(ids[uuid])
		}
		same := func(when string) {
			for uuid, id := range ids {
				nodetest.WantList(t, when, h.Twin.Visible()[id], uuid)
			}
			_, _, err := h.Place(h.W.Context(), h.W.Ask("more", nodetest.GPUs(1)))
			nodetest.WantRefusal(t, err, ledger.Full, "")
		}
		for _, id := range ids {
			nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/stop")
			h.Start(id)
		}
		same("after stop and start")
		h.End()
		h.Run()
		same("after a new life of the agent")
		h.Twin.Restart()
		time.Sleep(10 * time.Second)
		same("after a new life of the engine")
		h.WantUnavailable(0)
		nodetest.WantList(t, "registered", h.Registered(), "GPU-a", "GPU-b", "GPU-c")
	}, "GPU-a", "GPU-b", "GPU-c")
}

func TestWhatDockerLetsPeopleWriteOfGPUsMeansGPUs(t *testing.T) {
	devices := []sched.GPU{{UUID: "GPU-0a1", Index: "1"}, {UUID: "GPU-0b2", Index: "0"}, {UUID: "MIG-c", Index: "2:0", Of: "GPU-cut"}, {UUID: "MIG-d", Index: "2:1", Of: "GPU-cut"}, {UUID: "GPU-lost"}}
	for asked, want := range map[string]string{
		"":        "",
		"all":     "GPU-0a1 GPU-0b2 MIG-c MIG-d GPU-lost",
		"0":       "GPU-0b2",
		"1":       "GPU-0a1",
		"2":       "MIG-c MIG-d",
		"2:1":     "MIG-d",
		"GPU-0b2": "GPU-0b2",
		"gpu-0A":  "GPU-0a1",
		"GPU-":    "",
		"7":       "",
		"GPU-cut": "MIG-c MIG-d",
		"0,1":     "GPU-0a1 GPU-0b2",
		"front":   "GPU-0a1 GPU-0b2 MIG-c MIG-d GPU-lost", // a name that only a CDI specification knows
	} {
		if got := strings.Join(create.MatchGPUs(strings.Split(asked, ","), devices), " "); got != want {
			t.Errorf("%q means %q, want %q", asked, got, want)
		}
	}
}

// The driver shows a GPU or its MIG devices, and the ledger knows those that are held.
func TestAGPUIsOneThingHoweverItIsCut(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		why := func(want ...string) {
			h.W.Helper()
			time.Sleep(3 * time.Minute)
			var got []string
			h.W.Log.Replica().View(func(l *ledger.Ledger) {
				for _, g := range l.Host(h.ID).GPUs {
					got = append(got, g.UUID+": "+g.Unavailable.String())
				}
			})
			nodetest.WantList(t, "cards", got, want...)
		}
		part := func(i int) gpu.GPU {
			return gpu.GPU{UUID: fmt.Sprint("MIG-", i), Index: fmt.Sprint("0:", i), Of: "GPU-a", Model: "A100 MIG 3g.40gb", Profile: "3g.40gb", NUMA: gpu.Unread}
		}
		_, web := h.Create("web", nodetest.GPUs(1))
		h.Machine.Plug(part(0), part(1))
		why("MIG-0: held by web as a whole", "MIG-1: held by web as a whole", "GPU-a: lost: the driver does not show it")
		if err := h.Docker.Remove(h.W.Context(), web, true, true); err != nil {
			t.Fatal(err)
		}
		why("MIG-0: ", "MIG-1: ")
		h.Twin.SetGPUs("MIG-0", "MIG-1")
		h.Create("part", sched.Request{GPUs: []sched.GPURequest{{Profile: "3g.40gb"}}})
		h.Plug("GPU-a")
		why("GPU-a: parts of it are held by part", "MIG-0: lost: the driver does not show it")
	}, "GPU-a")
}

func TestSeveralMIGDevicesInOneContainerAreWarnedOf(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		for _, c := range []struct {
			name    string
			uuids   []string
			warning bool
		}{{"one", []string{"MIG-a"}, false}, {"whole", []string{"GPU-c", "GPU-d"}, false}, {"slices", []string{"MIG-b", "MIG-e"}, true}} {
			var r sched.Request
			for _, uuid := range c.uuids {
				r.GPUs = append(r.GPUs, sched.GPURequest{UUID: uuid})
			}
			p, index := h.Reserve(c.name, r)
			_, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(nodetest.Plain))
			if err != nil || strings.Contains(string(reply), create.MIGWarning) != c.warning {
				t.Errorf("%s: got %s, %v", c.name, reply, err)
			}
		}
	}, "MIG-a", "MIG-b", "GPU-c", "GPU-d", "MIG-e")
}

func TestUnmanagedContainersHoldTheGPUsThatTheyName(t *testing.T) {
	for asked, want := range map[string]string{
		`{"Count":-1,"Capabilities":[["gpu"]]}`:            "GPU-a GPU-b",
		`{"Count":1,"Capabilities":[["gpu"]]}`:             "GPU-a",
		`{"Count":-1,"Capabilities":[["compute"]]}`:        "GPU-a GPU-b",
		`{"DeviceIDs":["1"],"Capabilities":[["gpu"]]}`:     "GPU-b",
		`{"DeviceIDs":["GPU-b"],"Capabilities":[["gpu"]]}`: "GPU-b",
	} {
		nodetest.WithGPUs(t, func(h *nodetest.Host) {
			id := h.Outside("theirs", `{"Image":"busybox:latest","HostConfig":{"DeviceRequests":[`+asked+`]}}`)
			h.Start(id)
			time.Sleep(5 * time.Second)
			o := h.Known().Containers
			if len(o) != 1 || strings.Join(o[0].Grant.GPUs, " ") != want {
				t.Errorf("%s holds %+v, want %s", asked, o, want)
			}
			h.Machine.Plug(nodetest.GPU("GPU-a", 0, use1(h, id, "GPU-a")...), nodetest.GPU("GPU-b", 1, use1(h, id, "GPU-b")...))
			time.Sleep(time.Minute)
			h.WantUnavailable(0)
		}, "GPU-a", "GPU-b")
	}
}

func TestUnmanagedContainerThatHasEndedHoldsNoGPU(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		id := h.Outside("theirs", `{"Image":"busybox:latest","HostConfig":{"DeviceRequests":[{"Count":-1,"Capabilities":[["gpu"]]}]}}`)
		holds := func(when, want string) {
			h.W.Helper()
			time.Sleep(5 * time.Second)
			if o := h.Known().Containers; len(o) != 1 || strings.Join(o[0].Grant.GPUs, " ") != want {
				t.Errorf("%s it holds %+v, want %q", when, o, want)
			}
		}
		holds("before it starts", "GPU-a GPU-b")
		h.Start(id)
		holds("while it runs", "GPU-a GPU-b")
		if err := nodetest.Post(h.W.Context(), h.Docker, "/containers/"+id+"/stop"); err != nil {
			t.Fatal(err)
		}
		holds("when it has ended", "")
		h.Create("ours", nodetest.GPUs(2))
		h.Start(id)
		h.WantUnavailable(15*time.Second,
			"GPU-a: busy: used by container theirs, made outside the cluster, though ours was granted it",
			"GPU-b: busy: used by container theirs, made outside the cluster, though ours was granted it")
	}, "GPU-a", "GPU-b")
}

func TestGPUThatWasGrantedAndIsTakenBesideTheClusterIsTold(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Create("ours", nodetest.GPUs(1))
		theirs := h.Outside("theirs", `{"Image":"busybox:latest","HostConfig":{"DeviceRequests":[{"DeviceIDs":["GPU-a"],"Capabilities":[["gpu"]]}]}}`)
		h.WantUnavailable(15*time.Second, "GPU-a: busy: used by container theirs, made outside the cluster, though ours was granted it")
		if err := h.Docker.Remove(h.W.Context(), theirs, true, true); err != nil {
			h.W.Fatal(err)
		}
		h.WantUnavailable(gpus.ReopenAfter + 15*time.Second)
	}, "GPU-a", "GPU-b")
}

// A slow engine finishes a create from before its host left the cluster and joined again.
func TestLateContainerOfAnEarlierLifeTakesNoGrantedGPUUntilItRuns(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Create("ours", nodetest.GPUs(1))
		late := h.Outside("late", `{"Image":"busybox:latest","Labels":{"ddocker.placement":"lost"},
			"HostConfig":{"DeviceRequests":[{"DeviceIDs":["GPU-a"],"Capabilities":[["gpu"]]}]}}`)
		time.Sleep(15 * time.Second)
		h.WantUnavailable(time.Second)
		h.Start(late)
		h.WantUnavailable(15*time.Second, "GPU-a: busy: used by container late, made outside the cluster, though ours was granted it")
	}, "GPU-a")
}

// use1 returns a process of the container on the GPU, if the container was given that GPU.
func use1(h *nodetest.Host, id, uuid string) []gpu.Process {
	if slices.Contains(h.Twin.Visible()[id], uuid) {
		return []gpu.Process{{PID: 7, Container: id, User: "root", Command: "x"}}
	}
	return nil
}

func TestAnEngineThatRemovesSlowlyKeepsItsGPUs(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Twin.SetLatency(enginetest.Remove, 8*time.Second)
		for range 3 {
			h.GPUs.Verify(h.W.Context(), 0)
			if why := h.GPUs.Unusable([]string{"GPU-a"}); why != nil {
				t.Fatal(why)
			}
			time.Sleep(time.Minute)
		}
	}, "GPU-a")
}

// A prune may remove a trial container between its create and its start.
func TestATrialContainerThatIsBeingRemovedProvesNothing(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		time.Sleep(time.Minute)
		h.Twin.Refuse(enginetest.Start)
		if said, err := h.Docker.TryGPUs(h.W.Context(), engine.ByRequest, []string{"GPU-a"}); said != "" || err == nil {
			t.Errorf("the engine refuses the GPU with %q, error: %v", said, err)
		}
	}, "GPU-a")
}

func TestAHungEngineDelaysAStopOnlyOnce(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Twin.SetLatency(enginetest.Create, 10*time.Second)
		go h.GPUs.Verify(h.W.Context(), 0)
		time.Sleep(time.Second)
		h.Twin.Hang()
		defer h.Twin.Unhang()

		began := time.Now()
		h.End()
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the stop took %v", took)
		}
	}, "GPU-a")
}
