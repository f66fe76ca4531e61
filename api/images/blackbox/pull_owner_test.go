package blackbox

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// unnaming is a node whose NameImage fails.
type unnaming struct {
	local.Images
	err error
}

func (u unnaming) NameImage(context.Context, string, ledger.Image) error { return u.err }

func TestPullThatFailsLeavesNoImageWithoutAnOwner(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(h *apitest.Host)
		owner string // empty if the image must be gone
	}{
		"the engine fails after it has tagged":  {func(h *apitest.Host) { h.Twin.FailAfterSuccess(enginetest.Pull) }, "bob"},
		"the engine tags after the client left": {func(h *apitest.Host) { h.Twin.SetLatency(enginetest.Pull, 2500*time.Millisecond) }, "bob"},
		"the log does not answer": {func(h *apitest.Host) {
			h.API.Cfg.Images = unnaming{h.Node.Images, context.DeadlineExceeded}
		}, "bob"},
		"the log refuses the name": {func(h *apitest.Host) {
			h.API.Cfg.Images = unnaming{h.Node.Images, &ledger.Refusal{Code: ledger.Conflict, Message: "taken"}}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				h := w.Hosts[0]
				w.Registry.Publish("private:1")
				w.As("bob", ledger.Member)
				h.Twin.SetLatency(enginetest.Read, 100*time.Millisecond) // so that the pull ends before the node has seen the tag
				c.fault(h)
				ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
				defer cancel()
				if r, err := h.CLI(apitest.DockerCLI).ImagePull(ctx, "private:1", image.PullOptions{}); err == nil {
					io.Copy(io.Discard, r) // its error is that of the pull
					r.Close()
				}
				time.Sleep(5 * time.Minute)
				w.Settle()
				switch i := w.LedgerImage("private:1"); {
				case c.owner == "" && (i != nil || h.ImageID("private:1") != ""):
					t.Errorf("the ledger has %+v, the engine %q", i, h.ImageID("private:1"))
				case c.owner != "" && (i == nil || i.ID == "" || i.Owner != c.owner):
					t.Errorf("the ledger has %+v, want an image of %s", i, c.owner)
				}
			})
		})
	}
}

func TestPullOfAllTagsIsTheCallersWhileAnotherUserBuilds(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Registry.Publish("private:1")
		w.Registry.Publish("private:2")
		endBuild := h.OpenBuild("")
		defer func() { _ = endBuild("") }() // it has built nothing
		w.As("bob", ledger.Member)
		h.Want(http.StatusOK, "Downloaded newer image", wire.Post, "/images/create?fromImage=private", "")
		for _, name := range []string{"private:1", "private:2"} {
			if i := w.LedgerImage(name); i == nil || i.ID == "" || i.Owner != "bob" {
				t.Errorf("the ledger has %+v for %s", i, name)
			}
		}
	})
}

// stalled is the answer to a client that reads nothing for a while.
type stalled struct {
	*httptest.ResponseRecorder
	once  sync.Once
	stall func()
}

func (s *stalled) Write(p []byte) (int, error) {
	s.once.Do(s.stall)
	return s.ResponseRecorder.Write(p)
}

func TestPullOfAllTagsIsTheCallersWhenTheEngineIsAhead(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		apitest.InWorld(t, 1, func(w *apitest.World) {
			h := w.Hosts[0]
			names := []string{"private:1", "private:2", "private:3"}
			for _, name := range names {
				w.Registry.Publish(name)
			}
			endBuild := h.OpenBuild("")
			defer func() { _ = endBuild("") }() // it has built nothing
			w.As("bob", ledger.Member)
			ctx, cancel := context.WithCancel(w.Context())
			defer cancel()
			h.API.ServeHTTP(&stalled{ResponseRecorder: httptest.NewRecorder(), stall: func() {
				h.Want(http.StatusOK, "", wire.Get, "/images/json", "") // publishes the names of builds
				time.Sleep(2 * time.Minute)
				if leaves {
					cancel()
				}
			}}, httptest.NewRequestWithContext(ctx, wire.Post, "/images/create?fromImage=private", nil))
			w.Settle()
			for _, name := range names {
				if i := w.LedgerImage(name); i == nil || i.ID == "" || i.Owner != "bob" {
					t.Errorf("client leaves: %v: the ledger has %+v for %s", leaves, i, name)
				}
			}
		})
	}
}

// outbuilt is a node on whose engine a build takes the name just before NameImage.
type outbuilt struct {
	local.Images
	twin *enginetest.Twin
}

func (o outbuilt) NameImage(ctx context.Context, claim string, i ledger.Image) error {
	o.twin.AddLayered(i.Name, []byte("built"))
	return o.Images.NameImage(ctx, claim, i)
}

func TestRefusedPullLeavesAnImageThatHasTakenItsName(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Registry.Publish("app:1")
		h.Twin.SetLatency(enginetest.Read, 100*time.Millisecond)
		h.API.Cfg.Images = outbuilt{h.Node.Images, h.Twin}
		h.Ask(wire.Post, "/images/create?fromImage=app&tag=1", "")
		if h.ImageID("app:1") == "" {
			t.Error("the built image was removed")
		}
	})
}

func TestImagePulledByItsDigestIsThePullersAlone(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Registry.Publish("private:1")
		w.Registry.RequireAuth(login)
		w.As("kim@lab.example", ledger.Member)
		_, rest, _ := strings.Cut(h.Pull("private:1", login), "Digest: ")
		digest := rest[:len("sha256:")+64]
		h.Want(http.StatusOK, "", wire.Del, "/images/private:1", "")
		body := `{"Image":"private@` + digest + `"}`
		h.Pull("private@"+digest, login)
		h.Create("web", body)
		w.As("bob", ledger.Member)
		h.Want(http.StatusNotFound, "No such image", wire.Post, "/containers/create", body)
		if list := h.Want(http.StatusOK, "", wire.Get, "/images/json", "").Body; strings.Contains(list, "private") {
			t.Errorf("bob lists %s", list)
		}
		h.Pull("private@"+digest, login)
		h.Create("his", body)
	})
}

func TestBaseThatABuilderPullsIsHiddenWhileItBuilds(t *testing.T) {
	for on, query := range []string{"t=app:1", "t=app:1&networkmode=shop"} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			h := w.Hosts[0]
			w.SetVisibility("own")
			w.As("bob", ledger.Member)
			h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop"}`)
			h.Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NetworkMode":"shop"}}`)
			w.Hosts[on].Twin.SetLatency(enginetest.Commit, time.Minute)
			built := make(chan string)
			go func() { built <- h.Build(query, "FROM private:1 AS first\nFROM first\nCOPY --from=absent:1 a a\n") }()
			time.Sleep(time.Second)
			w.Hosts[on].Twin.AddLayered("private:1", []byte("private")) // as the builder's pull does
			w.Settle()
			if i := w.LedgerImage("private:1"); i == nil || i.Owner != "bob" || w.LedgerImage("first:latest") != nil {
				t.Errorf("the ledger has %+v for the base and %+v for the stage", i, w.LedgerImage("first:latest"))
			}
			w.WantWords(<-built, "Successfully")
			if i := w.LedgerImage("absent:1"); i != nil {
				t.Errorf("the ledger still has %+v", i)
			}
		})
	}
}
