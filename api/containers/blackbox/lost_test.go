package blackbox

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

func TestHolderThatCannotBeReachedFreesThePlacement(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.API.Cfg.Peer = func(string) http.RoundTripper { return apitest.Unplugged{} }
		h.Want(http.StatusServiceUnavailable, "host n2 cannot be reached", wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))
		if w.Placement("web") != nil {
			t.Error("the placement is still held")
		}
	})
}

func TestHolderThatBreaksOffMayHaveBegun(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.API.Cfg.Peer = func(string) http.RoundTripper { return brokenOff{w.Hosts[1].Peers} }
		h.Want(http.StatusServiceUnavailable, "the connection to host n2 broke off; see", wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))
		if w.Placement("web") == nil {
			t.Error("the placement is released though its container is there")
		}
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "web")
	})
}

// brokenOff is a transport that delivers changes and loses their answers.
type brokenOff struct{ to http.RoundTripper }

func (b brokenOff) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.to.RoundTrip(r)
	if r.Method != wire.Post {
		return resp, err
	}
	if err == nil {
		resp.Body.Close()
	}
	return nil, fmt.Errorf("connection reset: %w", context.Canceled)
}

func TestContainerIsMadeThoughItsClientHasGone(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].API.Cfg.Peer = func(string) http.RoundTripper { return slow{w.Hosts[1].Peers} }
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, wire.Post, "http://ddocker/containers/create?name=web", strings.NewReader(apitest.BodyOn("n2")))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		if resp, err := w.Hosts[0].Client.RoundTrip(req); err == nil {
			t.Fatal(resp.Status)
		}
		time.Sleep(time.Minute)
		if p := w.Placement("web"); p == nil || p.Container == "" {
			t.Errorf("the ledger has %+v", p)
		}
	})
}

// slow is a transport that delivers changes after two seconds.
type slow struct{ to http.RoundTripper }

func (s slow) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != wire.Post {
		return s.to.RoundTrip(r)
	}
	select {
	case <-time.After(2 * time.Second):
		return s.to.RoundTrip(r)
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestCreateIsNotSentIntoADeadConnection(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.API.Cfg.Peer = func(string) http.RoundTripper { return apitest.Deaf{} }
		asked := time.Now()
		h.Want(http.StatusServiceUnavailable, "host n2 cannot be reached", wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))
		if waited := time.Since(asked); waited > 3*time.Second {
			t.Errorf("it took %v", waited)
		}
		if w.Placement("web") != nil {
			t.Error("the placement is still held")
		}
	})
}
