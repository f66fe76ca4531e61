package gpus_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/gpus"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/sched"
)

func asksGPUs(device, more string) string {
	return `{"Image":"busybox"` + more + `,"HostConfig":{"DeviceRequests":[{"Driver":"nvidia",` + device + `}]}}`
}

func TestDeviceRequestsAreMetByTheLedger(t *testing.T) {
	for name, c := range map[string]struct{ body, want string }{
		"a model":                            {asksGPUs(`"Count":1,"Options":{"model":"TITAN Xp"}`, ""), "n1 GPU-n1"},
		"all of a host":                      {asksGPUs(`"Count":-1`, `,"Labels":{"ddocker.node":"n1"}`), "n1 GPU-n1 GPU-n1b"},
		"a UUID":                             {asksGPUs(`"DeviceIDs":["GPU-n1b"]`, ""), "n1 GPU-n1b"},
		"a prefix of a UUID":                 {asksGPUs(`"DeviceIDs":["GPU-n2"]`, ""), "n2 GPU-n2"},
		"a UUID that is a prefix of another": {asksGPUs(`"DeviceIDs":["GPU-n1"]`, ""), "n1 GPU-n1"},
		"for NVIDIA's runtime":               {`{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=all","A=b","NVIDIA_VISIBLE_DEVICES=GPU-n1b"],"HostConfig":{"Runtime":"nvidia"}}`, "n1 GPU-n1b"},
		"none, for NVIDIA's runtime":         {`{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=none"],"Labels":{"ddocker.node":"n1"},"HostConfig":{"Runtime":"nvidia"}}`, "n1"},
		"for another runtime":                {`{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=all"],"Labels":{"ddocker.node":"n1"}}`, "n1"},
		"a request and the runtime":          {`{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=all"],"HostConfig":{"Runtime":"nvidia","DeviceRequests":[{"Driver":"nvidia","DeviceIDs":["GPU-n2"]}]}}`, "n2 GPU-n2"},
		"a CDI name for NVIDIA's runtime":    {`{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=nvidia.com/gpu=GPU-n1b"],"HostConfig":{"Runtime":"nvidia"}}`, "n1 GPU-n1b"},
		"a request that leaves it to the environment": {`{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=runtime.nvidia.com/gpu=all"],"Labels":{"ddocker.node":"n1"},` +
			`"HostConfig":{"DeviceRequests":[{"Driver":"nvidia","Capabilities":[["gpu"]]}]}}`, "n1 GPU-n1 GPU-n1b"},
	} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				if strings.Contains(c.body, "Runtime") {
					w.InstallRuntimes()
				}
				w.PlugGPUs()
				w.Hosts[1].Create("web", c.body)
				p := w.Placement("web")
				if p == nil {
					t.Fatal("the container has no placement")
				}
				got := strings.Join(append([]string{strings.TrimPrefix(p.Node, "id-")}, p.Grant.GPUs...), " ")
				if got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestABeginningOfSeveralUUIDsIsRefused(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Hosts[0].Want(http.StatusBadRequest, "GPU GPU-n matches GPU-n1 of n1, GPU-n1b of n1, GPU-n2 of n2: give more of its UUID",
			wire.Post, "/v1.41/containers/create?name=web", asksGPUs(`"DeviceIDs":["GPU-n"]`, ""))
		w.Hosts[0].Want(http.StatusServiceUnavailable, "GPU-x", wire.Post, "/v1.41/containers/create?name=web", asksGPUs(`"DeviceIDs":["GPU-x"]`, ""))
	})
}

func TestWhatTheImageSaysToTheRuntimeCountsLeast(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.InstallRuntimes()
		w.PlugGPUs()
		w.Hosts[0].ReplaceAnswer("/images/busybox:latest/json", `{"Config":{"Env":["NVIDIA_VISIBLE_DEVICES=GPU-n1"]}}`)
		w.Hosts[0].Create("web", `{"Image":"busybox","HostConfig":{"Runtime":"nvidia"}}`)
		apitest.WantList(t, "cards", w.Placement("web").Grant.GPUs, "GPU-n1")
		w.Hosts[0].Create("db", `{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES="],"HostConfig":{"Runtime":"nvidia"}}`)
		apitest.WantList(t, "cards", w.Placement("db").Grant.GPUs)
	})
}

func TestARefusalOfGPUsNamesWhoHoldsThem(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		train := w.Hosts[0].Create("train", asksGPUs(`"DeviceIDs":["GPU-n1"]`, ""))
		w.Hosts[0].Create("old", asksGPUs(`"DeviceIDs":["GPU-n1b"]`, ""))
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/old/start", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/old/stop", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/"+train+"/start", "")
		w.Hosts[1].Want(http.StatusServiceUnavailable, "; GPUs are held by train on n1, old on n1 (stopped, and keeps them until it is removed)",
			wire.Post, "/v1.41/containers/create?name=web", asksGPUs(`"Count":1`, `,"Labels":{"ddocker.node":"n1"}`))
	})
}

// According to Docker's documentation of compose, a request without a count means all GPUs. Here
// that applies only if the image asks for them.
func TestARequestWithoutACountMeansWhatTheImageSays(t *testing.T) {
	without := `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"DeviceRequests":[{"Driver":"nvidia","Capabilities":[["gpu"]]}]}}`
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Hosts[0].Create("db", without)
		apitest.WantList(t, "cards of an image that does not ask for any", w.Placement("db").Grant.GPUs)
	})
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Hosts[0].ReplaceAnswer("/images/busybox:latest/json", `{"Config":{"Env":["NVIDIA_VISIBLE_DEVICES=all"]}}`)
		w.Hosts[0].Create("web", without)
		apitest.WantList(t, "cards", w.Placement("web").Grant.GPUs, "GPU-n1", "GPU-n1b")
		w.Hosts[0].Create("zero", `{"Image":"busybox","HostConfig":{"DeviceRequests":[{"Driver":"","Count":0,"DeviceIDs":null,"Capabilities":[["gpu"]],"Options":{}}]}}`)
		apitest.WantList(t, "cards of --gpus 0", w.Placement("zero").Grant.GPUs)
	})
}

// If NVIDIA's runtime is the engine's default, it obeys the variable in every container. A variable
// that is set only by the image does not count as a request, because most of NVIDIA's images say
// "all".
func TestTheDefaultRuntimeObeysWhatTheContainerSays(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		h := w.Hosts[0]
		h.ReplaceAnswer("/images/busybox:latest/json", `{"Config":{"Env":["NVIDIA_VISIBLE_DEVICES=all"]}}`)
		h.ReplaceAnswer("/info", `{"DefaultRuntime":"gpu","Runtimes":{"runc":{"path":"runc"},"gpu":{"path":"/usr/bin/nvidia-container-runtime"}}}`)
		h.Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n1"}}`)
		apitest.WantList(t, "cards of an image that asks for all", w.Placement("db").Grant.GPUs)
		h.Create("web", `{"Image":"busybox","Env":["NVIDIA_VISIBLE_DEVICES=GPU-n1b"]}`)
		apitest.WantList(t, "cards", w.Placement("web").Grant.GPUs, "GPU-n1b")
	})
}

func TestAGPUIsIdleOnlySinceItsHolderGotIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		time.Sleep(20 * time.Minute)
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(1, "", ""))
		time.Sleep(2 * time.Minute)
		idle := map[bool]time.Duration{} // by whether the GPU is held
		for _, r := range w.Hosts[1].GPUs() {
			idle[r.Container != nil] = time.Since(*r.Idle).Round(time.Minute)
		}
		if idle[true] != 2*time.Minute || idle[false] < 22*time.Minute {
			t.Errorf("the held GPU is idle for %s, a free one for %s", idle[true], idle[false])
		}
	})
}

func TestGPUsOfAllHostsAreListedWithWhatTheyDo(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		id := w.Hosts[1].Create("web", asksGPUs(`"DeviceIDs":["GPU-n1b"]`, ""))
		busy := apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12)
		busy.Utilization, busy.Used = 87, 3<<30
		busy.Processes = []gpu.Process{
			{PID: 7, User: "root", Command: "python", Memory: 2 << 30, Container: id},
			{PID: 312, User: "bob", Command: "cuda", Memory: gpu.Unread},
		}
		idle := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		w.Hosts[0].Machine.Plug(idle, busy)
		for _, h := range w.Hosts {
			rows := h.GPUs()
			if len(rows) != 3 {
				t.Fatalf("%d rows", len(rows))
			}
			if r := rows[0]; r.State != protocol.GPUFree || r.Host != "n1" || r.Utilization != nil || r.NUMA != nil || r.Container != nil || time.Since(*r.Idle).Round(time.Minute) != 3*time.Minute {
				t.Errorf("the first row is %+v", r)
			}
			r := rows[1]
			if r.Container == nil || *r.Container != (protocol.CardHolder{ID: id, Name: "web", Owner: "alice"}) || *r.Utilization != 87 || r.Idle != nil || *r.Used != 3<<30 {
				t.Errorf("the second row is %+v", r)
			}
			if p := r.Processes; len(p) != 2 || p[0].Name != "web" || p[0].Owner != "alice" || *p[0].Memory != 2<<30 || p[1].Name != "" || p[1].User != "bob" || p[1].Memory != nil {
				t.Errorf("its processes are %+v", p)
			}
			if r := rows[2]; r.Host != "n2" || r.State != protocol.GPUFree || r.Memory != 80<<30 {
				t.Errorf("the third row is %+v", r)
			}
		}
		w.Hosts[0].Want(http.StatusOK, `"Utilization":null,"Temperature":null`, wire.Get, "/v1.41/ddocker/gpus", "")
	})
}

func TestGPUsOfADeadHostAreTheLedgers(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		id := w.Hosts[0].Create("far", asksGPUs(`"DeviceIDs":["GPU-n2"]`, ""))
		w.Hosts[1].Fail()
		began := time.Now()
		rows := w.Hosts[0].GPUs()
		if took := time.Since(began); took > time.Second || len(rows) != 3 {
			t.Fatalf("%d rows after %v", len(rows), took)
		}
		r := rows[2]
		if r.State != protocol.GPUUnknown || r.Reason != "host n2 does not answer" || r.UUID != "GPU-n2" || r.Used != nil || r.Container == nil || r.Container.ID != id {
			t.Errorf("got %+v", r)
		}
	})
}

func TestGPUsThatTheDriverNoLongerTellsOfStayListed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Hosts[1].Machine.Blind("the driver hangs")
		w.Hosts[0].Machine.Plug(apitest.GPU("GPU-n1", "0", "TITAN Xp", 12), apitest.GPU("GPU-new", "1", "TITAN Xp", 12))
		var got []string
		for _, r := range w.Hosts[0].GPUs() {
			got = append(got, fmt.Sprintf("%s %s: %.30s", r.UUID, r.State, r.Reason))
		}
		apitest.WantList(t, "cards", got, "GPU-n1 free: ", "GPU-new unknown: not offered to the cluster yet", "GPU-n1b lost: host n1 no longer shows it", "GPU-n2 unknown: the driver hangs")
	})
}

func TestStateOfAGPUIsWhatItsHostToldUnlessSomebodyHasIt(t *testing.T) {
	for _, c := range []struct {
		unavailable string
		held        bool
		state, want string
	}{
		{"", false, protocol.GPUFree, ""},
		{"", true, protocol.GPUHeld, ""},
		{"busy: used by python (pid 312, alice), outside any container", false, protocol.GPUBusy, "used by python (pid 312, alice), outside any container"},
		{"busy: used by container web, which was not granted it", true, protocol.GPUHeld, "used by container web, which was not granted it"},
		{"lost: it is gone", true, protocol.GPULost, "it is gone"},
		{"unknown: no answer: for long", false, protocol.GPUUnknown, "no answer: for long"},
		{"drained", false, protocol.GPUUnknown, "drained"},
		{"also registered by host n2, but a card can only be in one machine", false, protocol.GPUUnknown, "also registered by host n2, but a card can only be in one machine"},
		{"also registered by host n2, but a card can only be in one machine", true, protocol.GPUHeld, "also registered by host n2, but a card can only be in one machine"},
	} {
		if state, reason := gpus.StateOf(unavailability(c.unavailable), c.held); state != c.state || reason != c.want {
			t.Errorf("%q, held %v: got %s: %q", c.unavailable, c.held, state, reason)
		}
	}
}

func TestListSaysHowBusyTheGPUsOfAContainerAre(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		if got := w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/containers/json", "").Header.Get(protocol.HeaderGPUs); got != "" {
			t.Errorf("a cluster without GPUs has %q", got)
		}
		w.PlugGPUs()
		w.Hosts[1].Create("both", asksGPUs(`"DeviceIDs":["GPU-n1","GPU-n1b"]`, ""))
		w.Hosts[1].Create("far", asksGPUs(`"Count":1,"Options":{"model":"A100-SXM4-80GB"}`, ""))
		first := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		first.Utilization = 87
		w.Hosts[0].Machine.Plug(first, apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12))
		words := func() []string {
			var words []string
			for _, r := range w.Hosts[1].Ps("all=1") {
				for _, g := range r.Ddocker.GPUs {
					busy := "-"
					if g.Utilization != nil {
						busy = fmt.Sprint(*g.Utilization)
					}
					words = append(words, fmt.Sprintf("%s %s %s %s", r.Names[0], g.Index, g.UUID, busy))
				}
			}
			slices.Sort(words)
			return words
		}
		apitest.WantList(t, "cards", words(), "/both 0 GPU-n1 87", "/both 1 GPU-n1b -", "/far 0 GPU-n2 -")
		w.Hosts[0].Fail()
		apitest.WantList(t, "cards", words(), "/both 0 GPU-n1 -", "/both 1 GPU-n1b -", "/far 0 GPU-n2 -")
		if got := w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/containers/json", "").Header.Get(protocol.HeaderGPUs); got != "3" {
			t.Errorf("the cluster has %q GPUs", got)
		}
	})
}

func TestBusyGPUsComeThroughAHeader(t *testing.T) {
	h := http.Header{}
	if local.WriteLoads(h, gpu.State{}); len(h) > 0 || local.ReadLoads(h) != nil {
		t.Errorf("without GPUs the header is %v", h)
	}
	a, b := apitest.GPU("GPU-a", "0", "", 1), apitest.GPU("MIG-b", "1:0", "", 1)
	a.Utilization, b.Utilization = 0, 100
	local.WriteLoads(h, gpu.State{GPUs: []gpu.GPU{a, apitest.GPU("GPU-c", "2", "", 1), b}})
	if got := fmt.Sprint(local.ReadLoads(h)); got != "map[GPU-a:0 MIG-b:100]" {
		t.Errorf("got %s from %v", got, h)
	}
	h.Set(local.HeaderBusyGPUs, "x,=,GPU-a=x,GPU-b=3")
	if got := fmt.Sprint(local.ReadLoads(h)); got != "map[GPU-b:3]" {
		t.Errorf("got %s from an invalid header", got)
	}
}

func TestNodesSayWhichGPUsAreFree(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Hosts[0].Create("web", asksGPUs(`"DeviceIDs":["GPU-n1b"]`, ""))
		rows := apitest.Read[[]protocol.Node](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/nodes", ""))
		want := []protocol.NodeGPU{
			{UUID: "GPU-n1", Index: "0", Model: "TITAN Xp", Memory: 12 << 30, Free: true, Sharing: "watched", FreeForShares: 11776 << 20},
			{UUID: "GPU-n1b", Index: "1", Model: "TITAN Xp", Memory: 12 << 30, Sharing: "watched"},
		}
		if !slices.Equal(rows[0].GPUs, want) {
			t.Errorf("got %+v", rows[0].GPUs)
		}
	})
}

func TestGPUsThatAreNotOfferedSayWhy(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Twin.SetToolkit(enginetest.None)
		h.Machine.Plug(apitest.GPU("GPU-a", "0", "TITAN Xp", 12), apitest.GPU("GPU-b", "1", "TITAN Xp", 12))
		time.Sleep(20 * time.Second)
		why := `withheld: the Docker Engine does not give GPUs to containers: could not select device driver "" with capabilities: [[gpu]]`
		rows := apitest.Read[[]protocol.Node](w, h.Want(http.StatusOK, "", wire.Get, "/ddocker/nodes", ""))
		if got := rows[0].Reason; got != "2 GPUs "+why {
			t.Errorf("the list of nodes says %q", got)
		}
		for _, g := range h.GPUs() {
			if g.State != protocol.GPUUnknown || g.Reason != why {
				t.Errorf("%s is %s: %s", g.UUID, g.State, g.Reason)
			}
		}
	})
}

func TestArgumentsOfSMIArriveAtTheHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].API.Local.Cfg.SMI = func(_ context.Context, args []string) (string, error) { return fmt.Sprint("cards of n2 ", args), nil }
		w.Hosts[0].Want(http.StatusOK, "cards of n2 [-q -d MEMORY]", wire.Get, "/ddocker/nvidia-smi?host=n2&arg=-q&arg=-d&arg=MEMORY", "")
	})
}

func TestFindGPUPrefersAWholeUUID(t *testing.T) {
	hosts := []*sched.Host{{Name: "a", GPUs: []sched.GPU{{UUID: "GPU-12"}, {UUID: "GPU-1"}}}, {Name: "b", GPUs: []sched.GPU{{UUID: "GPU-34"}}}}
	for prefix, want := range map[string]string{"GPU-1": "GPU-1", "GPU-3": "GPU-34", "GPU-5": "GPU-5", "GPU-12": "GPU-12"} {
		if got, err := request.FindGPU(hosts, prefix); got != want || err != nil {
			t.Errorf("%s is %s, %v", prefix, got, err)
		}
	}
	if _, err := request.FindGPU(hosts, "GPU-"); err == nil {
		t.Error("a prefix of several UUIDs finds a GPU")
	}
}

func TestUsersWithTheirOwnInSightSeeNoOthersOnGPUs(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.SetVisibility("own")
		devices := map[string]string{"carol": "GPU-n1", "bob": "GPU-n1b"}
		var ids []string
		for _, who := range []string{"carol", "bob"} {
			w.As(who, ledger.Member)
			ids = append(ids, w.Hosts[0].Create(who, asksGPUs(`"DeviceIDs":["`+devices[who]+`"]`, "")))
		}
		busy := func(uuid, index, box string, pid int) gpu.GPU {
			g := apitest.GPU(uuid, index, "TITAN Xp", 12)
			g.Processes = []gpu.Process{{PID: pid, User: "x", Command: "train", Container: box, Memory: gpu.Unread}, {PID: pid + 1, Command: "outside", Memory: gpu.Unread}}
			return g
		}
		w.Hosts[0].Machine.Plug(busy("GPU-n1", "0", ids[0], 10), busy("GPU-n1b", "1", ids[1], 20))
		w.Settle()
		words := func() (words []string) {
			for _, r := range w.Hosts[1].GPUs() {
				word := r.UUID + " " + r.State
				if r.Container != nil {
					word += " of " + r.Container.Owner + r.Container.Name
				}
				for _, p := range r.Processes {
					word += fmt.Sprint(" ", p.PID, p.Owner)
				}
				words = append(words, word)
			}
			return words
		}
		apitest.WantList(t, "bob sees", words(), "GPU-n1 held of ", "GPU-n1b held of bobbob 20bob", "GPU-n2 free")
		w.Hosts[0].Want(http.StatusForbidden, "nvidia-smi shows the processes of all users", wire.Get, "/ddocker/nvidia-smi?host=n1", "")
		w.As("alice", ledger.Admin)
		apitest.WantList(t, "an admin sees", words(), "GPU-n1 held of carolcarol 10carol 11", "GPU-n1b held of bobbob 20bob 21", "GPU-n2 free")
		w.Hosts[0].Want(http.StatusOK, "cards of n1", wire.Get, "/ddocker/nvidia-smi?host=n1", "")

		// By default, users see who has a GPU, but not which programs run there.
		w.SetVisibility("all")
		w.As("bob", ledger.Member)
		var programs []string
		for _, r := range w.Hosts[1].GPUs() {
			for _, p := range r.Processes {
				programs = append(programs, p.Owner+":"+p.Command)
			}
		}
		apitest.WantList(t, "bob reads", programs, "carol:***", ":outside", "bob:train", ":outside")
		w.Hosts[0].Want(http.StatusForbidden, "other users' containers", wire.Get, "/ddocker/nvidia-smi?host=n1", "")
		w.Hosts[0].Want(http.StatusOK, "cards of n1", wire.Get, "/ddocker/nvidia-smi?host=n1&arg=-L", "")
	})
}

// unavailability returns the reason with this text. A GPU without one is open.
func unavailability(text string) sched.Unavailability {
	if text == "" {
		return sched.Unavailability{}
	}
	return sched.ParseUnavailability(text)
}
