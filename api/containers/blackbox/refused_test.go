package blackbox

import (
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestARefusedRemovalLetsAFailoverGoOn(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		standby, holder := w.Hosts[0], w.Hosts[1]
		w.Led.Store(true)
		standby.Create("site", `{"Image":"busybox","Labels":{"ddocker.failover":"10s","ddocker.node":"=~n2"}}`)
		standby.Want(http.StatusNoContent, "", wire.Post, "/containers/site/start", "")
		time.Sleep(time.Minute)

		resume := standby.PauseAt(crash.MigrateSwitched)
		holder.Fail()
		time.Sleep(15 * time.Second)
		if !w.Placement("site").IsFailingOver() {
			t.Fatalf("it is not failing over: %+v", w.Placement("site"))
		}
		standby.Want(http.StatusConflict, "", wire.Del, "/containers/site?force=1", "")

		resume()
		time.Sleep(time.Minute)
		standby.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/site/json", "")
	})
}

func TestAJobWhoseStopIsRefusedStillSucceeds(t *testing.T) {
	for _, c := range []struct {
		method, path string
		status       int
	}{
		{wire.Post, "/stop", http.StatusServiceUnavailable},
		{wire.Post, "/kill", http.StatusServiceUnavailable},
		{wire.Post, "/restart", http.StatusServiceUnavailable},
		{wire.Del, "?force=1", http.StatusServiceUnavailable},
		{wire.Post, "/stop?signal=NONE", http.StatusBadRequest},
		{wire.Post, "/stop?t=soon", http.StatusBadRequest},
	} {
		for _, body := range []func(job, labels, fields string) string{member, rank} {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				asked, holder := w.Hosts[0], w.Hosts[1]
				w.Led.Store(true)
				asked.Create("fit-0", body("fit", `,"ddocker.node":"n2"`, `,"HostConfig":{"NetworkMode":"host"}`))
				time.Sleep(15 * time.Second)

				if c.status == http.StatusServiceUnavailable {
					holder.StopAgent()
				}
				asked.Want(c.status, "", c.method, "/containers/fit-0"+c.path, "")
				holder.Twin.Exit(w.Placement("fit-0").Container, 0)
				holder.Return()
				time.Sleep(time.Minute)
				if p := w.Placement("fit-0"); !p.Succeeded() {
					t.Errorf("after %s %s, it has not succeeded: %+v", c.method, c.path, p)
				}
			})
		}
	}
}

func TestARefusedRemovalLeavesAJobQueuedAndAnnouncesNothing(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		asked, holder := w.Hosts[0], w.Hosts[1]
		w.As("bob", ledger.Member)
		asked.Create("first", member("first", `,"ddocker.node":"n2"`, ""))
		asked.Create("next", member("next", `,"ddocker.node":"n2","ddocker.job.after":"first"`, ""))
		w.Settle()

		holder.StopAgent()
		w.As("alice", ledger.Admin)
		asked.Want(http.StatusServiceUnavailable, "does not answer", wire.Del, "/containers/next?force=1", "")
		asked.Want(http.StatusServiceUnavailable, "does not answer", wire.Post, protocol.PathPlan, `[{"Method":"DELETE","URL":"/containers/next"}]`)
		if p := w.Placement("next"); !p.Waits() || p.Stopped {
			t.Errorf("it has left the queue: %+v", p)
		}

		holder.Return()
		w.Settle()
		w.As("bob", ledger.Member)
		asked.Want(http.StatusNoContent, "", wire.Del, "/containers/next", "")
		if told := ledger.See(asked.Replica, (*ledger.Ledger).Deletions); len(told) > 0 {
			t.Errorf("the owner's own removal counts as another user's: %+v", told)
		}
	})
}

func TestARefusedStartDoesNotMakeAContainerSpare(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{}) // stopped containers rest
		h.Create("nb", apitest.BodyWithGPUs(2, "", ""))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		time.Sleep(time.Minute)
		h.Create("other", apitest.BodyWithGPUs(2, "", ""))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/other/start", "")

		h.Want(http.StatusServiceUnavailable, "", wire.Post, "/containers/nb/start?ddocker.spare=true", "")
		if w.Placement("nb").Spare {
			t.Error("it is spare")
		}
	})
}
