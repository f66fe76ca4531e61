package api_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

const sinceQuestion = "since the question"

// approve returns a request's path as a client sends it after a yes to its present plan.
func approve(w *apitest.World, method, path string) string {
	w.Helper()
	plan, joint := apitest.Read[protocol.Plan](w, askPlan(w, http.StatusOK, method, path)), "?"
	if strings.Contains(path, "?") {
		joint = "&"
	}
	return path + joint + protocol.QueryPlan + "=" + plan.Seal()
}

func TestAnAnswerDoesNotApplyToANamesake(t *testing.T) {
	for path, method := range map[string]string{
		"/containers/nb?force=1": wire.Del, "/containers/nb/stop": wire.Post, "/containers/nb/kill": wire.Post,
		"/ddocker/containers/nb/move": wire.Post, "/ddocker/chown?to=bob&from=kim": wire.Post, "/ddocker/nodes/n1/evacuation?by=never": wire.Post,
	} {
		t.Run(path, func(t *testing.T) {
			apitest.InWorld(t, 1, func(w *apitest.World) {
				h := w.Hosts[0]
				w.RunAs("bob", "his", apitest.Busybox)
				w.RunAs("kim", "nb", apitest.Busybox)
				w.As("alice", ledger.Admin)
				approved := approve(w, method, path)

				h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb?force=1", "")
				w.RunAs("kim", "nb", apitest.Busybox)
				w.As("alice", ledger.Admin)
				h.Want(http.StatusConflict, sinceQuestion, method, approved, "")
				h.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/nb/json", "")

				if got := h.Ask(method, approve(w, method, path), ""); strings.Contains(got.Body, sinceQuestion) {
					t.Errorf("a new answer is refused too: %s", got.Body)
				}
			})
		})
	}
}

func TestAnAnswerDoesNotApplyToALaterRunWithoutResources(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.CreateOutside("byhand")
		h.Create("nb", apitest.Busybox)

		for _, path := range []string{"/containers/nb", "/containers/byhand"} {
			do := func(verb string) {
				time.Sleep(time.Second)
				h.Want(http.StatusNoContent, "", wire.Post, path+"/"+verb, "")
			}
			do("start")
			stop := approve(w, wire.Post, path+"/stop")
			do("stop")
			removal := approve(w, wire.Del, path)

			do("start")
			h.Want(http.StatusConflict, sinceQuestion, wire.Post, stop, "")
			h.Want(http.StatusNoContent, "", wire.Post, approve(w, wire.Post, path+"/stop"), "")
			h.Want(http.StatusConflict, sinceQuestion, wire.Del, removal, "")
			h.Want(http.StatusNoContent, "", wire.Del, approve(w, wire.Del, path), "")
		}
	})
}

func TestAnAnswerDoesNotApplyToANewVersion(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		const path = "/ddocker/datasets/scans"
		h := w.Hosts[0]
		h.AddDataset("scans", "carol", map[string]string{"f": "1"})
		w.As("carol", ledger.Member)
		approved := approve(w, wire.Del, path)

		h.AddDataset("scans", "carol", map[string]string{"f": "2"})
		h.Want(http.StatusConflict, sinceQuestion, wire.Del, approved, "")
		h.Want(http.StatusOK, `["scans@1","scans@2"]`, wire.Del, approve(w, wire.Del, path), "")
	})
}

func TestLeavingTheQueueDoesNotStopWhatHasStarted(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.PlugGPUs()
		w.RunAs("kim", "first", apitest.BodyWithGPUs(2, "", ""))
		for _, name := range []string{"next", "last"} {
			h.Create(name, apitest.BodyWithGPUs(2, `,"ddocker.wait":""`, ""))
		}
		wantPlan(w, wire.Post, "/containers/next/stop", "dequeued container next kim")
		approved := approve(w, wire.Post, "/containers/next/stop")
		h.Want(http.StatusNoContent, "", wire.Post, approve(w, wire.Post, "/containers/last/stop"), "")
		if w.Placement("last").HasQueueEntry() {
			t.Error("last is still in the queue")
		}

		h.Want(http.StatusNoContent, "", wire.Del, "/containers/first?force=1", "")
		w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement("next").ID, Candidates: []string{h.ID}}})
		w.Settle()
		h.Want(http.StatusConflict, sinceQuestion, wire.Post, approved, "")
	})
}

func TestThePlanOfAStopSaysWhatItEndsAndDeletes(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.RunAs("kim", "brief", `{"Image":"busybox","HostConfig":{"AutoRemove":true}}`)
		wantPlan(w, wire.Post, "/containers/brief/stop", "stopped container brief kim", "removed container brief kim")
		wantPlan(w, wire.Post, "/containers/brief/kill?signal=USR1")

		w.RunAs("kim", "nb", apitest.Busybox)
		wantPlan(w, wire.Post, "/containers/nb/stop", "stopped container nb kim")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		wantPlan(w, wire.Post, "/containers/nb/stop")

		w.As("alice", ledger.Admin)
		h.CreateOutside("old")
		wantPlan(w, wire.Post, "/containers/old/stop")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/start", "")
		wantPlan(w, wire.Post, "/containers/old/stop", "stopped container old")
	})
}

func TestAContainerThatIsQueuedWithItsFilesIsOnlyRemovedByForce(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.PlugGPUs()
		rests := ledger.See(h.Replica, (*ledger.Ledger).Settings)
		rests.Stopped = settings.StoppedRests
		w.Configure(rests)
		w.RunAs("kim", "train", apitest.BodyWithGPUs(2, "", ""))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/train/stop", "")
		w.Settle()
		w.RunAs("kim", "other", apitest.BodyWithGPUs(2, "", ""))
		h.Ask(wire.Post, protocol.FillPath(protocol.PathQueueJoin, "train"), "")

		h.Want(http.StatusConflict, "it is queued", wire.Del, "/containers/train", "")
		if !w.Placement("train").Waits() {
			t.Error("the refused removal has taken it out of the queue")
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/train?force=1", "")
	})
}
