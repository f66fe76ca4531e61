package blackbox

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/settings"
)

func TestAHostThatIsBehindAndHearsNoLeaderStillStopsAContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		holder, asked := w.Hosts[0], w.Hosts[1]
		holder.Start("nb", "n1")
		w.Settle()
		asked.Replica.Lag()
		asked.Replica.Cut(true)
		holder.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		holder.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		asked.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		holder.Want(http.StatusOK, `"Running":false`, wire.Get, "/containers/nb/json", "")
	})
}

func TestASignalRightAfterTheStartOfAJobIsNoStop(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		time.AfterFunc(time.Minute, h.PauseAt(crash.QueueStarted))
		id := h.Create("job", member("job", "", ""))
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/kill?signal=HUP", "")
		w.Settle()
		h.Twin.Exit(id, 0)
		if w.Settle(); !w.Placement("job").Succeeded() {
			t.Errorf("it has not succeeded: %+v", w.Placement("job"))
		}
	})
}

func TestAStopHoldsThatComesWhileAStartGetsItsPlace(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{}) // stopped containers rest
		holder, asked := w.Hosts[0], w.Hosts[1]
		holder.Create("nb", apitest.BodyWithGPUs(1, "", ""))
		asked.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		asked.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		time.Sleep(time.Minute)
		resume := holder.PauseAt(crash.WakeGranted)
		var requests sync.WaitGroup
		requests.Go(func() { asked.Want(http.StatusConflict, "was stopped while", wire.Post, "/containers/nb/start", "") })
		time.Sleep(time.Second)
		requests.Go(func() { asked.Want(http.StatusNotModified, "", wire.Post, "/containers/nb/stop", "") })
		time.Sleep(time.Second)
		resume()
		requests.Wait()
		time.Sleep(time.Minute)
		asked.Want(http.StatusOK, `"Running":false`, wire.Get, "/containers/nb/json", "")
		if p := w.Placement("nb"); !p.Stopped || !p.Rests() {
			t.Errorf("it does not rest as stopped: %+v", p)
		}
		asked.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
	})
}

func TestAnAdministratorsStopOfAContainerWithRmIsARemoval(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		const body = `{"Image":"busybox","HostConfig":{"AutoRemove":true}}`
		h := w.Hosts[0]
		w.RunAs("bob", "stopped", body)
		w.RunAs("bob", "killed", body)
		h.Create("own", body)
		w.As("alice", ledger.Admin)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/stopped/stop", "")
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/killed/kill", "")
		h.Want(http.StatusNotModified, "", wire.Post, "/containers/own/stop", "")
		w.As("bob", ledger.Member)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/own/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/own/stop", "")
		w.Settle()
		var got []string
		for _, d := range ledger.See(h.Replica, (*ledger.Ledger).Deletions) {
			got = append(got, d.Name+" by "+d.By)
		}
		apitest.WantList(t, "deletions", got, "stopped by alice", "killed by alice")
	})
}
