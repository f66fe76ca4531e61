package objects_test

import (
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestDataStaysWhereItIsUnlessAnotherHostIsNamed(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Create("writer", apitest.BodyWithVolume("data"))
		node := w.Placement("writer").Node
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/writer", "")
		for i := range 3 {
			w.Hosts[i].Create("reader", apitest.BodyWithVolume("data"))
			if got := w.Placement("reader").Node; got != node {
				t.Errorf("the data is on %s, its reader on %s", node, got)
			}
			w.Hosts[i].Want(http.StatusNoContent, "", wire.Del, "/containers/reader", "")
		}
		apitest.WantList(t, "hosts with the volume", w.HostsWithObject("data"), node)
		other := map[bool]string{true: "n2", false: "n1"}[node == "id-n1"]
		w.Hosts[0].Want(http.StatusCreated, "volume data moves from host", wire.Post, "/containers/create?name=astray",
			`{"Image":"busybox","Labels":{"ddocker.node":"`+other+`"},"HostConfig":{"Binds":["data:/d"]}}`)
	})
}

func TestAVolumeIsMadeOnceAndShownWhenItIsMadeAgain(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		first := apitest.Read[apitest.VolumeRow](w, w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data","Labels":{"a":"b"}}`))
		for _, h := range w.Hosts {
			if again := apitest.Read[apitest.VolumeRow](w, h.Want(http.StatusCreated, `"a":"b"`, wire.Post, "/volumes/create", `{"name":"data"}`)); again != first {
				t.Errorf("the second create returns %+v", again)
			}
			apitest.WantList(t, "volumes", h.Volumes(), "data")
			h.Want(http.StatusOK, `"a":"b"`, wire.Get, "/volumes/data", "")
		}
		if got := w.HostsWithObject("data"); len(got) != 1 {
			t.Errorf("it is on %v", got)
		}
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Del, "/volumes/data", "")
		w.Hosts[2].Want(http.StatusNotFound, "no such volume", wire.Get, "/volumes/data", "")
		w.Hosts[2].Want(http.StatusNotFound, "no such volume", wire.Del, "/volumes/data", "")
		w.Hosts[2].Want(http.StatusCreated, "", wire.Post, "/volumes/create", "")
		nameless := apitest.Read[apitest.VolumeRow](w, w.Hosts[2].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{}`))
		if len(nameless.Name) != 64 {
			t.Errorf("the volume without a name is called %q", nameless.Name)
		}
	})
}

func TestACreatedVolumeIsToldOfAsAnInspectTellsOfIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for range 2 { // the first request creates the volume, the second finds it
			made := w.Hosts[0].Want(http.StatusCreated, `"Ddocker":`, wire.Post, "/volumes/create", `{"Name":"data"}`)
			if shown := w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/volumes/data", ""); shown.Body != made.Body {
				t.Errorf("create returns %s, inspect returns %s", made.Body, shown.Body)
			}
		}
	})
}

func TestAVolumeInUseStays(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("db", apitest.BodyWithVolume("data"))
		w.Hosts[1].Want(http.StatusConflict, "volume is in use", wire.Del, "/volumes/data", "")
		apitest.WantList(t, "volumes", w.Hosts[0].Volumes(), "data")
	})
}

func TestAVolumeThatAPersonMadeTiesToItsHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		if _, _, err := w.Hosts[1].Docker.CreateVolume(w.Context(), []byte(`{"Name":"old"}`)); err != nil {
			t.Fatal(err)
		}
		w.Hosts[0].Create("db", apitest.BodyWithVolume("old"))
		if got := w.Placement("db").Node; got != "id-n2" {
			t.Errorf("its container is on %s", got)
		}
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"old"}`)
		apitest.WantList(t, "hosts with the volume", w.HostsWithObject("old"), "id-n2")
	})
}

func TestAVolumeMadeWithAContainerIsKnownAtOnce(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("db", apitest.BodyWithVolume("data"))
		node := w.Placement("db").Node
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/db", "")
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Del, "/volumes/data", "")
		time.Sleep(5 * time.Minute)
		apitest.WantList(t, "volumes", w.Hosts[0].Volumes())
		apitest.WantList(t, "things of "+node, w.Host(node).ObjectNames())
	})
}

func TestAVolumeIsTiedToNoHostByAContainerThatCameToNothing(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		peer := w.Hosts[0].API.Cfg.Peer
		w.Hosts[0].API.Cfg.Peer = func(id string) http.RoundTripper {
			if id == "id-n2" {
				return apitest.Unplugged{}
			}
			return peer(id)
		}
		body := strings.Replace(apitest.BodyWithVolume("data"), `"HostConfig"`, `"Labels":{"ddocker.node":"n2"},"HostConfig"`, 1)
		w.Hosts[0].Want(http.StatusServiceUnavailable, "cannot be reached", wire.Post, "/containers/create?name=db", body)
		w.Hosts[0].API.Cfg.Peer = peer
		w.Hosts[0].Create("db", strings.Replace(body, "n2", "n1", 1))
		apitest.WantList(t, "hosts with the volume", w.HostsWithObject("data"), "id-n1")
	})
}

func TestACreateIsRefusedSoonWhereItsVolumesHostHangs(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("db", strings.Replace(apitest.BodyWithVolume("data"), `"HostConfig"`, `"Labels":{"ddocker.node":"n2"},"HostConfig"`, 1))
		w.Hosts[1].Twin.Hang()
		w.Hosts[0].Want(http.StatusOK, "Host down", wire.Get, "/containers/json?all=1", "") // noticed
		began := time.Now()
		w.Hosts[0].Want(http.StatusServiceUnavailable, "n2", wire.Post, "/containers/create?name=more", apitest.BodyWithVolume("data"))
		// In this test gossip does not tell the planner which hosts cannot be reached, so it tries three
		// times.
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it took %v", took)
		}
		w.Hosts[1].Twin.Unhang()
		time.Sleep(time.Minute)
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "db")
	})
}

func TestAPortAtANodesAddressIsPublishedThere(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		var ip string
		w.Log.Replica().View(func(l *ledger.Ledger) { ip, _, _ = net.SplitHostPort(l.Node("id-n3").Address) })
		w.Hosts[0].Create("web", `{"Image":"busybox","HostConfig":{"PortBindings":{"80/tcp":[{"HostIp":"`+ip+`","HostPort":"8080"}]}}}`)
		if got := w.Placement("web").Node; got != "id-n3" {
			t.Errorf("it is on %s", got)
		}
	})
}

// Only the host's engine knows of files that someone put into the volume on that host.
func TestAVolumeWithFilesOfItsHostDrawsItsFirstContainerThere(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		home := w.HostsWithObject("data")[0]
		w.Host(home).FillVolume("data")
		w.CreatePinned("busy", home[len("id-"):], 2)
		w.Hosts[0].Create("db", apitest.BodyWithVolume("data"))
		if got := w.Placement("db").Node; got != home {
			t.Errorf("the files are on %s, their reader on %s", home, got)
		}
	})
}

func TestAFirstContainerOnAnotherHostNeverLeavesTheFilesOfItsVolumeBehind(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		home := w.HostsWithObject("data")[0]
		w.Host(home).FillVolume("data")
		other := map[bool]string{true: "n2", false: "n1"}[home == "id-n1"]
		body := `{"Image":"busybox","Labels":{"ddocker.node":"` + other + `"},"HostConfig":{"Binds":["data:/d"]}}`
		w.Hosts[0].Want(http.StatusCreated, "volume data (1B) moves from host", wire.Post, "/containers/create", body)
	})
}

func TestAVolumeWithFilesIsNotRemovedWhereItIsOfNoUse(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		home := w.HostsWithObject("data")[0]
		other := map[bool]string{true: "n2", false: "n1"}[home == "id-n1"]
		// The files come after the reservation.
		w.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "p1", Name: "db", Image: "busybox", Volumes: []string{"data"}, Candidates: []string{"id-" + other}}})
		w.Host(home).FillVolume("data")
		time.Sleep(5 * time.Minute)
		apitest.WantList(t, "things of "+home, w.Host(home).ObjectNames(), "data")
	})
}

// By default an engine's prune removes only volumes without a name, which it knows by a label.
func TestVolumeWithoutNameIsMarked(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(201, `"Labels":{"a":"b","com.docker.volume.anonymous":"","ddocker.owner":"alice"}`, wire.Post, "/volumes/create", `{"Labels":{"a":"b"}}`)
		h.Want(201, `"Labels":{"com.docker.volume.anonymous":"","ddocker.owner":"alice"}`, wire.Post, "/volumes/create", "")
		h.Want(400, "read Labels", wire.Post, "/volumes/create", `{"Labels":["a"]}`)
	})
}

func TestLabelsAreTheSameInListAndInspection(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const labels = `"Labels":{"a":"b","ddocker.owner":"alice"}`
		h := w.Hosts[0]
		h.Want(http.StatusCreated, labels, wire.Post, "/volumes/create", `{"Name":"data","Labels":{"a":"b"}}`)
		h.Want(http.StatusCreated, labels, wire.Post, "/volumes/create", `{"Name":"copy","Labels":{"a":"b","ddocker.owner":"bob"}}`)
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop","Driver":"","Labels":{"a":"b"}}`)
		for _, path := range []string{"/volumes", "/volumes/data", "/volumes/copy", "/networks", "/networks/shop"} {
			h.Want(http.StatusOK, labels, wire.Get, path, "")
		}
		home := w.Host(w.HostsWithObject("shop")[0])
		home.Fail()
		if h == home {
			h = w.Hosts[1]
		}
		h.Want(http.StatusOK, `"Name":"shop"`, wire.Get, "/networks?filters="+url.QueryEscape(`{"driver":["bridge"]}`), "")
	})
}
