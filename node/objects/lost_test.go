package objects_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
)

func TestAVolumeThatWasGivenUpCostsNoInventoryUntilItIsBack(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Look()
		var lists atomic.Int32
		h.Twin.RefuseIf(func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, "/containers/json") {
				lists.Add(1)
			}
			return ""
		})
		h.Look()
		usual := lists.Swap(0)

		volume := ledger.Object{Kind: ledger.Volume, Name: "data", Owner: "alice", On: []ledger.Instance{{ID: "data"}}}
		w.Propose(ledger.Command{Inherit: &ledger.Inherit{Things: ledger.Things{Objects: []ledger.LostObject{{Object: volume, Host: "n1"}}}}})
		w.Propose(ledger.Command{ForgetVolume: &ledger.ForgetVolume{Name: "data", Owner: "alice"}})
		if h.Look(); lists.Load() != usual {
			t.Errorf("a reconciliation lists the containers %d times, want %d", lists.Load(), usual)
		}

		if status, reply, err := h.Docker.CreateVolume(w.Context(), []byte(`{"Name":"data"}`)); status != http.StatusCreated {
			t.Fatal(status, string(reply), err)
		}
		h.Look()
		if o := ledger.See(h.Replica, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, "data") }); o == nil || o.Owner != "alice" {
			t.Errorf("the volume that is back is %+v", o)
		}
	})
}
