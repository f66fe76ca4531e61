package fleet_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestAListOverAThousandNewConnectionsMissesNoHost(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		for i := range 1000 {
			w.Propose(ledger.Command{Register: &ledger.Register{Node: fmt.Sprint("id", i), Name: fmt.Sprint("host", i)}})
		}
		a, processor := w.Hosts[0].API, make(chan struct{}, 1)
		a.Cfg.Peer = func(string) http.RoundTripper {
			return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
				processor <- struct{}{}
				time.Sleep(2 * time.Millisecond) // the handshake
				<-processor
				return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, r.Context().Err()
			})
		}
		for _, answer := range a.Hosts.Each(w.Context(), "/containers/json", nil) {
			if answer.Err != nil {
				t.Fatalf("%s: %v", answer.Name, answer.Err)
			}
		}
	})
}

// hundredDeaf adds a hundred hosts that never answer, and counts the questions to them.
func hundredDeaf(w *apitest.World) (asked *atomic.Int64) {
	a, asked := w.Hosts[0].API, new(atomic.Int64)
	about := a.Hosts.About(w.Context())
	for i := range 100 {
		w.Propose(ledger.Command{Register: &ledger.Register{Node: fmt.Sprint("id", i), Name: fmt.Sprint("host", i), About: about}})
	}
	a.Cfg.Peer = func(string) http.RoundTripper { asked.Add(1); return apitest.Deaf{} }
	return asked
}

func TestACreateNeedsNoAnswerOfAllHosts(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		asked, h := hundredDeaf(w), w.Hosts[0].API.Hosts
		h.AskServers(w.Context())
		speak, can := h.Speaking(w.Context(), "1.41"), h.Abilities(w.Context(), nil)
		if asked.Load() > 0 || len(speak) != 101 || string(wire.Raw(can["id7"])) != string(wire.Raw(can["id-n1"])) {
			t.Errorf("after %d questions it knows %d engines, and %+v", asked.Load(), len(speak), can["id7"])
		}
	})
}

func TestSilentHostsAreProbedAFewAtATime(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		asked, h := hundredDeaf(w), w.Hosts[0].API.Hosts
		for i := range 60 {
			h.NoteSilent(fmt.Sprint("id", i))
		}
		if time.Sleep(time.Minute); asked.Load() < 60 || asked.Load() > 300 {
			t.Errorf("%d probes in a minute", asked.Load())
		}
		h.NoteSilent("id-n1")
		if time.Sleep(3 * time.Second); !h.Answers("id-n1") {
			t.Error("a host that was late once waits behind them")
		}
	})
}
