package objects_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestANewVolumeThatLeavesDuringAReconciliationDoesNotBlockItsReturn(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h, spec := w.Hosts[0], []byte(`{"Name":"data"}`)
		w.Propose(ledger.Command{Define: &ledger.Define{Kind: ledger.Volume, Name: "data", Home: h.ID, Spec: spec}})
		if status, reply, err := h.Docker.CreateVolume(w.Context(), spec); status != http.StatusCreated {
			t.Fatal(status, string(reply), err)
		}
		leave := sync.OnceFunc(func() {
			w.Propose(ledger.Command{Made: &ledger.Made{Kind: ledger.Volume, Name: "data", Node: h.ID, ID: "data"}})
			db := w.Ask("db", sched.Request{})
			db.Volumes, db.Candidates = []string{"data"}, []string{w.Hosts[1].ID}
			w.Propose(ledger.Command{Reserve: &db})
		})
		h.Twin.RefuseIf(func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, "/volumes") {
				leave()
			}
			return ""
		})
		for range 2 {
			if err := h.Objects.SettleObjects(w.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if has, err := h.Docker.Volumes(w.Context()); len(has) > 0 || err != nil {
			t.Errorf("the engine still has %v: %v", has, err)
		}
	})
}
