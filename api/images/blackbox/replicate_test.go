package blackbox

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/settings"
)

func TestImageIsReplicatedWhereItIsAskedFor(t *testing.T) {
	for _, c := range []struct {
		query string
		done  int
		says  string
		want  []string
	}{
		{"?all=1", 3, "Copying image mine:1 to 3 more hosts", []string{"n1", "n2", "n3", "n4"}},
		{"?hosts=n3,,id-n4,n3,n2,", 3, "", []string{"n2", "n3", "n4"}},
		{"?n=2", 1, "Copying image mine:1 to 1 more host\"", []string{"n1", "n2"}},
		{"?n=1", 0, "Image mine:1 is on 1 host already", []string{"n2"}},
		{"", 0, "", []string{"n2"}},
	} {
		t.Run(c.query, func(t *testing.T) {
			apitest.InWorld(t, 4, func(w *apitest.World) {
				w.Hosts[1].Twin.AddLayered("mine:1", []byte("mine"))
				w.Settle()
				got := w.Hosts[0].Want(http.StatusOK, c.says, wire.Post, "/ddocker/images/mine:1/replicate"+c.query, "")
				if strings.Contains(got.Body, "error") || strings.Count(got.Body, `"done":true`) != c.done {
					t.Errorf("got %s", got.Body)
				}
				apitest.WantList(t, "hosts that have it", w.HostsWithImage("mine:1"), c.want...)
			})
		})
	}
}

func TestHostThatIsNamedIsAskedWhateverTheLedgerBelieves(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[1]
		if _, err := h.Docker.RemoveImage(w.Context(), "busybox", false); err != nil {
			t.Fatal(err)
		}
		w.Hosts[0].Want(http.StatusOK, `{"host":"n2","done":true}`, wire.Post, "/ddocker/images/busybox/replicate?hosts=n2", "")
		if h.ImageID("busybox") == "" {
			t.Error("n2 does not have it again")
		}
	})
}

func TestReplicationTellsOfEachHostAndItsLayers(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("below"), []byte("above"))
		w.Settle()
		w.Hosts[2].Fail()
		got := w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/images/mine:1/replicate?all=1", "")
		for _, words := range []string{`{"host":"n1","status":"Pulling fs layer"`, `{"host":"n1","status":"Pull complete"`, `"id":"n1 `, `{"host":"n1","done":true}`,
			`{"host":"n3","error":"it does not answer`} {
			if !strings.Contains(got.Body, words) {
				t.Errorf("no %s in\n%s", words, got.Body)
			}
		}
	})
}

func TestReplicationIsRefusedInOneSentence(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusBadRequest, "cannot be on 3 hosts: only 2 answer", wire.Post, "/ddocker/images/busybox/replicate?n=3", "")
		h.Want(http.StatusBadRequest, `\"x\" is not a valid number of hosts`, wire.Post, "/ddocker/images/busybox/replicate?n=x", "")
		h.Want(http.StatusNotFound, "No such node: n9", wire.Post, "/ddocker/images/busybox/replicate?hosts=n1,n9", "")
		h.Want(http.StatusBadRequest, "no host is named", wire.Post, "/ddocker/images/busybox/replicate?hosts=,", "")
		h.Want(http.StatusNotFound, "No such image: none", wire.Post, "/ddocker/images/none/replicate?all=1", "")
	})
}

func TestReplicasAreMadeUnasked(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("mine"))
		w.Configure(settings.Default())
		for range 6 {
			w.Settle()
		}
		if on := w.HostsWithImage("mine:1"); len(on) != 2 {
			t.Errorf("it is on %v", on)
		}
	})
}
