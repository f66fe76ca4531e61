package api_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/images/rpc"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

const solve = apitest.Solve

func TestBuildKitIsCalledOnTheSocketItself(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.FakeBuildKit(func(r *http.Request, _ rpc.Message) []rpc.Message {
			if r.URL.Path == solve {
				h.Twin.AddLayered("built:1", []byte("a layer"))
			}
			return []rpc.Message{rpc.Message{}.WithText(9, r.URL.Path)}
		})
		way := h.OverHTTP2()
		for _, method := range []string{"/moby.buildkit.v1.Control/ListWorkers", solve} {
			if answer, err := h.AskBuildKit(way, method, apitest.SolveRequest("built:1")); err != nil || answer[0].Text(9) != method {
				t.Errorf("%s: %q, %v", method, answer, err)
			}
		}
		if i := w.ImageNamed("built:1"); i.Owner != "alice" { // before the client gets its answer
			t.Errorf("the cluster has %+v", i)
		}
		synctest.Wait()
		if n := len(h.API.Images.Builds.Owners); n != 0 {
			t.Errorf("%d builds are still open", n)
		}
		if status, message, _ := h.Call(way, "/docker.extension.v1.Other/Do"); status != "12" || message != "unknown service docker.extension.v1.Other/Do" {
			t.Errorf("another service: %s %s", status, message)
		}
		w.Allow()
		w.As("bob", ledger.Member)
		if status, message, _ := h.Call(way, solve); status != "7" || !strings.Contains(message, "build") {
			t.Errorf("a user who may not build: %s %s", status, message)
		}
		var did []string
		w.As("alice", ledger.Admin)
		for _, e := range h.AuditEntries("") {
			if e.Route == fleet.PathGRPC {
				did = append(did, e.User+" "+e.Object)
			}
		}
		apitest.WantList(t, "audited", did, "alice moby.buildkit.v1.Control/Solve", "alice docker.extension.v1.Other/Do", "bob moby.buildkit.v1.Control/Solve")
	})
}

// HTTP/2 carries the whole API, except requests that take over the connection.
func TestTheRestOfTheAPIByHTTP2(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Start("web", "n1")
		session := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/containers/web/exec", `{"AttachStdin":true,"AttachStdout":true,"Cmd":["cat"]}`)).ID
		h.Client = h.OverHTTP2()
		h.Want(http.StatusOK, `"Name":"/web"`, wire.Get, "/containers/web/json", "")
		h.Want(http.StatusBadGateway, "use HTTP/1.1", wire.Post, "/exec/"+session+"/start", "{}")
	})
}
