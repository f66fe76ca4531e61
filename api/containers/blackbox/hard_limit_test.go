package blackbox

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestARequestBeyondTheHardLimitIsRefusedOrQueuedAndToldWhy(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const rm, why = `,"AutoRemove":true`, "hard limit, which is 1 for bob; such containers already hold 1"
		w.SetLimits(settings.Limit{HardGPUs: new(1.0)})
		h := w.Hosts[0]
		w.RunAs("bob", "first", apitest.BodyWithGPUs(1, "", rm))
		h.Want(http.StatusServiceUnavailable, why, wire.Post, "/containers/create", apitest.BodyWithGPUs(1, `,"com.docker.compose.project":"x"`, ""))
		h.Want(http.StatusOK, why, wire.Post, protocol.PathWhyNew, apitest.BodyWithGPUs(1, "", rm))
		h.Want(http.StatusServiceUnavailable, "ask for fewer", wire.Post, "/containers/create", apitest.BodyWithGPUs(2, inQueue, rm))
		h.Want(http.StatusCreated, why, wire.Post, "/containers/create?name=second", apitest.BodyWithGPUs(1, inQueue, rm))
		time.Sleep(time.Minute)
		h.Want(http.StatusOK, why, wire.Get, "/ddocker/why/second", "")
		h.Want(http.StatusOK, why, wire.Get, protocol.PathQueue, "")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/first?force=1", "")
		h.Want(http.StatusOK, "resources are free", wire.Get, protocol.PathQueue, "")
	})
}

func TestAStopTimeoutHoldsOthersUpOnlyAsLongAsTheLimitsAllow(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(1.0), Grace: time.Minute, MaxGrace: 5 * time.Minute})
		h := w.Hosts[0]
		h.Twin.HandleTerm(func(enginetest.Term) {})
		w.RunAs("bob", "slow", strings.Replace(apitest.BodyWithGPUs(2, "", ""), "{", `{"StopTimeout":-1,`, 1))
		w.As("carol", ledger.Member)
		h.Create("train", oneWaiting)
		time.Sleep(time.Second)
		w.GiveNotice()
		for range 2 { // within the grace, and after it
			time.Sleep(40 * time.Second)
			why, queue := get[protocol.Explanation](w, "/ddocker/why/train"), get[[]protocol.Waiting](w, protocol.PathQueue)
			latest := w.Placement("slow").Preemption.At.Add(5 * time.Minute)
			if !why.Hosts[0].FitsAt.After(time.Now()) || !queue[0].FitsAt.After(time.Now()) || !why.Prospect.Latest.Equal(latest) {
				t.Fatalf("why says %s", wire.Raw(why))
			}
		}
		if time.Sleep(4 * time.Minute); !w.Placement("slow").Rests() {
			t.Error("it still holds its GPUs")
		}
	})
}

func TestASlowRestartDoesNotDelayAPreemption(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(1.0), Grace: time.Minute, MaxGrace: time.Minute})
		h := w.Hosts[0]
		h.Twin.HandleTerm(func(enginetest.Term) {})
		w.RunAs("bob", "slow", apitest.BodyWithGPUs(2, "", ""))
		go h.API.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(wire.Post, "http://docker/containers/slow/restart?t=-1", nil))
		time.Sleep(time.Second)
		w.As("carol", ledger.Member)
		h.Create("train", oneWaiting)
		time.Sleep(time.Second)
		w.GiveNotice()
		if time.Sleep(2 * time.Minute); !w.Placement("slow").Rests() {
			t.Error("it still holds its GPUs")
		}
	})
}

func TestAnAdministratorIsWarnedOfContainersBeyondTheHardLimit(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const lower, warning = `{"limits":{"*":{"hard_gpus":1}}}`, "ask their owner to stop some of large"
		w.SetLimits(settings.Limit{HardGPUs: new(2.0)})
		w.RunAs("bob", "large", apitest.BodyWithGPUs(2, "", `,"AutoRemove":true`))
		w.As("root", ledger.Admin)
		for _, path := range []string{protocol.PathTrial, protocol.PathSettings, protocol.PathChown + "?to=root&kind=container&names=large"} {
			w.Hosts[0].Want(http.StatusOK, warning, wire.Post, path, lower)
		}
	})
}
