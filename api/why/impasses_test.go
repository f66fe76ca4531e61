package why_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

const (
	ofCompose = `,"com.docker.compose.project":"lab"`
	patient   = `,"` + protocol.LabelWait + `":"true"`
)

// wantBlocked checks what the queue, why and the notices say about the first queue entry. Without words, its wait must be ordinary.
func wantBlocked(w *apitest.World, words ...string) {
	w.Helper()
	h := w.Hosts[0]
	row := apitest.Read[[]protocol.Waiting](w, h.Ask(wire.Get, protocol.PathQueue, ""))[0]
	says := apitest.Read[protocol.Explanation](w, h.Ask(wire.Get, "/ddocker/why/"+row.Name, "")).Says
	told := strings.Count(h.Ask(wire.Get, protocol.PathNotices, "").Body, " is blocked")
	if want := len(words) > 0; row.NeedsHelp != want || strings.Contains(says, "blocked") != want || told != min(1, len(words)) {
		w.Errorf("want %q; the queue says %q, why says %q, and there are %d notices", words, row.Why, says, told)
	}
	w.WantWords(row.Why, words...)
	w.WantWords(says, words...)
}

func changeSettings(w *apitest.World, change func(*settings.Settings)) {
	s := ledger.See(w.Hosts[0].API.Cfg.Log, (*ledger.Ledger).Settings)
	change(&s)
	w.Configure(s)
}

func stop(w *apitest.World, name string) {
	w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/stop", "")
	time.Sleep(5 * time.Second)
}

func TestAViewerBlocksASweepWhileItRuns(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		h := w.Hosts[0]
		w.RunAs("bob", "board", apitest.BodyWithVolume("runs"))
		for i, warning := range []string{"fit-1 is blocked", ""} {
			h.Want(http.StatusCreated, warning, wire.Post, fmt.Sprint("/containers/create?name=fit-", i+1), member("fit", fmt.Sprintf(`,"ddocker.job.index":"%d"`, i+1),
				`,"HostConfig":{"Binds":["runs:/runs"],"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}`))
		}
		wantBlocked(w, "n3, where volume runs is in use by board", `run "ddocker move board n1"`)
		job := apitest.Read[protocol.Job](w, h.Ask(wire.Get, protocol.PathJobs+"/fit", ""))
		if !job.NeedsHelp || job.Blocked != nil || job.IsAtRest() || !strings.HasPrefix(job.Note, "blocked: ") {
			t.Errorf("a wait for the job must go on, and be told why: %+v", job)
		}
		stop(w, "board")
		wantBlocked(w)
		changeSettings(w, func(s *settings.Settings) { s.VolumeFollow = new(int64(0)) })
		wantBlocked(w, `run "ddocker volume move runs n1"`)
	})
}

func TestOnlyAdministratorsGetTheNameOfAHiddenBlocker(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		changeSettings(w, func(s *settings.Settings) { s.Visibility = "own" })
		h := w.Hosts[0]
		w.RunAs("carol", "llm", apitest.BodyWithGPUs(2, ofCompose, ""))
		w.As("bob", ledger.Member)
		h.Create("fit", apitest.BodyWithGPUs(1, `,"ddocker.job":"fit"`, ""))
		wantBlocker := func(name string) {
			for _, path := range []string{protocol.PathJobs, protocol.PathQueue, "/ddocker/why/fit", "/containers/json?all=1"} {
				r, got := httptest.NewRequest(wire.Get, path, nil), httptest.NewRecorder()
				r.Header.Set("User-Agent", protocol.UserAgent("1"))
				h.API.ServeHTTP(got, r)
				w.WantWords(got.Body.String(), "because of "+name)
			}
		}
		wantBlocker(ledger.HiddenContainer)
		w.As("alice", ledger.Admin)
		wantBlocker("llm")
	})
}

func TestOnlyContainersWithoutAnEndBlock(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		h := w.Hosts[0]
		w.RunAs("carol", "llm", apitest.BodyWithGPUs(1, ofCompose, ""))
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(1, "", ""))
		h.Create("small", queuedBody(1))
		wantBlocked(w)
		changeSettings(w, func(s *settings.Settings) { s.Stopped = "hold" })
		wantBlocked(w)
		stop(w, "nb")
		wantBlocked(w, `because of nb: run "ddocker move --gpus 0 nb"`)
		changeSettings(w, func(s *settings.Settings) { s.Stopped = settings.StoppedRests })
		stop(w, "small")
		h.Create("big", queuedBody(2))
		wantBlocked(w, `because of llm: ask carol to run "ddocker stop llm"`)
		changeSettings(w, func(s *settings.Settings) { s.Visibility = "own" })
		wantBlocked(w, "because of "+ledger.HiddenContainer+": ask an administrator")
		w.Propose(ledger.Command{Drain: &ledger.Drain{Node: h.ID, By: "alice"}})
		wantBlocked(w, `ask an administrator to run "ddocker node activate n1"`)
	})
}

func TestServicesBlockByPortAntiAffinityAndHardLimit(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const port = `,"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}`
		w.SetLimits(settings.Limit{HardGPUs: new(1.0)})
		w.RunAs("bob", "llm", apitest.BodyWithGPUs(1, ofCompose, port))
		for _, c := range []struct{ name, body, want string }{
			{"port", apitest.BodyWithGPUs(1, patient, port), `8080/tcp because of llm: run "ddocker stop llm"`},
			{"apart", strings.Replace(queuedBody(1), "{", `{"Env":["affinity:container!=llm"],`, 1), "n1 does not meet affinity:container!=llm because of llm"},
			{"second", apitest.BodyWithGPUs(1, patient+ofCompose, ""), `is used up by llm: run "ddocker stop llm"`},
		} {
			w.Hosts[0].Create(c.name, c.body)
			wantBlocked(w, c.want)
			stop(w, c.name)
		}
		w.Hosts[0].Create("late", apitest.BodyWithGPUs(1, patient+ofCompose, ""))
		w.SetLimits(settings.Limit{HardGPUs: new(0.5)})
		wantBlocked(w, "more GPUs than the hard limit allows")
	})
}

func TestAContainerWithoutLimitsBlocksARequestForAllCores(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		h := w.Hosts[0]
		changeSettings(w, func(s *settings.Settings) { s.Buffer = settings.Buffer{} })
		cores := ledger.See(h.API.Cfg.Log, func(l *ledger.Ledger) int { return l.Host(h.ID).Cores.Count() })
		w.RunAs("bob", "board", `{"Image":"busybox","Labels":{"ddocker.node":"n1"}}`)
		h.Create("all", apitest.BodyWithGPUs(1, patient, fmt.Sprintf(`,"NanoCpus":%d000000000`, cores)))
		wantBlocked(w, "a core to share", "ddocker move board")
	})
}
