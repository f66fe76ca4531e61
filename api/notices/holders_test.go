package notices_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/settings"
)

// listTexts returns a user's notices of one event.
func listTexts(w *apitest.World, user string, role ledger.Role, event protocol.NoticeEvent) (texts []string) {
	w.Helper()
	w.As(user, role)
	for _, n := range apitest.Read[[]protocol.Notice](w, w.Hosts[1].Want(http.StatusOK, "", wire.Get, protocol.PathNotices, "")) {
		if n.Event == event {
			texts = append(texts, n.Text)
		}
	}
	return texts
}

func wantOne(w *apitest.World, texts []string, words ...string) {
	w.Helper()
	if len(texts) != 1 {
		w.Fatalf("the notices are %q, want one with %q", texts, words)
	}
	w.WantWords(texts[0], words...)
}

// useGPUs gives the first GPU of n1 these processes. The second one rests.
func useGPUs(w *apitest.World, byProcess bool, processes ...gpu.Process) {
	first, second := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12), apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12)
	first.Utilization, second.Utilization = 0, 0
	for _, p := range processes {
		first.Utilization, first.Used = first.Utilization+p.Utilization, first.Used+p.Memory
		if !byProcess {
			p.Utilization = 0
		}
		first.Processes = append(first.Processes, p)
	}
	first.ByProcess = byProcess && first.Utilization > 0
	w.Hosts[0].Machine.Plug(first, second)
}

// countHours runs the meter of n1 until the result is called.
func countHours(w *apitest.World) (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var meter sync.WaitGroup
	meter.Go(func() { w.Hosts[0].API.Cfg.Usage.Run(ctx) })
	return func() {
		cancel()
		meter.Wait()
	}
}

func queueAs(w *apitest.World, user, name string, gpus int) {
	w.Helper()
	w.As(user, ledger.Member)
	w.Hosts[0].Create(name, apitest.BodyWithGPUs(gpus, fmt.Sprintf(`,"ddocker.job":%q`, name), ""))
}

func TestAPlainProcessOnAHeldGPUIsToldAndCharged(t *testing.T) {
	for _, byProcess := range []bool{true, false} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			h := w.Hosts[0]
			w.SetLimits(settings.Limit{})
			useGPUs(w, byProcess)
			defer countHours(w)()
			w.RunAs("alice", "train", apitest.BodyWithGPUs(2, "", ""))

			// A process that ends leaves its container a moment before its GPU.
			useGPUs(w, byProcess, gpu.Process{PID: 7, User: "root", Command: "python", Memory: 1 << 30})
			time.Sleep(2 * time.Second)
			useGPUs(w, byProcess)
			time.Sleep(time.Minute)
			apitest.WantList(w.T, "notices of a passing process", listTexts(w, "alice", ledger.Member, protocol.NoticeGPUTaken))

			useGPUs(w, byProcess, gpu.Process{PID: 4711, User: "carol", Command: "python", Memory: 9 << 30, Utilization: 90})
			time.Sleep(time.Hour)
			wantOne(w, listTexts(w, "root", ledger.Admin, protocol.NoticeGPUTaken), "python (pid 4711) of account carol", "container train of alice")
			apitest.WantList(w.T, "a colleague's notices", listTexts(w, "bob", ledger.Member, protocol.NoticeGPUTaken))
			wantOne(w, listTexts(w, "alice", ledger.Member, protocol.NoticeGPUTaken), "pid 4711", "carol", "host n1")
			h.Want(http.StatusOK, "GPU 0 of host n1 is also used by python (pid 4711, carol)", wire.Get, protocol.FillPath(protocol.PathWhy, "train"), "")

			list := h.Want(http.StatusOK, "", wire.Get, "/containers/json", "").Body
			if strings.Contains(list, `"Utilization":90`) || !strings.Contains(list, `"Utilization":0`) {
				t.Errorf("the list shows the work as alice's: %s", list)
			}
			hours := map[string]protocol.UsageRow{}
			for _, row := range apitest.Read[protocol.Usage](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathUsage, "")).Rows {
				hours[row.User] = row
			}
			if alice := hours["alice"]; alice.Worked > 0 || alice.Held < 7200 || alice.Idle < 7000 {
				t.Errorf("alice has %+v", alice)
			}
			if carol := hours["carol"]; carol.Held < 3500 || carol.Held > 3600 || carol.Worked < 3100 {
				t.Errorf("carol has %+v", carol)
			}

			// The notice outlives the process, and keeps to the setting.
			useGPUs(w, byProcess)
			w.SetVisibility("own")
			time.Sleep(time.Minute)
			wantOne(w, listTexts(w, "root", ledger.Admin, protocol.NoticeGPUTaken), "carol")
			wantOne(w, listTexts(w, "alice", ledger.Member, protocol.NoticeGPUTaken), "another user's program has used")
		})
	}
}

func TestAPlainProcessOnAFreeGPUIsChargedToItsAccount(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		defer countHours(w)()
		useGPUs(w, true, gpu.Process{PID: 1, User: "carol", Memory: 1 << 30, Utilization: 50}, gpu.Process{PID: 2, User: "dave", Memory: 1 << 30})
		time.Sleep(time.Hour)
		useGPUs(w, true)
		time.Sleep(2 * time.Minute)

		var charged []string
		for _, row := range apitest.Read[protocol.Usage](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, protocol.PathUsage, "")).Rows {
			if row.Held > 0 {
				charged = append(charged, fmt.Sprintf("%s %.0f %.0f", row.User, row.Held/60, row.Worked/60))
			}
		}
		apitest.WantList(w.T, "the minutes held and worked", slices.Sorted(slices.Values(charged)), "carol 30 15", "dave 30 0")
	})
}

func TestTheOwnerOfAnUnpreemptableContainerHearsOfAWait(t *testing.T) {
	const removed, composed = `,"AutoRemove":true`, `,"com.docker.compose.project":"app"`
	for name, c := range map[string]struct {
		limit         string
		labels, host  string
		held, wanted  int
		works         bool
		after, reason string
	}{
		"idle with --rm":           {limit: `"idle":"10m"`, host: removed, held: 2, wanted: 1, after: "12m", reason: "it is idle"},
		"an idle service":          {limit: `"idle":"10m"`, labels: composed, held: 1, wanted: 2, after: "12m", reason: "it is idle"},
		"idle without a limit":     {held: 2, wanted: 1, after: "62m", reason: "it is idle"},
		"past its time":            {limit: `"time":"10m"`, host: removed, held: 2, wanted: 1, works: true, after: "12m", reason: "past its time limit"},
		"at work within the rules": {limit: `"idle":"10m"`, host: removed, held: 2, wanted: 1, works: true, after: "62m"},
		"the cluster preempts it":  {limit: `"idle":"10m"`, held: 2, wanted: 1, after: "12m"},
	} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				s, err := settings.Parse("info.json", []byte(`{"image_replicas":1,"limits":{"*":{`+c.limit+`}}}`))
				if err != nil {
					t.Fatal(err)
				}
				w.Configure(s.Settings)
				w.PlugGPUs()
				useGPUs(w, true)
				w.RunAs("dave", "bystander", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"AutoRemove":true,"Memory":10000000}}`)
				w.RunAs("alice", "shell", apitest.BodyWithGPUs(c.held, c.labels, c.host))
				if c.works {
					w.Hosts[0].Twin.UseCPU("shell", 1)
				}
				queueAs(w, "bob", "train", c.wanted)
				time.Sleep(5 * time.Minute)
				apitest.WantList(w.T, "early notices", listTexts(w, "alice", ledger.Member, protocol.NoticeInTheWay))

				after, _ := protocol.ParseDuration(c.after)
				time.Sleep(after)
				apitest.WantList(w.T, "the notices of one who is not in the way", listTexts(w, "dave", ledger.Member, protocol.NoticeInTheWay))
				told := listTexts(w, "alice", ledger.Member, protocol.NoticeInTheWay)
				if c.reason == "" {
					apitest.WantList(w.T, "notices", told)
					return
				}
				wantOne(w, told, "your container shell", c.reason)

				w.Hosts[0].Twin.Exit("shell", 0)
				time.Sleep(time.Minute)
				apitest.WantList(w.T, "notices after its end", listTexts(w, "alice", ledger.Member, protocol.NoticeInTheWay))
			})
		})
	}
}

func TestAnOwnerHearsOnceOfEveryKillForMemory(t *testing.T) {
	for host, words := range map[string]string{
		``:                                      "the lab's default of 2 GiB",
		`"AutoRemove":true,"Memory":1073741824`: "a higher --memory",
		`"Memory":1073741824`:                   `See "ddocker why nb"`,
	} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			s := settings.Default()
			s.ImageReplicas, s.Stopped, s.Defaults = 1, settings.StoppedRests, settings.Defaults{Memory: 2 << 30}
			w.Configure(s)
			w.RunAs("alice", "nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{`+host+`}}`)
			w.Hosts[0].Twin.Exit("nb", 137)
			time.Sleep(time.Minute)
			wantOne(w, listTexts(w, "alice", ledger.Member, protocol.NoticeMemory), "nb has run out of memory", words)
		})
	}
}

func TestAnOwnerHearsOfAnAdministratorsStop(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{})
		w.RunAs("alice", "own", apitest.BodyWithGPUs(1, "", ""))
		w.RunAs("alice", "nb", apitest.BodyWithGPUs(1, "", ""))
		queueAs(w, "alice", "train", 2)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/own/stop", "")

		w.As("root", ledger.Admin)
		h.Want(http.StatusBadRequest, "", wire.Post, "/containers/nb/stop?t=soon", "")
		h.Want(http.StatusNotModified, "", wire.Post, "/containers/own/stop", "")
		apitest.WantList(w.T, "notices of no stop", listTexts(w, "alice", ledger.Member, protocol.NoticeChanged))

		w.As("root", ledger.Admin)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/train/stop", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		w.Settle()
		told := slices.Sorted(slices.Values(listTexts(w, "alice", ledger.Member, protocol.NoticeChanged)))
		apitest.WantList(w.T, "notices", told, "root has stopped your container nb", "root has taken your container train out of the queue")
	})
}
