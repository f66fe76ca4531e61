package blackbox

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
	"ddocker/settings"
)

const inQueue = `,"ddocker.wait":""`

var (
	singleGPU  = apitest.BodyWithGPUs(1, "", "")
	oneWaiting = apitest.BodyWithGPUs(1, inQueue, "")
)

func get[T any](w *apitest.World, path string) T {
	w.Helper()
	return apitest.Read[T](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, path, ""))
}

// listExtras returns what a client with this User-Agent gets in a list, by the containers' names.
func listExtras(w *apitest.World, agent string) map[string]protocol.ContainerExtra {
	r, got := httptest.NewRequest(wire.Get, "http://docker/containers/json?all=1", nil), httptest.NewRecorder()
	r.Header.Set("User-Agent", agent)
	w.Hosts[0].API.ServeHTTP(got, r)
	all := map[string]protocol.ContainerExtra{}
	for _, row := range apitest.Read[[]struct {
		Names   []string
		Ddocker protocol.ContainerExtra
	}](w, apitest.Answer{Body: got.Body.String()}) {
		all[row.Names[0][1:]] = row.Ddocker
	}
	return all
}

func TestAllAnswersShowTheSameStopFromTheNoticeToTheEnd(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{Time: time.Hour})
		h := w.Hosts[0]
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(2, "", ""))
		w.As("carol", ledger.Member)
		h.Create("train", oneWaiting)
		h.Want(http.StatusOK, "Nothing can be preempted for it now", wire.Get, "/ddocker/why/train", "")
		h.Want(http.StatusOK, "nothing can be preempted for it: too few", wire.Get, protocol.PathQueue, "")
		time.Sleep(time.Hour)
		h.Want(http.StatusServiceUnavailable, "if it were queued, other containers would be preempted for it", wire.Post, "/containers/create", singleGPU)
		h.Want(http.StatusOK, "Other containers would be preempted for it", wire.Post, protocol.PathWhyNew, singleGPU)
		w.GiveNotice()
		want := protocol.Stop{Stage: protocol.StopNoticed, Reason: protocol.ReasonTime, At: time.Now().Add(settings.DefaultNotice).UTC(), For: "train", User: "carol"}
		why, queue := get[protocol.Explanation](w, "/ddocker/why/train"), get[[]protocol.Waiting](w, protocol.PathQueue)
		shown := get[protocol.Now](w, protocol.PathNow).Hosts[0].Containers
		for where, s := range map[string]*protocol.Standing{
			"ps": listExtras(w, protocol.UserAgent("1"))["nb"].Standing, "why": get[protocol.Explanation](w, "/ddocker/why/nb").Standing,
			"in the way": why.Hosts[0].InWay[0].Standing, "now": shown[0].Standing,
		} {
			if s == nil || s.Stop == nil || *s.Stop != want || !slices.Equal(s.Reasons, []protocol.Reason{protocol.ReasonTime}) {
				t.Errorf("%s has %s, want %+v", where, wire.Raw(s), want)
			}
		}
		for where, is := range map[string]*protocol.Prospect{"ps": listExtras(w, protocol.UserAgent("1"))["train"].Prospect, "why": why.Prospect, "queue": queue[0].Prospect} {
			if is == nil || !is.At.Equal(want.At) || !slices.Equal(is.Leaving, []protocol.Leaver{{Name: "nb", User: "bob", Reason: protocol.ReasonTime}}) {
				t.Errorf("%s has %s", where, wire.Raw(is))
			}
		}
		if !queue[0].FitsAt.Equal(want.At) || !why.Hosts[0].FitsAt.Equal(want.At) {
			t.Errorf("there is free capacity at %s and %s, want %s", queue[0].FitsAt, why.Hosts[0].FitsAt, want.At)
		}
		if x := listExtras(w, apitest.DockerCLI)["nb"]; x.Standing != nil {
			t.Errorf("plain docker gets %+v", x.Standing)
		}

		w.SetVisibility("own")
		hides := func(user string, words ...string) {
			w.As(user, ledger.Member)
			own := map[string]string{"bob": "nb", "carol": "train"}[user]
			answers := string(wire.Raw(listExtras(w, protocol.UserAgent("1"))))
			for _, path := range []string{protocol.PathQueue, protocol.PathNow, "/ddocker/why/" + own} {
				answers += h.Want(http.StatusOK, "", wire.Get, path, "").Body
			}
			if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(answers, word) }) || !strings.Contains(answers, `"Reason":"time"`) {
				t.Errorf("%s gets %s", user, answers)
			}
		}
		hides("carol", "bob", `"nb"`)
		hides("bob", "carol", "train")

		time.Sleep(settings.DefaultNotice + time.Minute)
		hides("bob", "carol", "train")
		x, why := listExtras(w, protocol.UserAgent("1"))["nb"], get[protocol.Explanation](w, "/ddocker/why/nb")
		if x.Failure != "" || x.Standing.Stop.Stage != protocol.StopStopped || strings.Contains(why.Says, "exit code") || !strings.Contains(why.Says, "ddocker start --wait nb") {
			t.Errorf("after its stop, ps has %s, and why says %q", wire.Raw(x), why.Says)
		}
		if got := h.Want(http.StatusOK, "", wire.Post, "/containers/prune", "").Body; w.Placement("nb") == nil {
			t.Fatalf("a prune has taken it: %s", got)
		}
		h.Want(http.StatusNotModified, "", wire.Post, "/containers/nb/stop", "")
		h.Want(http.StatusOK, w.Placement("nb").Container, wire.Post, "/containers/prune", "")
	})
}

func TestASpareContainerReturnsAlsoAfterAStopAndAStartInItsPlace(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		h := w.Hosts[0]
		s := ledger.See(h.Replica, (*ledger.Ledger).Settings)
		s.Stopped = settings.StoppedHolds
		w.Configure(s)
		w.RunAs("bob", "sp", apitest.BodyWithGPUs(2, `,"ddocker.spare":""`, ""))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/sp/stop", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/sp/start", "")
		w.As("carol", ledger.Member)
		h.Create("train", oneWaiting)
		time.Sleep(time.Second)
		w.GiveNotice()
		if time.Sleep(time.Minute); !w.Placement("sp").Waits() {
			t.Errorf("it is %s", wire.Raw(w.Placement("sp")))
		}
	})
}

func TestWhatIsNeverPreemptedFillsTheShareAndIsNotKept(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(1.0)})
		h := w.Hosts[0]
		w.RunAs("bob", "nb", singleGPU)
		h.Want(http.StatusCreated, "counts against the quota first, so bob's older", wire.Post, "/containers/create?name=brief", apitest.BodyWithGPUs(1, "", `,"AutoRemove":true`))
		if h.Want(http.StatusOK, `"Exempt":"rm"`, wire.Post, "/ddocker/keep/brief", ""); w.Placement("brief").Kept != nil {
			t.Error("it counts as kept")
		}

		w.SetLimits(settings.Limit{GPUs: new(1.0), HardGPUs: new(2.0)})
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb?force=1", "")
		h.Want(http.StatusCreated, `counts against the quota first"`, wire.Post, "/containers/create", apitest.BodyWithGPUs(1, "", `,"AutoRemove":true`))
	})
}

func TestEarmarkedCapacityIsNotPromisedToOthers(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{Time: time.Hour})
		h := w.Hosts[0]
		w.RunAs("bob", "nb", singleGPU)
		w.As("carol", ledger.Member)
		h.Create("big", apitest.BodyWithGPUs(2, inQueue, ""))
		time.Sleep(time.Hour)
		w.GiveNotice()
		w.As("dave", ledger.Member)
		h.Want(http.StatusServiceUnavailable, "reserved for a queued container", wire.Post, "/containers/create", singleGPU)
		h.Create("small", oneWaiting)
		h.Want(http.StatusOK, "reserved for big, for which containers are being preempted", wire.Get, "/ddocker/why/small", "")
		if small := get[[]protocol.Waiting](w, protocol.PathQueue)[1]; small.FitsAt != nil || !strings.Contains(small.Why, "reserved for another queued container") {
			t.Errorf("the queue has %s", wire.Raw(small))
		}
	})
}

func TestAKeepTakesBackTheNoticesOfAJobsMembers(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Start("free", "n2")
		h.Want(http.StatusOK, `"Exempt":"no-limits"`, wire.Post, "/ddocker/keep/free", "")
		w.SetLimits(settings.Limit{Time: time.Hour})
		w.As("bob", ledger.Member)
		for _, index := range []string{"1", "2"} {
			h.Create("lr-"+index, apitest.BodyWithGPUs(1, `,"ddocker.job":"lr","ddocker.job.index":"`+index+`"`, ""))
		}
		w.As("carol", ledger.Member)
		h.Create("big", apitest.BodyWithGPUs(2, inQueue, ""))
		time.Sleep(2 * time.Hour)
		w.GiveNotice()
		if job := get[protocol.Job](w, "/ddocker/jobs/lr"); job.Stop == nil || job.StopOf != "lr-1" || job.Runs != 2 {
			t.Errorf("the job is %s", wire.Raw(job))
		}
		h.Want(http.StatusForbidden, "belongs to bob", wire.Post, "/ddocker/keep/lr", "")
		w.As("bob", ledger.Member)
		for _, wrong := range []string{"59s", "31d", "soon", "-1h"} {
			h.Want(http.StatusBadRequest, "from 1m to 30d", wire.Post, "/ddocker/keep/lr?for="+wrong, "")
		}
		h.Want(http.StatusOK, `"Kept":1`, wire.Post, "/ddocker/keep/lr-2", "")
		until := time.Now().Add(8 * time.Hour)
		h.Want(http.StatusOK, `"KeptUntil"`, wire.Post, "/ddocker/keep/lr?for=8h", "")
		for i, m := range get[protocol.Job](w, "/ddocker/jobs/lr?standing=1").Members {
			if s := m.Standing; s.Stop != nil || s.Reasons != nil || s.Kept != i+1 || !s.OverAt.Equal(until) {
				t.Errorf("%s has %s", m.Name, wire.Raw(s))
			}
		}
		if !slices.ContainsFunc(h.AuditEntries(""), func(e protocol.AuditEntry) bool {
			return e.Route == protocol.PathKeep && e.Object == "lr" && e.Args == "for=8h"
		}) {
			t.Errorf("the audit log has %+v", h.AuditEntries(""))
		}
		w.As("carol", ledger.Member)
		h.Want(http.StatusConflict, "does not run", wire.Post, "/ddocker/keep/big", "")
	})
}

func TestAJobThatWasPreemptedWaitsAndHasNotFailed(t *testing.T) {
	for kind, labels := range map[string]string{"sweep": "", "gang": `,"ddocker.job.nodes":"1"`} {
		t.Run(kind, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				w.SetLimits(settings.Limit{GPUs: new(1.0)})
				h := w.Hosts[0]
				h.Create("lr-1", apitest.BodyWithGPUs(2, `,"ddocker.job":"lr","ddocker.job.index":"1","ddocker.job.retries":"1"`+labels, `,"NetworkMode":"host"`))
				if w.Settle(); kind == "gang" {
					w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement("lr-1").ID, Candidates: []string{h.ID}}})
					w.Settle()
				}
				w.As("carol", ledger.Member)
				h.Create("train", oneWaiting)
				w.GiveNotice()
				var job protocol.Job
				for range 100 {
					time.Sleep(100 * time.Millisecond)
					if job = get[protocol.Job](w, "/ddocker/jobs/lr"); job.HasEnded() || job.FailedFirst != "" || job.Note != "" {
						t.Fatalf("the job is %s", wire.Raw(job))
					}
				}
				if m := job.Members[0]; job.Waits != 1 || job.Stop.Stage != protocol.StopStopped || m.ExitCode != nil || m.Retried != 0 {
					t.Errorf("the job is %s", wire.Raw(job))
				}
				if is := get[[]protocol.Waiting](w, protocol.PathQueue)[1].Prospect; !is.OverQuota || is.WasPreempted.For != "train" {
					t.Errorf("in the queue it has %s", wire.Raw(is))
				}
				w.As("alice", ledger.Admin)
				h.Want(http.StatusNoContent, "", wire.Post, "/containers/lr-1/stop", "")
				if job = get[protocol.Job](w, "/ddocker/jobs/lr"); job.Stopped != 1 || job.Stop != nil {
					t.Errorf("after a stop, the job is %s", wire.Raw(job))
				}
			})
		})
	}
}

func TestWhoGoesOverQuotaIsTold(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(1.0)})
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		warnings := func(name, body string) string {
			return strings.Join(apitest.Read[struct{ Warnings []string }](w, h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name="+name, body)).Warnings, "\n")
		}
		w.WantWords(warnings("both", apitest.BodyWithGPUs(2, "", "")), "this request takes bob over the GPU quota of 1: this container can be preempted")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/both", "")
		if got := warnings("first", singleGPU); got != "" {
			t.Errorf("within the share: %q", got)
		}
		time.Sleep(time.Second)
		const overQuota = "bob's GPU quota is used up (1 of 1 allocated): this container can be preempted when someone is queued for its GPUs"
		w.WantWords(warnings("second", singleGPU), overQuota)
		if got := h.Want(http.StatusNoContent, "", wire.Post, "/containers/second/start", "").Header.Get(protocol.HeaderWarning); got != url.PathEscape(overQuota) {
			t.Errorf("its start says %q", got)
		}
		w.WantWords(warnings("third", oneWaiting), "bob is over the GPU quota (2 allocated, quota 1): this container waits for free GPUs instead of preempting other users, and can be preempted once it runs")
		h.Want(http.StatusCreated, "will not be preempted despite --spare", wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"ddocker.spare":""},"HostConfig":{"AutoRemove":true}}`)
		if got := h.Want(http.StatusServiceUnavailable, "", wire.Post, "/containers/create", singleGPU).Body; strings.Contains(got, "preempted") {
			t.Errorf("a refusal over the quota says %s", got)
		}
	})
}

func TestARefusalDoesNotPromiseTheGPUsOfAContainerThatIsStarting(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{Time: time.Hour})
		h := w.Hosts[0]
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(2, "", ""))
		h.Create("next", apitest.BodyWithGPUs(2, inQueue, ""))
		h.PauseAt(crash.QueueStarted) // or the start could be over before the refusal
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb?force=1", "")
		w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement("next").ID, Candidates: []string{h.ID}}})
		h.Want(http.StatusServiceUnavailable, "GPUs are held by next on n1 (starting)", wire.Post, "/containers/create", singleGPU)
	})
}
