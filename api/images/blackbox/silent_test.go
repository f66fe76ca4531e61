package blackbox

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	dockerimage "github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/settings"
)

func TestNothingIsAskedOfAnEngineThatIsKnownNotToAnswer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Hosts[1].Twin.AddImage("mine:1")
		w.Settle()
		h.Twin.Hang()
		w.Hosts[1].Twin.Hang()  // it would stand in
		time.Sleep(time.Minute) // until the cluster has noticed
		for _, path := range []string{
			"/images/create?fromImage=mine&tag=1", "/images/create?fromImage=none&tag=1", "/images/create?fromImage=none",
			"/images/create?fromSrc=-&repo=x", "/images/create?fromSrc=-", "/images/load",
		} {
			asked := time.Now()
			h.Want(http.StatusServiceUnavailable, `the Docker Engine of host n1 does not answer: see \"ddocker nodes\"`, wire.Post, path, "")
			if waited := time.Since(asked); waited > time.Second {
				t.Errorf("%s took %v", path, waited)
			}
		}
		asked := time.Now()
		if err := w.Hosts[1].API.Images.CopyImage(w.Context(), h.ID, w.LedgerImage("mine:1").ID, "mine:1"); err == nil || !strings.Contains(err.Error(), "the Docker Engine of host n1 does not answer") {
			t.Errorf("bring: %v", err)
		}
		if waited := time.Since(asked); waited > time.Second {
			t.Errorf("a bring took %v", waited)
		}
	})
}

func TestPruneLeavesAHungHostOut(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Create("web", apitest.BodyOn("n2"))
		id := apitest.Read[struct{ ID string }](w, w.Hosts[1].Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		w.Hosts[2].Twin.Hang()
		asked := time.Now()
		done := apitest.Read[images.Pruned](w, w.Hosts[0].Want(http.StatusOK, id, wire.Post, "/images/prune", ""))
		apitest.WantList(t, "hosts left out", done.Ddocker.Away, "n3")
		if waited := time.Since(asked); waited > 2*time.Second {
			t.Errorf("it took %v", waited)
		}
	})
}

func TestBringEndsWhenTheEngineOfItsHostFallsSilent(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for i, h := range w.Hosts { // to the host itself, and to another
			other := w.Hosts[1-i]
			other.Twin.AddImage("mine:1")
			w.Settle()
			w.Hosts[1].API.Local.Cfg.Images = apitest.SlowImages{Images: w.Hosts[1].Node.Images, Ended: make(chan error, 1)}
			w.Hosts[1].API.Cfg.Images = w.Hosts[1].API.Local.Cfg.Images
			ended := make(chan error, 1)
			go func() {
				ended <- h.API.Images.CopyImage(w.Context(), w.Hosts[1].ID, w.LedgerImage("mine:1").ID, "mine:1")
			}()
			time.Sleep(time.Second)
			w.Hosts[1].Twin.Hang()
			if err := <-ended; err == nil || !strings.Contains(err.Error(), "the Docker Engine of host n2 does not answer") {
				t.Errorf("bring: %v", err)
			}
			w.Hosts[1].Twin.Unhang()
			time.Sleep(time.Minute)
		}
	})
}

func TestHostThatBringsKnowsWhatItsAskerKnows(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, late := w.Hosts[0], w.Hosts[1]
		seen := &seenImages{Images: late.API.Local.Cfg.Images, on: late}
		late.API.Local.Cfg.Images = seen
		late.Replica.Lag()
		w.Configure(settings.Default())
		if err := h.API.Images.CopyImage(w.Context(), late.ID, "sha256:01", "mine:1"); err != nil || seen.index != uint64(w.Log.Len()) {
			t.Errorf("n2 knows the first %d of %d entries: %v", seen.index, w.Log.Len(), err)
		}
	})
}

// seenImages records how much of the log its host knows when it is asked to fetch an image.
type seenImages struct {
	local.Images
	on    *apitest.Host
	index uint64
}

func (s *seenImages) Bring(context.Context, string, string, disk.Purpose, func(image.Progress)) error {
	s.on.Replica.View(func(l *ledger.Ledger) { s.index = l.Index() })
	return nil
}

func TestPushNamesItsHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.AddImage("mine:1")
		w.Settle()
		for agent, h := range map[string]*apitest.Host{apitest.DockerCLI: w.Hosts[0], apitest.DockerPy: w.Hosts[1]} {
			text := w.Drain(h.CLI(agent).ImagePush(w.Context(), "mine:1", dockerimage.PushOptions{RegistryAuth: "e30="}))
			if !strings.HasPrefix(text, `{"status":"Pushing from host n2"}`+"\n"+`{"status":"The push refers to`) {
				t.Errorf("got %s", text)
			}
		}
	})
}
