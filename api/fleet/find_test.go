package fleet_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/containers"
	"ddocker/api/local"
	"ddocker/api/streams"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

func TestContainerIsFoundByNameIDAndPrefixFromEveryHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		db := w.Hosts[1].CreateOutside("db")
		for _, h := range w.Hosts {
			for _, ref := range []string{"web", id, id[:12], "n2/web", "id-n2/web"} {
				if got := h.Inspect(ref); got.ID != id {
					t.Errorf("%s is %s", ref, got.ID)
				}
			}
			if got := h.Inspect("db"); got.ID != db {
				t.Errorf("db is %s", got.ID)
			}
			h.Want(http.StatusNotFound, "No such container: nobody", wire.Get, "/containers/nobody/json", "")
			h.Want(http.StatusNotFound, "No such", wire.Get, "/containers/n1/web/json", "")
		}
	})
}

func TestContainerThatTheLedgerDoesNotKnowYetIsAskedFor(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Replica.Cut(true)
		w.Hosts[1].Replica.Cut(true)
		if status, _, err := w.Hosts[1].Docker.Create(w.Context(), "db", "", []byte(apitest.Busybox)); status != http.StatusCreated || err != nil {
			t.Fatal(status, err)
		}
		if got := w.Hosts[0].Inspect("db"); got.Name != "/db" {
			t.Errorf("got %+v", got)
		}
	})
}

func TestAmbiguousPrefixNamesThoseItCouldMean(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		first := map[byte]bool{}
		for i := 0; ; i++ { // of 17 IDs, two start with the same hexadecimal digit
			id := w.Hosts[0].Create(fmt.Sprintf("c%d", i), apitest.Busybox)
			if first[id[0]] {
				w.Hosts[1].Want(http.StatusBadRequest, "multiple IDs found with provided prefix: "+id[:1], wire.Get, "/containers/"+id[:1]+"/json", "")
				return
			}
			first[id[0]] = true
		}
	})
}

func TestStartStopAndRemoveGoToTheHolder(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		h.Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/web/start", "")
		h.Want(http.StatusNotModified, "", wire.Post, "/v1.41/containers/web/start", "")
		apitest.WantList(t, "those that run", apitest.FormatContainers(h.Ps("")), "web on n2")
		h.Want(http.StatusConflict, "You cannot remove a running container", wire.Del, "/containers/web", "")
		if w.Placement("web") == nil {
			t.Error("a refused removal frees the placement")
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/stop", "")
		h.Want(http.StatusNotModified, "", wire.Post, "/containers/web/stop", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/web", "")
		if w.Placement("web") != nil {
			t.Error("the placement is still held when the client hears of the removal")
		}
		h.Create("web", apitest.BodyOn("n1"))
	})
}

// spy records the removals that the node learns of before the client does.
type spy struct {
	local.Node
	told []string
}

func (s *spy) Removed(ctx context.Context, container string) error {
	s.told = append(s.told, container)
	return s.Node.Removed(ctx, container)
}

func (s *spy) ReleaseAbsent(ctx context.Context, container string) error {
	s.told = append(s.told, container)
	return s.Node.ReleaseAbsent(ctx, container)
}

func TestNoneRunsBesideTheOneThatItReplaces(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		all := `"HostConfig":{"NanoCpus":4000000000}`
		old := h.Create("web", `{"Image":"busybox",`+all+`}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		h.Create(old[:12]+"_web", `{"Image":"busybox","Labels":{"`+containers.LabelReplace+`":"web"},`+all+`}`)
		for _, verb := range []string{"start", "restart"} {
			h.Want(409, "takes over the resources of container web on host n1", wire.Post, "/containers/"+old[:12]+"_web/"+verb, "")
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/restart", "")
		h.Replica.Lag()
		other := w.Log.Replica()
		if _, _, err := other.Propose(w.Context(), ledger.Command{Release: &ledger.Release{Placement: w.Placement("web").ID}}); err != nil {
			w.Fatal(err)
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+old[:12]+"_web/restart", "")
	})
}

func TestRemovalIsToldToTheNodeOnceItHasHappened(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		s := &spy{Node: h.API.Local.Cfg.Node}
		h.API.Local.Cfg.Node = s
		id, gone := h.Create("web", apitest.Busybox), h.Create("gone", apitest.Busybox)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusConflict, "running container", wire.Del, "/containers/web", "")
		apitest.WantList(t, "told", s.told)
		h.Want(http.StatusNoContent, "", wire.Del, "/v1.41/containers/web?force=1", "")
		apitest.WantList(t, "told", s.told, id)
		local := h.API.Hosts.Transport(h.ID)
		for range 2 { // another node's view may be older
			req, err := http.NewRequestWithContext(w.Context(), wire.Del, "http://ddocker/containers/"+gone, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := local.RoundTrip(req); err != nil {
				t.Fatal(err)
			}
		}
		apitest.WantList(t, "told", s.told, id, gone, gone)
	})
}

func TestRemovalOfAContainerThatHasGoneFreesIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[0].Replica.Lag()
		if err := w.Hosts[1].Docker.Remove(w.Context(), id, false, false); err != nil {
			t.Fatal(err)
		}
		w.Hosts[0].Want(http.StatusNotFound, "No such container", wire.Del, "/containers/web", "")
		w.Hosts[0].Create("web", apitest.BodyOn("n1"))
	})
}

func TestContainerThatRemovesItselfFreesItsNameAtOnce(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for range 4 {
			w.Hosts[0].Create("web", `{"Image":"busybox","Cmd":["true"],"Labels":{"ddocker.node":"n2"},"HostConfig":{"AutoRemove":true}}`)
			w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
			synctest.Wait()
		}
	})
}

func TestDeadHolderIsNamed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[1].Fail()
		for _, request := range [][2]string{{wire.Get, "top"}, {wire.Post, "wait"}, {wire.Post, "start"}, {wire.Post, "exec"}, {wire.Post, "rename?name=www"}} {
			w.Hosts[0].Want(http.StatusServiceUnavailable, "container web is on host n2, which does not answer", request[0], "/containers/web/"+request[1], "")
		}
		w.Hosts[0].Want(http.StatusServiceUnavailable, "host n2, which does not answer", wire.Del, "/containers/web", "")
		w.Hosts[0].Want(http.StatusServiceUnavailable, "host n2, which does not answer", wire.Post, "/commit?container=web&repo=x", "")
	})
}

func TestContainerThatIsBeingMadeSaysSo(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.SetLatency(enginetest.Create, time.Minute)
		made := make(chan apitest.Answer, 1)
		go func() { made <- w.Hosts[0].Ask(wire.Post, "/containers/create?name=web", apitest.BodyOn("n2")) }()
		synctest.Wait()
		w.Hosts[0].Want(http.StatusConflict, "container web is still being created on host n2", wire.Get, "/containers/web/json", "")
		if got := <-made; got.Status != http.StatusCreated {
			t.Errorf("got %+v", got)
		}
	})
}

// A node whose replica is behind may know a container only from the container's engine.
func TestRenameWaitsForWhatThisReplicaLacks(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Replica.Lag()
		id := w.Hosts[1].Create("web", apitest.BodyOn("n2"))
		h.Replica.Cut(true)
		if got := h.Ask(wire.Post, "/containers/"+id+"/rename?name=www", ""); got.Status < 500 {
			t.Errorf("without a leader: %+v", got)
		}
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "web")
		h.Replica.Cut(false)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+id+"/rename?name=www", "")
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "www")
		w.Hosts[1].Want(http.StatusOK, `"/www"`, wire.Get, "/containers/www/json", "")
	})
}

func TestRenameIsTheLedgersAndTheEngines(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		h.Create("db", apitest.BodyOn("n1"))
		w.Hosts[1].CreateOutside("old")
		h.Replica.Lag()
		var names []string
		h.Replica.Before(func(c ledger.Command) {
			if c.Rename != nil {
				names = append(names, c.Rename.Name)
			}
		})
		w.Hosts[1].Create("mine", apitest.BodyOn("n2"))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/mine/rename?name=yours", "")
		apitest.WantList(t, "names that the ledger was asked for", names, "yours")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/yours", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/rename?name=%2Fwww", "")
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "old", "www")
		apitest.WantList(t, "names that the ledger was asked for", names, "yours", "www")
		h.Want(http.StatusConflict, "already in use", wire.Post, "/containers/www/rename?name=db", "")
		h.Want(http.StatusConflict, "already in use", wire.Post, "/containers/old/rename?name=db", "")
		h.Want(http.StatusBadRequest, "Invalid container name", wire.Post, "/containers/www/rename?name=-", "")
		h.Want(http.StatusBadRequest, "same name", wire.Post, "/containers/www/rename?name=www", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/rename?name=new", "")
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "new", "www")
		h.Create("web", apitest.Busybox)
	})
}

func TestRenameThatTheEngineRefusesIsTakenBack(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		w.Hosts[1].Replica.Cut(true)
		if status, _, err := w.Hosts[1].Docker.Create(w.Context(), "www", "", []byte(apitest.Busybox)); status != http.StatusCreated || err != nil {
			t.Fatal(status, err)
		}
		h.Want(http.StatusConflict, "Error when allocating new name", wire.Post, "/containers/web/rename?name=www", "")
		if p := w.Placement("web"); p == nil || p.Name != "web" {
			t.Errorf("the ledger has %+v", p)
		}
	})
}

func TestExecSessionIsFoundFromEveryHost(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n3"))
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		made := w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/containers/web/exec", `{"Cmd":["true"]}`)
		id := apitest.Read[struct{ ID string }](w, made).ID
		for _, h := range w.Hosts { // the second has never heard of it
			h.Want(http.StatusOK, id, wire.Get, "/exec/"+id+"/json", "")
		}
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/exec/"+id+"/start", `{"Detach":true}`)
		w.Hosts[1].Want(http.StatusNotFound, "No such exec instance: x1", wire.Get, "/exec/x1/json", "")
		w.Hosts[0].Want(http.StatusConflict, "is not running", wire.Post, "/containers/"+w.CreateStopped()+"/exec", `{"Cmd":["true"]}`)
	})
}

func TestOldExecSessionsAreForgotten(t *testing.T) {
	var e streams.Execs
	for i := range streams.MaxExecs + 1 {
		e.Put(fmt.Sprint(i), streams.Session{Node: "n1", Container: "web"})
	}
	if e.Get("0").Node != "" || e.Get("1").Node != "n1" || len(e.Sessions) != streams.MaxExecs || len(e.Order) != streams.MaxExecs {
		t.Errorf("%d sessions of %d", len(e.Sessions), len(e.Order))
	}
}
