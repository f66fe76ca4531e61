package blackbox

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// withFullHost plays a test while both GPUs of n1 are taken.
func withFullHost(t *testing.T, play func(w *apitest.World)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Hosts[1].Create("train", apitest.BodyWithGPUs(2, inQueue, ""))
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
				go func() { made <- w.Hosts[1].Ask(wire.Post, "/containers/create?name=eval", oneWaiting) }()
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
		w.Hosts[1].Create("eval", oneWaiting)
		if got := <-removed; got.Status != http.StatusNoContent || w.Placement("eval") != nil {
			t.Errorf("got %+v", got)
		}
	})
}

func TestARemovalFollowsAContainerThatADispatchRecreates(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		holder, asked := w.Hosts[0], w.Hosts[1]
		asked.Create("first", oneWaiting)
		asked.Create("second", oneWaiting)
		old := asked.Create("eval", oneWaiting)
		holder.Twin.SetLatency(enginetest.Create, 6*time.Second) // longer than a removal waits for a dispatch
		asked.Want(http.StatusNoContent, "", wire.Del, "/containers/second?force=1", "")
		w.Settle()
		holder.Peers.Proxy = func(r *http.Request) (*url.URL, error) {
			if r.Method == wire.Del {
				time.Sleep(3 * time.Second) // the recreate ends while the request is under way
			}
			return nil, nil
		}
		w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement("eval").ID, Candidates: []string{holder.ID}}})
		time.Sleep(time.Second)
		if p := w.Placement("eval"); !p.Dispatched() || p.Container != old {
			t.Fatalf("eval is not being recreated: %+v", p)
		}
		asked.Want(http.StatusNoContent, "", wire.Del, "/containers/eval?force=1", "")
		w.Settle()
		apitest.WantList(t, "the containers of n1", holder.ContainerNames(), "first")
	})
}
