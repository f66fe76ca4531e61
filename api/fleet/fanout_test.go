package fleet_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
)

// fanOuts returns the requests that may ask all hosts: every list and every prune in the table, and
// requests for things that no host has.
func fanOuts(t *testing.T) (requests []string) {
	for _, r := range apitest.Idle(t).Table {
		if r.Method == wire.Get && !strings.Contains(r.Path, "{}") || strings.HasSuffix(r.Path, "/prune") {
			requests = append(requests, r.Method+" "+r.Path)
		}
	}
	return append(requests, "GET /events?since=1&until=2", "GET /containers/json?all=1",
		"GET /containers/nobody/json", "GET /images/nobody/json", "GET /exec/nobody/json")
}

// A host that does not answer costs a client one bounded wait, whatever it requests. After that,
// the host is not asked until it answers a probe.
func TestHostThatDoesNotAnswerCostsEveryRequestOneWait(t *testing.T) {
	deaf := apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	})
	for how, away := range map[string]func(w *apitest.World){
		"hung": func(w *apitest.World) { w.Hosts[2].Twin.Hang() },
		"slow": func(w *apitest.World) { w.Hosts[2].Twin.SetLatency(enginetest.Read, 5*time.Second) },
		"dead": func(w *apitest.World) { w.Hosts[2].Fail() },
		"cut off": func(w *apitest.World) {
			synctest.Wait() // the handler of the last request may still read the field
			w.Hosts[0].API.Cfg.Peer = func(id string) http.RoundTripper {
				if id == "id-n3" {
					return deaf
				}
				return w.Peer(id)
			}
		},
	} {
		t.Run(how, func(t *testing.T) {
			for _, request := range fanOuts(t) {
				apitest.InWorld(t, 3, func(w *apitest.World) {
					w.Hosts[0].Create("there", apitest.BodyOn("n2"))
					w.Hosts[0].Create("away", apitest.BodyOn("n3"))
					method, path, _ := strings.Cut(request, " ")
					healthy, _ := w.Hosts[0].AskTimed(method, path)
					away(w)
					for i, limit := range []time.Duration{time.Second, 0, 0} {
						got, took := w.Hosts[0].AskTimed(method, path)
						if took > limit {
							t.Errorf("%s: request %d took %v", request, i, took)
						}
						if got.Status != healthy.Status {
							t.Errorf("%s: request %d: got %d %s, want %d as from healthy hosts", request, i, got.Status, got.Body, healthy.Status)
						}
						if path == "/containers/json?all=1" && strings.Count(got.Body, `"Host down"`) != 1 || path == "/info" && !strings.Contains(got.Body, `["n3","unreachable"]`) {
							t.Errorf("%s says %s", request, got.Body)
						}
					}
				})
			}
		})
	}
}
