package containers_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// waits is a container that needs a GPU of n1, and stands in line if there is none.
func waits(labels string) string {
	return strings.TrimSuffix(asksGPUs(1), "}") + `,"Labels":{"ddocker.node":"n1","ddocker.wait":""` + labels + `}}`
}

func asksGPUs(n int) string {
	return `{"Image":"busybox","HostConfig":{"DeviceRequests":[{"Driver":"nvidia","Count":` + string(rune('0'+n)) + `,"Capabilities":[["gpu"]]}]}}`
}

func TestWhoWaitsIsToldWhy(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Raise()
		w.PlugGPUs()
		h := w.Hosts[1]
		w.As("bob", "member")
		h.Create("train", strings.Replace(waits(""), `"Count":1`, `"Count":2`, 1))
		h.Create("sweep", waits(`,"ddocker.time":"2h"`))
		w.As("carol", "member")
		h.Create("eval", waits(""))
		h.Want(http.StatusOK, `"Name":"sweep"`, wire.Get, "/ddocker/queue", "")
		h.Want(http.StatusOK, "It is 2nd in line, after eval: its owner has fewer GPUs.", wire.Get, "/ddocker/why/sweep", "")
		h.Want(http.StatusOK, `"Lacks":"1× GPU"`, wire.Get, "/ddocker/why/eval", "")
		h.Want(http.StatusOK, "It would run now, on host n2.", wire.Post, "/ddocker/why", asksGPUs(1))
		h.Want(http.StatusOK, "No host could run it", wire.Post, "/ddocker/why", asksGPUs(9))
		h.Want(http.StatusForbidden, "", wire.Post, "/ddocker/queue/sweep/first", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/queue/eval/first", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/eval/stop", "")
		if h.Want(http.StatusOK, "sweep", wire.Get, "/ddocker/queue", ""); w.Placement("eval").Turn != nil {
			t.Error("it was stopped, and still stands in line")
		}
		h.Want(http.StatusBadRequest, "write it like 90m, 8h or 3d", wire.Post, "/containers/eval/start?ddocker.time=soon", "")
	})
}

func TestWhySaysWhenStoppedContainersAreInTheWay(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Raise()
		w.PlugGPUs()
		h := w.Hosts[1]
		h.Create("old", strings.Replace(waits(""), `"Count":1`, `"Count":2`, 1))
		h.Want(http.StatusOK, `"Stopped":true`, wire.Post, "/ddocker/why", waits(""))
		h.Want(http.StatusOK, "Stopped containers keep their places until they are removed", wire.Post, "/ddocker/why", waits(""))
	})
}

// withFullHost plays a test while both GPUs of n1 are taken.
func withFullHost(t *testing.T, play func(w *apitest.World)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Raise()
		w.PlugGPUs()
		w.Hosts[1].Create("train", strings.Replace(waits(""), `"Count":1`, `"Count":2`, 1))
		play(w)
	})
}

func TestAQueuedContainerCanBeNamedWhileItsEngineCreatesIt(t *testing.T) {
	for _, request := range []struct {
		method, path string
		status       int
	}{
		{wire.Get, "/containers/eval/json", http.StatusOK},
		{wire.Post, "/containers/eval/stop", http.StatusNoContent},
		{wire.Post, "/containers/eval/kill?signal=INT", http.StatusNoContent},
		{wire.Post, "/containers/eval/rename?name=test", http.StatusNoContent},
		{wire.Del, "/containers/eval?force=1", http.StatusNoContent},
	} {
		t.Run(request.path, func(t *testing.T) {
			withFullHost(t, func(w *apitest.World) {
				w.Hosts[0].Twin.SetLatency(enginetest.Create, 3*time.Second)
				made := make(chan apitest.Answer, 1)
				go func() { made <- w.Hosts[1].Ask(wire.Post, "/containers/create?name=eval", waits("")) }()
				time.Sleep(time.Second)
				w.Hosts[1].Want(http.StatusOK, `"Name":"eval"`, wire.Get, "/ddocker/queue", "")
				w.Hosts[1].Want(request.status, "", request.method, request.path, "")
				if got := <-made; got.Status != http.StatusCreated {
					t.Errorf("the create got %+v", got)
				}
			})
		})
	}
}

func TestARemovalWaitsForACreateThatTriesAgain(t *testing.T) {
	withFullHost(t, func(w *apitest.World) {
		first := ledger.Reserve{Placement: "first-try", Name: "eval", Candidates: []string{"id-n1"}, Wait: true, Request: w.Placement("train").Request}
		if w.Propose(ledger.Command{Reserve: &first}); !w.Placement("eval").Waits() {
			t.Fatal("the first try is not queued")
		}
		removed := make(chan apitest.Answer, 1)
		go func() { removed <- w.Hosts[0].Ask(wire.Del, "/containers/eval?force=1", "") }()
		time.Sleep(time.Second)
		w.Propose(ledger.Command{Release: &ledger.Release{Placement: first.Placement}})
		time.Sleep(100 * time.Millisecond)
		w.Hosts[1].Create("eval", waits(""))
		if got := <-removed; got.Status != http.StatusNoContent || w.Placement("eval") != nil {
			t.Errorf("got %+v", got)
		}
	})
}
