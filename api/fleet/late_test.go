package fleet_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
)

// A plain engine on a busy machine answers late. So does the cluster, if no other engine can
// answer.
func TestALateEngineIsWaitedForWhereItAloneCanAnswer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n1"}}`)
		h.Twin.AddImage("mine:1")
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"net"}`)
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"vol"}`)
		w.Settle()
		for _, one := range w.Hosts {
			one.Twin.SetLatency(enginetest.Read, 1500*time.Millisecond) // longer than a list waits
		}
		h.API.Hosts.Mu.Lock()
		h.API.Hosts.Versions = map[string]fleet.APIRange{} // as after a start
		h.API.Hosts.Mu.Unlock()
		if got := h.Want(http.StatusOK, "OK", wire.Get, "/_ping", "").Header.Get("Api-Version"); got != "1.41" {
			t.Errorf("the first ping tells version %q", got)
		}
		h.Want(http.StatusOK, `"Name":"ddocker"`, wire.Get, "/version", "")
		h.Want(http.StatusOK, `"Name":"n1"`, wire.Get, "/info", "")
		h.Want(http.StatusOK, `"mine:1"`, wire.Get, "/images/mine:1/json", "")
		h.Ask(wire.Get, "/containers/json?all=1", "") // it leaves out the late hosts
		h.Want(http.StatusOK, `"/web"`, wire.Get, "/containers/web/json", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusOK, `"Name":"net"`, wire.Get, "/networks/net", "")
		h.Want(http.StatusOK, `"Name":"vol"`, wire.Get, "/volumes/vol", "")
	})
}

func TestALateEngineMakesContainersWhereThereIsNoOther(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Twin.SetLatency(enginetest.Read, 1500*time.Millisecond)
		h.Ask(wire.Get, "/containers/json?all=1", "")
		h.Create("web", apitest.Busybox)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
	})
}

// A list without the containers of a busy engine is wrong: clients would create them again.
func TestAListWaitsForABusyEngineAndNotForAStuckOne(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		busy := 40 * time.Second
		h.API.Cfg.Peer = func(id string) http.RoundTripper {
			return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
				if strings.HasSuffix(r.URL.Path, wire.PathContainers) {
					select {
					case <-time.After(busy):
					case <-r.Context().Done():
						return nil, r.Context().Err()
					}
				}
				return w.Peer(id).RoundTrip(r)
			})
		}
		for range 2 {
			apitest.WantList(t, "rows of a busy engine", apitest.FormatContainers(h.Ps("all=1")), "web on n2")
		}
		busy = time.Hour
		for i, want := range []time.Duration{fleet.ListLateness, fleet.Patience, fleet.Patience} {
			asked := time.Now()
			apitest.WantList(t, "rows of a stuck engine", apitest.FormatContainers(h.Ps("all=1")), "web on n2, unreachable")
			if took := time.Since(asked); took != want {
				t.Errorf("list %d took %v, want %v", i, took, want)
			}
			if !h.API.Hosts.Answers("id-n2") {
				t.Errorf("after list %d, a host that answers pings counts as silent", i)
			}
		}
		busy = 0
		apitest.WantList(t, "rows of an engine that was stuck", apitest.FormatContainers(h.Ps("all=1")), "web on n2")
		busy = 3 * time.Second
		apitest.WantList(t, "rows of a busy engine that was stuck", apitest.FormatContainers(h.Ps("all=1")), "web on n2")
	})
}

func TestAStopIsWaitedForAsLongAsItTakes(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for _, word := range []string{"stop", "restart"} {
			h := w.Hosts[0]
			name := "on-" + word
			h.Start(name, "n2")
			path := ""
			h.API.Cfg.Peer = func(id string) http.RoundTripper {
				return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
					if strings.HasSuffix(r.URL.Path, "/"+word) && r.URL.Query().Get("t") == "1500" {
						time.Sleep(25 * time.Minute)
						path = r.URL.Path
					}
					return w.Peer(id).RoundTrip(r)
				})
			}
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/"+word+"?t=1500", "")
			if path == "" {
				t.Errorf("%s was given up", word)
			}
		}
	})
}
