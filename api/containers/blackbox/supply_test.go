package blackbox

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

// "docker run --rm" waits for the removal before it shows why the start has failed.
func TestAStartThatTheHolderRefusesRemovesAContainerWithRm(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("brief", `{"Image": "busybox", "Labels": {"ddocker.node": "n2"}, "HostConfig": {"AutoRemove": true}}`)
		h.Create("lasting", apitest.BodyOn("n2"))
		status := http.StatusBadGateway
		h.API.Cfg.Peer = func(id string) http.RoundTripper {
			return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
				if !strings.HasSuffix(r.URL.Path, "/start") {
					return w.Peer(id).RoundTrip(r)
				}
				refusal := &wire.Recorder{Headers: http.Header{}}
				wire.Fail(refusal, status, "not now")
				return refusal.Response(r), nil
			})
		}
		h.Want(status, "not now", wire.Post, "/containers/brief/start", "")
		h.Want(http.StatusOK, "", wire.Get, "/containers/brief/json", "")

		status = http.StatusConflict
		for name, left := range map[string]int{"brief": http.StatusNotFound, "lasting": http.StatusOK} {
			h.Want(status, "not now", wire.Post, "/containers/"+name+"/start", "")
			h.Want(left, "", wire.Get, "/containers/"+name+"/json", "")
		}
	})
}
