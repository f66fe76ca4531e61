package cluster_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestInfoSumsUpAndWarns(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[2].Fail()
		got := apitest.Read[struct {
			Name             string
			NCPU, Containers int
			NGoroutines, NFd int
			SystemStatus     [][2]string
			Warnings         []string
		}](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/info", ""))
		if got.Name != "n1" || got.NCPU != 8 || got.Containers != 1 || got.SystemStatus[2] != [2]string{"n3", "unreachable"} {
			t.Errorf("got %+v", got)
		}
		if got.NGoroutines < 1 || got.NFd < 1 {
			t.Errorf("the agent has %d goroutines and %d descriptors", got.NGoroutines, got.NFd)
		}
		apitest.WantList(t, "warnings", got.Warnings, "WARNING: host n3 is unreachable")
		w.Hosts[0].Want(http.StatusOK, `"Name":"ddocker"`, wire.Get, "/version", "")
		w.Hosts[0].Twin.Hang()
		w.Hosts[1].Twin.Hang() // it would stand in
		w.Hosts[0].Want(http.StatusBadGateway, "the Docker Engine of n1 does not answer", wire.Get, "/version", "")
	})
}

func TestPingTellsOfBuildersAndSwarmWhatTheOwnEngineDoes(t *testing.T) {
	for engine, want := range map[string][2]string{"20.10": {"", ""}, "29": {"2", "inactive"}} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			h := w.Hosts[0]
			way := h.Docker.RoundTripper()
			h.API.Local.Proxy = wire.Forward(apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
				resp, err := way.RoundTrip(r)
				if err == nil && engine == "29" {
					resp.Header.Set("Builder-Version", "2")
					resp.Header.Set("Swarm", "active/manager") // the cluster is not in a swarm, even if an engine is
				}
				return resp, err
			}), "the Docker Engine", h.API.Log, new(wire.Buffers))
			for _, method := range []string{wire.Get, wire.Head} {
				got := h.Want(http.StatusOK, "", method, "/_ping", "").Header
				if is := [2]string{got.Get("Builder-Version"), got.Get("Swarm")}; is != want {
					t.Errorf("with engine %s: %q", engine, is)
				}
			}
		})
	}
}

func TestInfoCountsWhatTheCallerSees(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("kim", ledger.Member)
		h.Create("kims", apitest.Busybox)
		w.As("lee", ledger.Member)
		h.Create("lees", apitest.Busybox)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/lees/start", "")
		h.Want(http.StatusOK, `"Containers":2,"ContainersPaused":0,"ContainersRunning":1,"ContainersStopped":1`, wire.Get, "/info", "")
		w.SetVisibility("own")
		h.Want(http.StatusOK, `"Containers":1,"ContainersPaused":0,"ContainersRunning":1,"ContainersStopped":0`, wire.Get, "/info", "")
	})
}
