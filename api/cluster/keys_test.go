package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestTheKeysAreListedWithWhomTheirReplacementWaitsFor(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusBadRequest, `the cluster has no key \"wine\": it has ca and gossip`, wire.Post, "/ddocker/ca/rotate?key=wine", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/ca/rotate?key=gossip", "")
		answer := h.Want(http.StatusOK, "", wire.Get, "/ddocker/ca", "")
		list := apitest.Read[protocol.Keys](w, answer)
		if len(list.Rotations) != 1 || len(list.Nodes) != 2 || list.Nodes[0].Node != "n1" {
			t.Fatalf("listed are %+v", list)
		}
		r := list.Rotations[0]
		if r.Kind != "gossip" || r.By != "alice" || r.Stage != string(ledger.Install) || len(r.Waits) != 1 || r.Waits[0] != "n2" || strings.Contains(answer.Body, `"data"`) {
			t.Errorf("the rotation is %+v", r)
		}
	})
}
