package blackbox

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/containers"
	"ddocker/api/wire"
)

// front is the create of the service front in the project shop. Only one container can have its
// port.
const front = `{"Image":"busybox","Labels":{"com.docker.compose.project":"shop","com.docker.compose.service":"front","com.docker.compose.container-number":"1"},
	"HostConfig":{"NetworkMode":"shop_default","NanoCpus":3000000000,"PortBindings":{"80/tcp":[{"HostPort":"8090"}]}}}`

func TestComposeRecreatesAContainerUnderAnotherName(t *testing.T) {
	for old, now := range map[string]string{"shop-front-1": "shop-front-1", "shop-front": "shop-front-1", "shop-front-1 ": "front", "a_b": "c_d"} {
		inShop(t, func(w *apitest.World) {
			old := strings.TrimSpace(old)
			id := w.Hosts[0].Create(old, front)
			w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/"+old+"/start", "")
			again := strings.Replace(front, `"Labels":{`, `"Labels":{"`+containers.LabelReplace+`":"`+old+`",`, 1)
			w.Hosts[1].Create(id[:12]+"_"+now, again)
			w.Hosts[1].Want(http.StatusNoContent, "", wire.Del, "/containers/"+id+"?force=1", "")
			w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/containers/"+id[:12]+"_"+now+"/rename?name="+now, "")
			w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/containers/"+now+"/start", "")
		})
	}
}

// docker-compose 1 renames the old container, and starts the new one before it removes the old
// one.
func TestDockerComposeOfOldRecreatesAContainer(t *testing.T) {
	for _, now := range []string{"shop_front_1", "front"} {
		inShop(t, func(w *apitest.World) {
			h := w.Hosts[1]
			old := h.Create("shop_front_1", front)
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+old+"/start", "")
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+old+"/rename?name="+old[:12]+"_shop_front_1", "")
			id := h.Create(now, front)
			h.Want(http.StatusConflict, "container "+now+" takes over the resources of container "+old[:12]+"_shop_front_1 on host", wire.Post, "/containers/"+id+"/start", "")
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+old+"/stop", "")
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+id+"/start", "")
			h.Want(http.StatusConflict, "container "+now+" takes over the resources of container "+old[:12]+"_shop_front_1 on host", wire.Post, "/containers/"+old+"/start", "")
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+old, "")
			other := strings.Replace(front, `service":"front`, `service":"back`, 1)
			h.Want(http.StatusServiceUnavailable, "", wire.Post, "/containers/create?name=back", other)
		})
	}
}

// Users and Portainer replace a container in this way: they stop and rename the old one, and run
// the new one.
func TestWhatDoesNotRunGivesItsPlaceToWhatIsMadeForIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		web := `{"Image":"busybox","HostConfig":{"NanoCpus":3000000000,"PortBindings":{"80/tcp":[{"HostPort":"8090"}]}}}`
		old := h.Create("web", web)
		at := w.Placement("web").Node
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/rename?name=web-old", "")
		beside := h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=beside", web) // the old one runs, so the new one goes elsewhere
		if at == "id-n1" && !strings.Contains(beside.Body, "port 8090 of host n1 is taken: this container answers at id-n2:8090, on host n2") {
			t.Errorf("it does not say where it answers: %s", beside.Body)
		}
		h.Want(http.StatusServiceUnavailable, "no host has", wire.Post, "/containers/create?name=third", web) // beside was never started, and keeps its place
		if got := w.Placement("beside").Node; got == at {
			t.Errorf("both are on %s", got)
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/beside", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web-old/stop", "")
		h.Create("web", web)
		if got := w.Placement("web").Node; got != at {
			t.Errorf("the new one is on %s, the old one was on %s", got, at)
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusConflict, "container web takes over the resources of container web-old on host", wire.Post, "/containers/web-old/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/stop", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web-old/start", "")
		h.Want(http.StatusConflict, "container web takes over", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+old+"?force=1", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
	})
}

func TestOfTwoThatHoldTheSameAndStartAtOnceOneRuns(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		web := `{"Image":"busybox","HostConfig":{"NanoCpus":3000000000,"PortBindings":{"80/tcp":[{"HostPort":"8090"}]}}}`
		h.Create("old", web)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/stop", "")
		h.Create("new", web)
		starts := make(chan apitest.Answer)
		for i, name := range []string{"old", "new"} {
			go func() { starts <- w.Hosts[i].Ask(wire.Post, "/containers/"+name+"/start", "") }()
		}
		var all []string
		for range 2 {
			r := <-starts
			all = append(all, fmt.Sprintf("%d %s", r.Status, r.Body))
		}
		slices.Sort(all)
		if !strings.HasPrefix(all[0], "204") || !strings.HasPrefix(all[1], "409") || !strings.Contains(all[1], "container new takes over the resources of container old on host") {
			t.Errorf("the two starts: %q", all)
		}
	})
}

// Watchtower replaces a container in this way: the inspection of the old one names its placement.
func TestARecreatedContainerOutOfItsInspectGoesWhereItWas(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		for range 5 {
			h.Create("web", `{"Image":"busybox"}`)
			was := w.Placement("web")
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/web", "")
			h.Create("web", `{"Image":"busybox","Labels":{"ddocker.placement":"`+was.ID+`"}}`)
			if got := w.Placement("web").Node; got != was.Node {
				t.Errorf("it was on %s, and is on %s", was.Node, got)
			}
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/web", "")
		}
	})
}
