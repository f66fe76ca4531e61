package blackbox

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/wire"
)

func TestAnImageOfAnotherPlatformIsRefusedAsTheEngineDoes(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for i, node := range []string{"n1", "n2"} { // here, and elsewhere
			path := fmt.Sprintf("/v1.41/containers/create?name=box%d&platform=", i)
			w.Hosts[0].Want(http.StatusNotFound, "does not match the specified platform: wanted linux/arm64, actual: linux/amd64", wire.Post, path+"linux%2Farm64", apitest.BodyOn(node))
			if w.Placement(fmt.Sprint("box", i)) != nil {
				t.Errorf("a place on %s is still reserved", node)
			}
			w.Hosts[0].Want(http.StatusCreated, "", wire.Post, path+"linux%2Famd64", apitest.BodyOn(node))
		}
	})
}

func TestAContainerGoesToAHostOfItsImagesOwnPlatform(t *testing.T) {
	apitest.InWorld(t, 4, func(w *apitest.World) {
		h := w.Hosts[0]
		speak := func(machines ...string) {
			h.API.Hosts.Mu.Lock()
			defer h.API.Hosts.Mu.Unlock()
			for i, machine := range machines {
				h.API.Hosts.Versions[w.Hosts[i].ID] = fleet.APIRange{Oldest: "1.12", Newest: "1.41", Machine: machine}
			}
		}
		mixed, all := []string{"arm64", "amd64", "arm64", "amd64"}, []string{"id-n1", "id-n2", "id-n3", "id-n4"}
		for _, c := range []struct {
			platform string
			machines []string
			want     []string
		}{
			{"", mixed, []string{"id-n2", "id-n4"}}, // the platform of busybox
			{"linux/amd64", mixed, []string{"id-n2", "id-n4"}},
			{"linux/arm64", mixed, all}, // no host has it: those with the other platform refuse
			{"", []string{"amd64", "amd64", "amd64", "amd64"}, nil},
			{"linux/amd64", []string{"amd64", "amd64", "amd64", "amd64"}, nil},
			{"", []string{"amd64", "", "amd64", "amd64"}, nil}, // one host has not reported its processor
			{"no/such/thing/at/all", mixed, nil},
		} {
			speak(c.machines...)
			o := &containers.Order{Platform: c.platform}
			o.Reserve.Image = "busybox"
			h.API.Containers.PreferPlatform(w.Context(), o)
			var got []string
			for _, rule := range o.Reserve.Request.Prefer {
				got = append(got, rule.Hosts...)
			}
			apitest.WantList(t, "preferred for "+c.platform, got, c.want...)
		}
		speak("arm64", "arm64", "amd64", "arm64")
		for i := range 3 {
			name := fmt.Sprint("web", i)
			h.Create(name, apitest.Busybox)
			if p := w.Placement(name); p.Node != "id-n3" {
				t.Errorf("%s is on %s", name, p.Node)
			}
		}
	})
}

// An engine with containerd's store can have an image for several platforms.
func TestAContainerGoesWhereItsImageIsForThePlatform(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[1]
		engine := h.Docker.RoundTripper()
		h.API.Local.Proxy = wire.Forward(apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Query().Get("platform") != `{"architecture":"arm64","os":"linux"}` {
				return engine.RoundTrip(r)
			}
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"Os":"linux","Architecture":"arm64","Variant":"v8"}`)), Request: r}, nil
		}), "the Docker Engine", h.API.Log, new(wire.Buffers))
		for i := range 3 {
			o := &containers.Order{Platform: "linux/arm64"}
			o.Reserve.Image = "busybox"
			w.Hosts[i].API.Containers.PreferPlatform(w.Context(), o)
			if len(o.Reserve.Request.Prefer) != 1 {
				t.Fatalf("it prefers %v", o.Reserve.Request.Prefer)
			}
			apitest.WantList(t, "preferred", o.Reserve.Request.Prefer[0].Hosts, "id-n2")
		}
	})
}
