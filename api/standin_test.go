package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// engineFaults are the ways in which the engine of the asked host does not work.
var engineFaults = map[string]func(*apitest.World){
	"hung":           func(w *apitest.World) { w.Hosts[0].Twin.Hang() },
	"dead":           func(w *apitest.World) { w.Hosts[0].KillEngine() },
	"hung and known": func(w *apitest.World) { w.Hosts[0].Twin.Hang(); time.Sleep(15 * time.Second) },
	"dead and known": func(w *apitest.World) { w.Hosts[0].KillEngine(); time.Sleep(15 * time.Second) },
}

// askRow sends a request that fits the row to the first host, about things on the second one. It returns the
// status and how long that took. Fault is called just before.
func askRow(w *apitest.World, row *fleet.Route, fault func(*apitest.World)) (status int, took time.Duration, said string) {
	h, other := w.Hosts[0], w.Hosts[1]
	w.Registry.Publish("remote:1", []byte("a layer"))
	other.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"net"}`)
	other.Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NetworkMode":"net","Binds":["vol:/v"]}}`)
	other.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
	session := apitest.Read[struct{ ID string }](w, other.Ask(wire.Post, "/containers/web/exec", `{"Cmd":["true"]}`)).ID
	w.Settle()
	ref := map[fleet.Right]string{fleet.OfContainer: "web", fleet.OfSession: session, fleet.OfNetwork: "net", fleet.OfVolume: "vol"}[row.May&fleet.OfWhat]
	switch {
	case strings.Contains(row.Path, "/images/"):
		ref = "busybox"
	case strings.HasPrefix(row.Path, "/distribution/"):
		ref = "remote:1"
	case ref == "":
		ref = "n2"
	}
	query, body := "", ""
	switch row.Path {
	case "/containers/create", "/ddocker/why":
		body = apitest.Busybox
	case "/containers/{}/exec", fleet.PathExecStart:
		body = `{"Cmd":["true"]}`
	case "/networks/create", "/volumes/create":
		body = `{"Name":"new"}`
	case "/networks/{}/connect", "/networks/{}/disconnect":
		body = `{"Container":"web"}`
	case "/ddocker/containers/{}/move": // it needs a target whose engine works
		w.Add("n3")
		w.Settle()
	case "/containers/{}/rename":
		query = "name=www"
	case "/containers/{}/logs":
		query = "stdout=1"
	case "/images/create":
		query = "fromImage=remote&tag=1"
	case "/images/load":
		body = string(w.Archive(map[string]string{"loaded:1": "files"}))
	case wire.PathBuild:
		query, body = "t=built:1", apitest.BuildContext("FROM busybox\n")
	case fleet.PathSave:
		query = "names=busybox"
	case fleet.PathPush:
		query = "tag=latest"
	case "/images/{}/tag", fleet.PathCommit:
		query = "container=web&repo=made&tag=1"
	}
	if row.Method == wire.Get && row.Path == fleet.PathNetwork {
		ref = "bridge"
	}
	fault(w)
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	req := httptest.NewRequestWithContext(ctx, row.Method, "http://ddocker"+strings.Replace(row.Path, "{}", ref, 1)+"?"+query, strings.NewReader(body))
	req.RequestURI = ""
	req.Header.Set("Content-Type", wire.TypeJSON)
	began := time.Now()
	resp, err := h.Client.RoundTrip(req)
	if err != nil {
		return 0, time.Since(began), err.Error()
	}
	defer resp.Body.Close()
	if row.Path == "/events" || row.Path == fleet.PathWait || resp.StatusCode == http.StatusSwitchingProtocols { // these have no end
		return resp.StatusCode, time.Since(began), ""
	}
	text, _ := io.ReadAll(resp.Body) // an error shows in the time
	return resp.StatusCode, time.Since(began), string(text)
}

// Every route answers as it does in a healthy cluster, and soon.
func TestNoRouteNeedsTheEngineOfTheAskedHost(t *testing.T) {
	const soon = 6 * time.Second
	table := apitest.Idle(t).Table
	swarm := apitest.Idle(t).Cluster.SwarmRoutes()
	for i := range table {
		row := &table[i]
		if _, _, refused := fleet.Find(swarm, row.Method, strings.Replace(row.Path, "{}", "x", 1)); refused {
			continue // they have one fixed answer
		}
		var want int
		var usual time.Duration
		var failed bool
		apitest.InWorld(t, 2, func(w *apitest.World) {
			var said string
			want, usual, said = askRow(w, row, func(*apitest.World) {})
			failed = strings.Contains(said, "errorDetail")
		})
		for name, fault := range engineFaults {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				status, took, said := askRow(w, row, fault)
				if status != want || took > usual+soon || strings.Contains(said, "errorDetail") != failed {
					t.Errorf("%s %s, engine %s: %d after %v, want %d: %.300s", row.Method, row.Path, name, status, took, want, said)
				}
			})
		}
	}
}

func TestImagesMadeByAStandInBelongToTheCaller(t *testing.T) {
	for name, fault := range engineFaults {
		apitest.InWorld(t, 3, func(w *apitest.World) {
			h := w.Hosts[0]
			w.Registry.Publish("pulled:1", []byte("a layer"))
			w.Allow("build")
			fault(w)
			w.As("bob", ledger.Member)
			h.Pull("pulled:1", "")
			h.Load(w.Archive(map[string]string{"loaded:1": "files"}))
			h.Build("t=built:1", "FROM busybox\n")
			for _, image := range []string{"pulled:1", "loaded:1", "built:1"} {
				if i := w.LedgerImage(image); i == nil || i.Owner != "bob" {
					t.Errorf("engine %s: image %s is %+v", name, image, i)
				}
			}
			apitest.WantList(t, "networks", h.Networks(), "bridge", "host", "none")
			w.As("alice", ledger.Admin)
			var did []string
			for _, e := range h.AuditEntries("") {
				if !e.Open {
					did = append(did, e.Node+" "+e.User+" "+e.Route)
				}
			}
			apitest.WantList(t, "audited", did, "n1 bob /images/create", "n1 bob /images/load", "n1 bob /build")
		})
	}
}

func TestAClientCannotHandOverARequest(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusNotFound, "page not found", wire.Get, "/ddocker/local/for/ddocker/tokens", "")
	})
}

func TestAStandInKnowsTheCallerWhateverHeadersTheClientSends(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Registry.Publish("pulled:1", []byte("a layer"))
		w.Hosts[0].KillEngine()
		w.As("bob", ledger.Member)
		req := httptest.NewRequestWithContext(w.Context(), wire.Post, "/images/create?fromImage=pulled&tag=1", nil)
		req.Header.Set("Connection", "Ddocker-Caller") // proxies drop the headers that are named here
		req.Header.Set("Ddocker-Caller", "name=root&role=admin")
		w.Hosts[0].API.ServeHTTP(httptest.NewRecorder(), req)
		w.Settle()
		if i := w.LedgerImage("pulled:1"); i == nil || i.Owner != "bob" {
			t.Errorf("the ledger has %+v", i)
		}
	})
}

func TestTheCallsOfOneBuildReachOneBuildKit(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		for _, h := range w.Hosts {
			h.API.Local.GRPC = wire.Forward(apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
				asked, err := io.ReadAll(r.Body)
				return &http.Response{
					StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {wire.TypeGRPC}}, Request: r, ContentLength: -1,
					Body: io.NopCloser(strings.NewReader(h.ID + " " + string(asked))), Trailer: http.Header{"Grpc-Status": {"0"}},
				}, err
			}), "the Docker Engine", h.API.Log, new(wire.Buffers))
		}
		h := w.Hosts[0]
		way := h.OverHTTP2()
		reaches := func(when, want string) {
			t.Helper()
			if status, _, body := h.Call(way, "/moby.buildkit.v1.Control/Status"); status != "0" || body != want+" ask" {
				t.Errorf("%s: status %q, %q", when, status, body)
			}
		}
		h.Twin.Hang()
		session, _ := h.Upgrade("/session")
		h.Twin.Unhang()
		time.Sleep(time.Minute)
		reaches("the session is on the stand-in", "id-n2")
		session.Close()
		w.Settle()
		reaches("the session has ended", "id-n1")

		session, _ = h.Upgrade("/session")
		defer session.Close()
		h.Twin.SetLatency(enginetest.Read, 2*fleet.OwnPatience)
		reaches("the session is on an engine that is late", "id-n1")
	})
}
