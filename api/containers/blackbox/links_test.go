package blackbox

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

func TestALinkIsRemovedByItsNames(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", "member")
		h.Create("db", apitest.BodyOn("n2"))
		h.Create("web", apitest.BodyOn("n2"))
		w.As("carol", "member")
		h.Create("other", apitest.BodyOn("n2"))
		removed := ""
		engine := w.Hosts[1].Docker.RoundTripper()
		w.Hosts[1].API.Local.Proxy = wire.Forward(apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			if path, ok := strings.CutSuffix(r.URL.Path, "/web/data"); ok && r.Method == wire.Del {
				removed = path + "?" + r.URL.RawQuery
				return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody, Request: r}, nil
			}
			out := r.Clone(r.Context()) // an engine knows the container by this name, too
			out.URL.Path = strings.Replace(r.URL.Path, "/web/data", "/db", 1)
			return engine.RoundTrip(out)
		}), "the Docker Engine", h.API.Log, new(wire.Buffers))
		h.Want(http.StatusForbidden, "", wire.Del, "/containers/web/data?link=1", "")
		w.As("bob", "member")
		h.Want(http.StatusOK, `"/db"`, wire.Get, "/containers/web/data/json", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/data/start", "") // bob owns it, by any name
		if removed != "" {
			t.Errorf("carol removed %s", removed)
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/web/data?force=0&link=1&v=0", "")
		if removed != "/containers?force=0&link=1&v=0" {
			t.Errorf("the engine was asked to remove %q", removed)
		}
		for _, name := range []string{"db", "web"} {
			if w.Placement(name) == nil {
				t.Errorf("%s has no placement any more", name)
			}
		}
	})
}

func TestAnUnknownLinkIsRefusedInTheEnginesWords(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.Busybox)
		w.Hosts[0].Want(http.StatusNotFound, `"No such container: web/db"`, wire.Del, "/containers/web/db?link=1", "")
	})
}
