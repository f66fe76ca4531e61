package blackbox

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/containers"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// service returns the body of a create as Compose sends it.
func service(project string, host string) string {
	return fmt.Sprintf(`{"Image":"busybox","Labels":{"com.docker.compose.project":"%s"},"HostConfig":{"NetworkMode":"%s_default"%s}}`, project, project, host)
}

const twoCores = `,"NanoCpus":2000000000`

// inShop runs play in a cluster of three hosts with four cores each. The project shop has a
// network on n1.
func inShop(t *testing.T, play func(w *apitest.World)) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.CreatePinned("busy2", "n2", 1)
		w.CreatePinned("busy3", "n3", 2)
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop_default","Labels":{"com.docker.compose.project":"shop"}}`)
		play(w)
	})
}

func TestAProjectMovesToTheHostThatHasCapacityForAllOfIt(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		first := w.Hosts[0].Create("db", service("shop", ``))
		if got := w.Placement("db").Node; got != "id-n1" {
			t.Fatalf("db is on %s", got)
		}
		w.Hosts[0].Want(http.StatusServiceUnavailable, "project shop is on host n1", wire.Post, "/containers/create?name=web", service("shop", `,"NanoCpus":4000000000`))
		w.FreeCapacity()
		w.Hosts[0].Create("web", service("shop", twoCores))
		w.Hosts[1].Create("job", service("shop", `,"NanoCpus":1000000000`))
		for _, name := range []string{"db", "web", "job"} {
			if got := w.Placement(name).Node; got != "id-n3" {
				t.Errorf("%s is on %s", name, got)
			}
		}
		// A client with the old ID still finds the container, and the old container is gone.
		in := apitest.Read[apitest.Inspection](w, w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/containers/"+first+"/json", ""))
		if in.Name != "/db" || in.ID == first {
			t.Errorf("the old ID leads to %+v", in)
		}
		w.Hosts[2].Want(http.StatusNoContent, "", wire.Post, "/containers/"+first+"/start", "")
		time.Sleep(2 * time.Minute)
		apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop_default"), "id-n3")
		apitest.WantList(t, "containers of the old host", w.Hosts[0].ContainerNames(), "busy1")
	})
}

func TestAProjectThatRunsStaysWhereItIs(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", `,"Binds":["/srv:/srv"]`))
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "")
		w.Hosts[0].Want(http.StatusServiceUnavailable, "project shop is on host n1", wire.Post, "/containers/create?name=web", service("shop", `,"NanoCpus":4000000000`))
		if got := w.Placement("db").Node; got != "id-n1" {
			t.Errorf("db is on %s", got)
		}
	})
}

func TestAContainerWithFilesOfItsOwnDoesNotMove(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", ``))
		w.Hosts[1].Want(http.StatusOK, "", wire.Put, "/containers/db/archive?path=/etc", string(apitest.TarOf(t, "app.conf", "x")))
		w.FreeCapacity()
		w.Hosts[0].Want(http.StatusServiceUnavailable, "project shop is on host n1", wire.Post, "/containers/create?name=web", service("shop", twoCores))
		if got := w.Placement("db").Node; got != "id-n1" {
			t.Errorf("db is on %s", got)
		}
	})
}

func TestAMoveToAHostThatCannotBeReachedLosesNothing(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", ``))
		p := w.Placement("db")
		w.Propose(ledger.Command{Move: &ledger.Move{Placements: []string{p.ID}, Candidates: []string{"id-n3"}}})
		if err := w.Hosts[0].Node.Abandon(w.Context(), p.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		apitest.WantList(t, "containers of the old host", w.Hosts[0].ContainerNames(), "db")
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "")
		apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop_default"), "id-n1")
	})
}

// If the move fails, the container is started on its old host, so it needs its resources there.
func TestWhatMovesHoldsItsOldPlaceUntilItIsGoneFromThere(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", twoCores))
		p := w.Placement("db")
		w.Propose(ledger.Command{Move: &ledger.Move{Placements: []string{p.ID}, Candidates: []string{"id-n3"}}})
		const rival = `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NanoCpus":3000000000}}`
		refused := func() {
			t.Helper()
			w.Hosts[1].Want(http.StatusServiceUnavailable, "cores", wire.Post, "/containers/create?name=rival", rival)
			w.Hosts[1].Want(http.StatusConflict, "already in use", wire.Post, "/containers/create?name=db", rival)
		}
		refused()
		if err := w.Hosts[0].Node.Abandon(w.Context(), p.ID); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			refused()
			time.Sleep(time.Minute)
		}
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "")
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Del, "/containers/db?force=1", "")
		time.Sleep(2 * time.Minute)
		w.Hosts[1].Create("rival", rival)
	})
}

// promising is a transport that delivers all requests except the create of db, which it answers
// with a success.
type promising struct{ to http.RoundTripper }

func (p promising) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != wire.Post || r.URL.Query().Get("name") != "db" {
		return p.to.RoundTrip(r)
	}
	r.Body.Close()
	answer := httptest.NewRecorder()
	answer.WriteHeader(http.StatusCreated)
	answer.WriteString(`{"Id":"feed"}`)
	return answer.Result(), nil
}

// The new host has made the container but not confirmed it in the ledger. If that host were
// removed from the cluster now, nobody would find the container, so the old one has to stay.
func TestWhatMovesIsRemovedWhenTheNewOneIsConfirmed(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", ``))
		w.FreeCapacity()
		peers := w.Hosts[0].API.Cfg.Peer
		w.Hosts[0].API.Cfg.Peer = func(node string) http.RoundTripper { return promising{peers(node)} }
		w.Hosts[0].Create("web", service("shop", twoCores))
		if p := w.Placement("db"); p.Node != "id-n3" || p.Container != "" {
			t.Fatalf("db is %+v", p)
		}
		time.Sleep(2 * time.Minute)
		apitest.WantList(t, "containers of the old host", w.Hosts[0].ContainerNames(), "busy1", "db")
	})
}

func TestAMoveWhoseAnswerGetsLostIsCarriedOutAllTheSame(t *testing.T) {
	for lost := range containers.MoveTries {
		inShop(t, func(w *apitest.World) {
			w.Hosts[0].Create("db", service("shop", ``))
			w.FreeCapacity()
			w.Hosts[0].LoseMoveAnswers(lost, nil)
			w.Hosts[0].Create("web", service("shop", twoCores))
			apitest.WantList(t, "containers of the old host", w.Hosts[0].ContainerNames(), "busy1")
			apitest.WantList(t, "containers of the new host", w.Hosts[2].ContainerNames(), "db", "web")
			w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "")
		})
	}
}

func TestWhatIsRemovedMeanwhileLeavesNobodyBehindOnTheMove(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", ``))
		w.Hosts[0].Create("cache", service("shop", ``))
		w.FreeCapacity()
		removed, other := "", w.Log.Replica()
		w.Hosts[0].LoseMoveAnswers(1, func(m *ledger.Move) {
			removed = m.Placements[0]
			other.Propose(w.Context(), ledger.Command{Release: &ledger.Release{Placement: removed}})
		})
		kept := "db"
		if w.Placement("db").ID < w.Placement("cache").ID { // a group is sorted by ID
			kept = "cache"
		}
		w.Hosts[0].Create("web", service("shop", twoCores))
		if p := w.Placement(kept); p == nil || p.ID == removed || p.Node != "id-n3" || p.Container == "" {
			t.Errorf("%s is %+v", kept, p)
		}
	})
}

func TestOfAMoveWithoutAnAnswerItIsSaidThatItIsNotKnown(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", ``))
		w.FreeCapacity()
		w.Hosts[0].LoseMoveAnswers(containers.MoveTries, nil)
		w.Hosts[0].Want(http.StatusServiceUnavailable, "may be moving to another one, see \\\"ddocker ps -a\\\"", wire.Post, "/containers/create?name=web", service("shop", twoCores))
		w.Hosts[0].Replica.Cut(false)
		apitest.WantList(t, "containers of the old host", w.Hosts[0].ContainerNames(), "busy1", "db")
	})
}

func TestAVolumeWithDataHoldsItsProject(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		body := service("shop", `,"Binds":["data:/data"]`)
		w.Hosts[0].Create("db", body)
		home := w.Placement("db").Node
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/db", "")
		w.Hosts[0].Create("db", body)
		if got := w.Placement("db").Node; got != home {
			t.Errorf("db went from %s to %s", home, got)
		}
		w.Hosts[0].Want(http.StatusServiceUnavailable, "is on host", wire.Post, "/containers/create?name=web", service("shop", `,"NanoCpus":9000000000`))
		if got := w.Placement("db").Node; got != home {
			t.Errorf("db went from %s to %s", home, got)
		}
	})
}

func TestFilesOfTheEntryHostDrawTheirProjectThere(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, net := range []string{"shop_default", "shop_back"} {
			w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"`+net+`","Labels":{"com.docker.compose.project":"shop"}}`)
		}
		w.Hosts[2].Create("db", `{"Image":"busybox","Labels":{"com.docker.compose.project":"shop"},"HostConfig":{"NetworkMode":"shop_back"}}`)
		w.Hosts[1].Create("web", service("shop", `,"Binds":["/srv:/srv"]`))
		if db, web := w.Placement("db").Node, w.Placement("web").Node; db != "id-n2" || web != "id-n2" {
			t.Errorf("db is on %s, web on %s", db, web)
		}
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/networks/shop_back/connect", `{"Container":"web"}`)
	})
}

func TestAGroupWithFilesInItsVolumesStaysWhereItIs(t *testing.T) {
	for name, test := range map[string]struct {
		host  string
		write func(w *apitest.World)
	}{
		"a named volume":           {`,"Binds":["data:/srv"]`, func(w *apitest.World) { w.CopyFile("db", "/srv") }},
		"a mount":                  {`,"Mounts":[{"Type":"volume","Source":"data","Target":"/srv"}]`, func(w *apitest.World) { w.CopyFile("db", "/srv") }},
		"a nameless volume":        {`,"Mounts":[{"Type":"volume","Target":"/srv"}]`, func(w *apitest.World) { w.CopyFile("db", "/srv") }},
		"by way of the engine":     {`,"Binds":["data:/srv"]`, func(w *apitest.World) { w.Hosts[0].DockerCopy("db", "/srv", "mine") }},
		"over a file of the image": {`,"Binds":["data:/srv/www"]`, func(w *apitest.World) { w.Hosts[0].DockerCopy("db", "/srv/www", "index.html") }},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(w *apitest.World) {
				for _, h := range w.Hosts {
					h.Twin.AddFile("busybox:latest", "srv/www/index.html", []byte("welcome"))
				}
				w.Settle()
				w.Hosts[0].Create("db", service("shop", test.host))
				test.write(w)
				w.FreeCapacity()
				w.Hosts[0].Want(http.StatusServiceUnavailable, "project shop is on host n1", wire.Post, "/containers/create?name=web", service("shop", twoCores))
				if got := w.Placement("db").Node; got != "id-n1" {
					t.Errorf("db is on %s", got)
				}
			})
		})
	}
}

func TestVolumesThatHaveOnlyWhatTheirImageGaveThemMove(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		for _, h := range w.Hosts {
			h.Twin.AddFile("busybox:latest", "srv/www/index.html", []byte("welcome"))
		}
		w.Settle()
		w.Hosts[0].Create("db", service("shop", `,"Binds":["data:/srv/www","empty:/x"],"Mounts":[{"Type":"volume","Target":"/srv"}]`))
		w.FreeCapacity()
		w.Hosts[0].Create("web", service("shop", twoCores))
		if got := w.Placement("db").Node; got != "id-n3" {
			t.Errorf("db is on %s", got)
		}
		time.Sleep(2 * time.Minute)
		apitest.WantList(t, "what the old host has", w.Hosts[0].ObjectNames())
		apitest.WantList(t, "volumes", w.HostsWithObject("data"), "id-n3")
	})
}

// The move is decided after all containers were checked for files, and before the copy arrives.
func TestACopyThatComesWhileItsContainerMovesIsNotLost(t *testing.T) {
	for name, late := range map[string]bool{"just before the move": false, "just after": true} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(w *apitest.World) {
				old := w.Hosts[0].Create("db", service("shop", `,"Binds":["data:/srv"]`))
				w.FreeCapacity()
				copied := 0
				other := w.Log.Replica()
				w.Hosts[0].Replica.Before(func(c ledger.Command) {
					if c.Move == nil || copied != 0 {
						return
					}
					if late {
						other.Propose(w.Context(), c)
						time.Sleep(time.Second)
					}
					// Like a request from a node that resolved the name earlier.
					r := httptest.NewRequest(wire.Put, "/containers/"+old+"/archive?path=/srv", bytes.NewReader(apitest.TarOf(t, "mine", "x")))
					answer := httptest.NewRecorder()
					w.Hosts[0].API.ForNodes().ServeHTTP(answer, r)
					copied = answer.Code
				})
				wanted, home := http.StatusServiceUnavailable, "id-n1"
				if late {
					wanted, home = http.StatusCreated, "id-n3"
				}
				w.Hosts[0].Want(wanted, "", wire.Post, "/containers/create?name=web", service("shop", twoCores))
				if got := w.Placement("db").Node; got != home || (copied == http.StatusOK) == late {
					t.Errorf("the copy got %d, and db is on %s", copied, got)
				}
			})
		})
	}
}

func TestAStartThatComesWhileItsContainerMovesLeavesItInTheCluster(t *testing.T) {
	for name, late := range map[string]bool{"just before the move": false, "just after": true} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(w *apitest.World) {
				old := w.Hosts[0].Create("db", service("shop", ""))
				w.FreeCapacity()
				started := httptest.NewRecorder()
				other, first := w.Log.Replica(), true
				w.Hosts[0].Replica.Before(func(c ledger.Command) {
					if c.Move == nil || !first {
						return
					}
					if first = false; late {
						other.Propose(w.Context(), c)
					}
					w.Hosts[0].API.ForNodes().ServeHTTP(started, httptest.NewRequest(wire.Post, "/containers/"+old+"/start", nil))
				})
				wanted, home := http.StatusServiceUnavailable, "id-n1"
				if late {
					wanted, home = http.StatusCreated, "id-n3"
				}
				w.Hosts[0].Want(wanted, "", wire.Post, "/containers/create?name=web", service("shop", twoCores))
				if got := w.Placement("db").Node; got != home || (started.Code == http.StatusNoContent) == late {
					t.Errorf("the start got %d, and db is on %s", started.Code, got)
				}
			})
		})
	}
}
