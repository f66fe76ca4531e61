package streams_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func openWay(w *apitest.World, through http.RoundTripper, path string) *http.Response {
	w.Helper()
	r, _ := http.NewRequest(wire.Post, "http://ddocker/ddocker"+path, nil)
	r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	resp, err := through.RoundTrip(r)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { resp.Body.Close() })
	return resp
}

func TestAWayEndsWithinASecondOfItsRight(t *testing.T) {
	for asked := range 2 { // the holder and the other host
		apitest.InWorld(t, 2, func(w *apitest.World) {
			session, _ := w.CreateSecrets()
			w.As("alice", ledger.Admin)
			way := openWay(w, w.Hosts[asked].Client, "/exec/"+session+"/signals")
			time.AfterFunc(time.Hour+time.Millisecond, func() { w.As("alice", ledger.Member) })
			began := time.Now()
			got, _ := io.ReadAll(way.Body)
			if late := time.Since(began) - time.Hour; late <= 0 || late > time.Second/2 || len(got) > 0 {
				t.Errorf("the stream ends %v after the right, with %q", late, got)
			}
		})
	}
}

func TestAWayThatCannotOpenSaysWhy(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		refused := func(way string, status int, words string) {
			t.Helper()
			resp := openWay(w, h.Client, "/containers/web/"+way)
			if said := wire.ReadError(resp).Error(); resp.StatusCode != status || !strings.Contains(said, "container web on host n2: "+words) {
				t.Errorf("%s: %d %s", way, resp.StatusCode, said)
			}
		}
		h.Create("web", apitest.BodyOn("n2"))
		h.Want(http.StatusBadRequest, "Upgrade: tcp", wire.Post, "/ddocker/containers/web/dial?port=80", "")
		for _, way := range []string{"dial", "dial?port=65536", "dial?port=-1", "listen?port=x", "dial?path=@abstract", "listen?port=1&path=relative"} {
			refused(way, http.StatusBadRequest, "name a port")
		}
		refused("dial?port=80&id=other&way=signals", http.StatusConflict, `it is not running: start it with "ddocker start web"`)
		refused("accept?connection=x", http.StatusConflict, "no such connection")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		refused("sftp", http.StatusConflict, "the agent does not reach its Docker Engine by a unix socket")
	})
}

func TestAWayIsRefusedWhereItWouldNotBeSafe(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n1"))
		w.Propose(ledger.Command{Configure: &settings.Settings{Allow: []string{"cap-add=SYS_PTRACE"}}})
		for way, words := range map[string]string{"dial?port=80&owner=eve": "now belongs to", "listen?path=/tmp/agent": "SYS_PTRACE"} {
			if said := wire.ReadError(openWay(w, h.Client, "/containers/web/"+way)).Error(); !strings.Contains(said, words) {
				t.Errorf("%s: %s", way, said)
			}
		}
	})
}
