package blackbox

import (
	"net/http"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// inRegistry runs play in a cluster of two hosts with the newest log version. The registry has
// reg:5000/app:1, and the first host has pulled it. First is the image's ID.
func inRegistry(t *testing.T, play func(w *apitest.World, first string)) {
	t.Helper()
	apitest.InWorld(t, 2, func(w *apitest.World) {
		first := w.Registry.Publish("reg:5000/app:1", []byte("first"))
		if text := w.Hosts[0].Pull("reg:5000/app:1", ""); !strings.Contains(text, "Downloaded newer image") {
			t.Fatal(text)
		}
		play(w, first)
	})
}

func TestPullBringsWhatIsNewerToTheWholeCluster(t *testing.T) {
	inRegistry(t, func(w *apitest.World, first string) {
		w.Hosts[1].Create("old", `{"Image":"reg:5000/app:1","Labels":{"ddocker.node":"n2"}}`)
		w.WantWords(w.Hosts[0].Pull("reg:5000/app:1", ""), "Status: Image is up to date for reg:5000/app:1")
		second := w.Registry.Publish("reg:5000/app:1", []byte("second"))
		w.WantWords(w.Hosts[1].Pull("reg:5000/app:1", ""), "Status: Downloaded newer image for reg:5000/app:1") // on the other host
		if i := w.ImageNamed("reg:5000/app:1"); i.ID != second || i.Owner != "alice" || !i.Registry {
			t.Errorf("the cluster has %+v, not %s", i, second)
		}
		for i, node := range []string{"n1", "n2"} {
			w.Hosts[1-i].Create("new"+node, `{"Image":"reg:5000/app:1","Labels":{"ddocker.node":"`+node+`"}}`)
			if p := w.Placement("new" + node); p.ImageID != second {
				t.Errorf("a container on %s uses image %s", node, p.ImageID)
			}
			if got := w.Hosts[i].ImageID("reg:5000/app:1"); got != second {
				t.Errorf("on %s the name means %s", node, got)
			}
			if w.Hosts[i].ImageID(first) == "" {
				t.Errorf("the old image is gone from %s", node)
			}
		}
		w.WantWords(w.Hosts[0].Pull("reg:5000/app:1", ""), "Status: Image is up to date for reg:5000/app:1")
	})
}

func TestPullSaysWhyItTakesTheClustersImage(t *testing.T) {
	inRegistry(t, func(w *apitest.World, first string) {
		w.Registry.Publish("reg:5000/app:1", []byte("second"))
		w.Registry.Unplug(true)
		w.WantWords(w.Hosts[1].Pull("reg:5000/app:1", ""), "Status: Using the cluster's image for reg:5000/app:1: its registry did not provide it: Get", "connection refused")
		w.Registry.Unplug(false)
		w.Caller = &fleet.Caller{Name: "bob", Role: ledger.Member}
		w.WantWords(w.Hosts[0].Pull("reg:5000/app:1", ""), "Status: Using the cluster's image for reg:5000/app:1: it belongs to alice, and only alice and admins")
		w.Caller = &fleet.Caller{Name: "carol", Role: ledger.Admin}
		w.Registry.RequireAuth("right")
		got := w.Hosts[0].Ask(wire.Post, "/v1.41/images/create?fromImage=reg:5000/app&tag=1", "")
		if got.Status != http.StatusNotFound || !strings.Contains(got.Body, "pull access denied") {
			t.Errorf("with wrong credentials: %+v", got)
		}
		if i := w.ImageNamed("reg:5000/app:1"); i.ID != first {
			t.Errorf("the cluster has %+v", i)
		}
		w.WantWords(w.Hosts[0].Pull("reg:5000/app:1", "right"), "Downloaded newer image")
		if i := w.ImageNamed("reg:5000/app:1"); i.ID == first || i.Owner != "alice" {
			t.Errorf("an admin's pull leaves %+v", i)
		}
	})
}

// Docker Hub limits how many images an address may pull per hour. Beyond the limit, the cluster's own
// image is used.
func TestALimitOfPullsIsNoMatterOfCredentials(t *testing.T) {
	for said, are := range map[string]bool{
		"toomanyrequests: You have reached your unauthenticated pull rate limit. https://www.docker.com/increase-rate-limit": false,
		"unauthorized: authentication required": true, "no basic auth credentials": true,
	} {
		if images.CredentialError.MatchString(said) != are {
			t.Errorf("%s: recognized as wrong credentials: %t", said, !are)
		}
	}
}

func TestAStrangersImageReplacesNoneThatWasMadeHere(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for name, do := range map[string]func(){
			"committed:1": func() {
				w.Hosts[0].Create("web", apitest.BodyOn("n2"))
				w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/commit?container=web&repo=committed&tag=1", "")
			},
			"built:1":  func() { w.Hosts[0].Build("t=built:1", "FROM busybox:latest\nRUN one") },
			"loaded:1": func() { w.Hosts[0].Load(w.Archive(map[string]string{"loaded:1": "one"})) },
		} {
			do()
			mine := w.ImageNamed(name).ID
			w.Registry.Publish(name, []byte("a stranger's"))
			for _, h := range w.Hosts {
				w.WantWords(h.Pull(name, ""), "Status: ")
			}
			if got := w.ImageNamed(name).ID; got != mine || mine == "" {
				t.Errorf("%s is %s, was %s", name, got, mine)
			}
		}
	})
}

func TestWhatWasPushedIsAskedFor(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Load(w.Archive(map[string]string{"reg:5000/mine:1": "mine"}))
		w.Drain(h.CLI(apitest.DockerCLI).ImagePush(w.Context(), "reg:5000/mine:1", image.PushOptions{RegistryAuth: "e30="}))
		if i := w.ImageNamed("reg:5000/mine:1"); !i.Registry || i.Owner != "alice" {
			t.Errorf("the cluster has %+v", i)
		}
		newer := w.Registry.Publish("reg:5000/mine:1", []byte("newer"))
		w.WantWords(w.Hosts[1].Pull("reg:5000/mine:1", ""), "Downloaded newer image")
		if got := w.ImageNamed("reg:5000/mine:1").ID; got != newer {
			t.Errorf("it is %s", got)
		}
	})
}

func TestPullOfAllTagsMovesTheirNames(t *testing.T) {
	inRegistry(t, func(w *apitest.World, first string) {
		second, other := w.Registry.Publish("reg:5000/app:1", []byte("second")), w.Registry.Publish("reg:5000/app:2", []byte("other"))
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/v1.41/images/create?fromImage=reg:5000/app", "")
		for name, want := range map[string]string{"reg:5000/app:1": second, "reg:5000/app:2": other} {
			if i := w.ImageNamed(name); i.ID != want || i.Owner != "alice" {
				t.Errorf("%s is %+v, want %s", name, i, want)
			}
		}
	})
}

// If a name moves to another image, the old image stays without a name, as with docker. Users can
// still go back to it by its ID.
func TestOnesOwnNamesMove(t *testing.T) {
	for what, move := range map[string]func(w *apitest.World, h *apitest.Host){
		"tag": func(w *apitest.World, h *apitest.Host) {
			h.Load(w.Archive(map[string]string{"new:1": "two"}))
			h.Want(http.StatusCreated, "", wire.Post, "/images/new:1/tag?repo=app&tag=1", "")
		},
		"load": func(w *apitest.World, h *apitest.Host) {
			w.WantWords(h.Load(w.Archive(map[string]string{"app:1": "two"})), `Loaded image: app:1`)
		},
	} {
		t.Run(what, func(t *testing.T) {
			apitest.InWorld(t, 3, func(w *apitest.World) {
				w.Hosts[0].Load(w.Archive(map[string]string{"app:1": "one"}))
				first := w.ImageNamed("app:1").ID
				w.Hosts[0].Create("old", `{"Image":"app:1","Labels":{"ddocker.node":"n3"}}`) // so that n3 has the image
				move(w, w.Hosts[1])
				second := w.ImageNamed("app:1").ID
				if second == first {
					t.Fatal("the name has not moved")
				}
				for i, node := range []string{"n1", "n2", "n3"} {
					w.Hosts[i].Create("new"+node, `{"Image":"app:1","Labels":{"ddocker.node":"`+node+`"}}`)
					if p := w.Placement("new" + node); p.ImageID != second || w.Hosts[i].ImageID("app:1") != second {
						t.Errorf("a container on %s uses image %s", node, p.ImageID)
					}
				}
				w.Settle()
				apitest.WantList(t, "hosts that have the older one", w.HostsWithImage(first), "n1", "n3")
				w.Hosts[2].Want(http.StatusCreated, "", wire.Post, "/images/"+first+"/tag?repo=app&tag=1", "")
				if got := w.ImageNamed("app:1").ID; got != first {
					t.Errorf("after going back to the first image the name means %s", got)
				}
				w.Caller = &fleet.Caller{Name: "bob", Role: ledger.Admin}
				w.Hosts[0].Want(http.StatusConflict, "It belongs to alice", wire.Post, "/images/"+second+"/tag?repo=app&tag=1", "")
			})
		})
	}
}
