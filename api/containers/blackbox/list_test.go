package blackbox

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/protocol"
	"ddocker/sched"
)

func filtered(json string) string { return "all=1&filters=" + url.QueryEscape(json) }

func TestListShowsTheContainersOfAllHostsNewestFirst(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for i, name := range []string{"one", "two", "three"} {
			w.Hosts[i].Create(name, apitest.BodyOn("n"+string('3'-rune(i))))
			time.Sleep(2 * time.Second)
		}
		w.Hosts[0].CreateOutside("four")
		for _, h := range w.Hosts {
			apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "four on n1", "three on n1", "two on n2", "one on n3")
		}
		apitest.WantList(t, "the newest", apitest.FormatContainers(w.Hosts[1].Ps("all=1&limit=1")), "four on n1")
		apitest.WantList(t, "those that run", apitest.FormatContainers(w.Hosts[1].Ps("")))
	})
}

func TestContainersOfOneSecondStandNewestFirst(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		var want []string
		for i, name := range []string{"one", "two", "three", "four", "five", "six"} {
			node := "n" + string('1'+rune(i%3))
			w.Hosts[0].Create(name, apitest.BodyOn(node))
			want = slices.Insert(want, 0, name+" on "+node)
			time.Sleep(time.Millisecond)
		}
		for _, h := range w.Hosts {
			apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), want...)
		}
		apitest.WantList(t, "the newest", apitest.FormatContainers(w.Hosts[1].Ps("all=1&limit=1")), want[0])
	})
}

func TestRowSaysWhatTheContainerHolds(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", `{"Image":"busybox","Labels":{"mine":"1","ddocker.ports":"1","ddocker.node":"n2"},"HostConfig":{"NanoCpus":2000000000}}`)
		rows := w.Hosts[0].Ps("all=1")
		if len(rows) != 1 {
			t.Fatalf("%d rows", len(rows))
		}
		r := rows[0]
		if r.Ddocker.Type != "2 cpus" || r.Ddocker.Owner != "alice" || r.Labels["mine"] != "1" || r.Labels[protocol.LabelNode] != "n2" {
			t.Errorf("got %+v", r)
		}
		apitest.WantList(t, "ports", r.Ddocker.Ports, "0.0.0.0:25000->25000/tcp")
	})
}

func TestListIsFiltered(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n1"))
		w.Hosts[0].Create("db", apitest.BodyOn("n2"))
		for filter, want := range map[string]string{
			`{"name":["web"]}`:                              "web on n1",
			`{"label":{"ddocker.node=n2":true}}`:            "db on n2",
			`{"node":["n2","n9"]}`:                          "db on n2",
			`{"label":["ddocker.node=n2"],"name":["web"]}`:  "",
			`{"label":["ddocker.placement"],"name":["db"]}`: "db on n2",
		} {
			if got := strings.Join(apitest.FormatContainers(w.Hosts[1].Ps(filtered(filter))), "; "); got != want {
				t.Errorf("%s: got %q, want %q", filter, got, want)
			}
		}
		w.Hosts[0].Want(http.StatusBadRequest, "invalid filter", wire.Get, "/containers/json?filters=x", "")
	})
}

func TestDeadHostsContainersStayListed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("here", apitest.BodyOn("n1"))
		time.Sleep(2 * time.Second)
		h.Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n2","ddocker.ports":"1"}}`)
		time.Sleep(2 * time.Second)
		w.Hosts[1].CreateOutside("db")
		w.Hosts[1].Fail()
		asked := time.Now()
		rows := h.Ps("all=1")
		apitest.WantList(t, "rows", apitest.FormatContainers(rows), "db on n2, unreachable", "web on n2, unreachable", "here on n1")
		if waited := time.Since(asked); waited > 0 {
			t.Errorf("the list waited %v for a host known to be dead", waited)
		}
		if r := rows[1]; r.ID != w.Placement("web").Container || r.Status != "Host down" || r.Image != "busybox" || r.Ddocker.Ports[0] != "0.0.0.0:25000->25000/tcp" {
			t.Errorf("got %+v", r)
		}
		apitest.WantList(t, "by name", apitest.FormatContainers(h.Ps(filtered(`{"name":["web"]}`))), "web on n2, unreachable")
		apitest.WantList(t, "running", apitest.FormatContainers(h.Ps(filtered(`{"status":["running"]}`))), "db on n2, unreachable", "web on n2, unreachable")
		apitest.WantList(t, "created", apitest.FormatContainers(h.Ps(filtered(`{"status":["created"]}`))), "here on n1")
	})
}

// A container that was made without a quorum is listed even if its host dies before the ledger has
// its confirmation.
func TestUnconfirmedContainersOfADeadHostStayListed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		reserve := func(id string) ledger.Command {
			return ledger.Command{Reserve: &ledger.Reserve{Placement: id, Name: "c-" + id, Request: sched.Request{}, Candidates: []string{"id-n2"}}}
		}
		w.Hosts[1].Fail()
		for _, id := range []string{"p1", "p2"} {
			w.Hosts[0].Replica.Propose(w.Context(), reserve(id))
		}
		apitest.WantList(t, "rows", apitest.FormatContainers(w.Hosts[0].Ps("all=1")), "c-p1 on n2, unreachable", "c-p2 on n2, unreachable")
	})
}

func TestHungHostCostsOneSecondOnce(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h, hung := w.Hosts[0], w.Hosts[2]
		h.Create("web", apitest.BodyOn("n3"))
		hung.Twin.Hang()
		for i, want := range []time.Duration{fleet.Patience, 0, 0} {
			asked := time.Now()
			apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "web on n3, unreachable")
			if waited := time.Since(asked); waited != want {
				t.Errorf("list %d took %v, want %v", i, waited, want)
			}
		}
		hung.Twin.Unhang()
		time.Sleep(fleet.ProbeEvery + fleet.Patience)
		synctest.Wait()
		apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "web on n3")
	})
}

// A host that was removed is not probed for ever.
func TestARemovedHostIsLookedAfterNoMore(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, dead := w.Hosts[0], w.Hosts[1]
		h.Create("web", apitest.BodyOn("n2"))
		dead.Twin.Hang()
		apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "web on n2, unreachable")
		w.Propose(ledger.Command{Remove: &ledger.Remove{Node: dead.ID}})
		time.Sleep(fleet.ProbeEvery + fleet.Patience)
		synctest.Wait()
		h.API.Hosts.Mu.Lock()
		defer h.API.Hosts.Mu.Unlock()
		if len(h.API.Hosts.Missed) > 0 {
			t.Errorf("%v are still probed", h.API.Hosts.Missed)
		}
	})
}

func TestOwnEngineThatHangsIsWaitedForNoLonger(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n1"))
		h.Twin.Hang()
		asked := time.Now()
		apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "web on n1, unreachable")
		if waited := time.Since(asked); waited != fleet.Patience {
			t.Errorf("it took %v", waited)
		}
	})
}

// An engine that answers one request with an error is still reachable.
func TestEnginesOwnErrorDoesNotMakeItsHostUnreachable(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		w.Hosts[1].Twin.FailAfterSuccess("read")
		h.API.Hosts.Each(w.Context(), "/containers/web/json", nil)
		apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "web on n2")
	})
}

// A proxy panics when an answer breaks off, to tell its server. When many hosts are asked at once,
// there is no server that would catch the panic.
func TestOwnEnginesAnswerThatBreaksOffIsAnError(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n1"))
		h.API.Local.Proxy = wire.Forward(half{h.Docker.RoundTripper()}, "the Docker Engine", h.API.Log, new(wire.Buffers))
		apitest.WantList(t, "rows", apitest.FormatContainers(h.Ps("all=1")), "web on n1, unreachable")
		if body, err := h.API.Hosts.Get(w.Context(), h.ID, "/_ping", nil); err == nil {
			t.Errorf("half an answer counts as a whole one: %s", body)
		}
	})
}

// half is a transport whose answers break off in the middle.
type half struct{ to http.RoundTripper }

func (h half) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := h.to.RoundTrip(r)
	if err == nil {
		resp.Body = &broken{resp.Body.Close, 2}
	}
	return resp, err
}

// broken is a body that breaks off when left is 0.
type broken struct {
	close func() error
	left  int
}

func (b *broken) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, errors.New("connection reset")
	}
	b.left--
	p[0] = '['
	return 1, nil
}

func (b *broken) Close() error { return b.close() }

// A replica may learn of a container some milliseconds after the node that placed it.
func TestRowOfAnUnconfirmedContainerSaysWhatItHolds(t *testing.T) {
	known := &containers.Holdings{Log: nodetest.NewLog().Replica(), Placed: map[string]*ledger.Placement{"p1": {ID: "p1", Owner: "alice", Grant: sched.Grant{Memory: 64 << 20}}}}
	for labels, want := range map[string]string{`"ddocker.placement":"p1"`: "64m mem", `"ddocker.placement":"p2"`: "", `"other":"p1"`: ""} {
		r := containers.CompleteRow([]byte(`{"Id":"c1","Labels":{"a":"b",`+labels+`}}`), fleet.Host{Name: "n1"}, known, nil)
		var row apitest.Listed
		if err := json.Unmarshal(r.Data, &row); err != nil || row.Ddocker.Type != want {
			t.Errorf("%s: %s, %v", labels, r.Data, err)
		}
	}
}

// Every name and ID that "docker images" shows means the same image on every host.
func TestContainersAreFoundByTheirImage(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Create("aa", apitest.BodyOn("n2"))
		w.Hosts[0].Create("bb", apitest.BodyOn("n3"))
		w.Hosts[2].Twin.AddImage("other:1")
		w.Settle()
		w.Hosts[0].Create("cc", `{"Image":"other:1"}`)
		id := w.Hosts[0].ImageID("busybox")
		for _, ref := range []string{"busybox", "busybox:latest", id, id[7:19], id[7:]} {
			filter := "filters=" + url.QueryEscape(`{"ancestor":["`+ref+`"]}`)
			got := w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/containers/json?all=1&"+filter, "")
			var names []string
			for _, r := range apitest.Read[[]struct {
				Names   []string
				ImageID string
			}](w, got) {
				if names = append(names, r.Names...); r.ImageID != id {
					t.Errorf("%s is listed with image %s", r.Names, r.ImageID)
				}
			}
			slices.Sort(names)
			apitest.WantList(t, "containers of "+ref, names, "/aa", "/bb")
		}
	})
}

// Compose finds its containers by their labels. Its "down" must not succeed while one of them
// cannot be reached.
func TestContainersOfADeadHostAreFoundByTheirLabels(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("shop-web-1", `{"Image":"busybox","Labels":{"ddocker.node":"n2","com.docker.compose.project":"shop","com.docker.compose.service":"web"}}`)
		w.Hosts[1].Fail()
		for filter, want := range map[string]int{
			`{"label":["com.docker.compose.project=shop"]}`: 1, `{"label":["com.docker.compose.project=other"]}`: 0,
			`{"label":["com.docker.compose.project=shop"],"status":["running"]}`: 1,
		} {
			rows := w.Hosts[0].Ps(filtered(filter))
			if len(rows) != want || want > 0 && rows[0].Labels["com.docker.compose.service"] != "web" {
				t.Errorf("%s: %+v, want %d", filter, rows, want)
			}
		}
	})
}
