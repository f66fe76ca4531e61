package cluster_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestVotesArePromisedTakenAndGivenBack(t *testing.T) {
	apitest.InWorld(t, 4, func(w *apitest.World) {
		h := w.Hosts[1]
		h.Want(http.StatusOK, `{"Then":3,"Voters":1}`, wire.Get, "/ddocker/raft/demote/n2", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/demote/n2", "")
		h.Want(http.StatusOK, `"Then":1`, wire.Get, "/ddocker/raft/demote/n3", "")
		h.Want(http.StatusOK, `"Then":3`, wire.Get, "/ddocker/raft/automatic/n2", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/promote/n1", "")
		h.Want(http.StatusConflict, "all 1 votes are reserved", wire.Get, "/ddocker/raft/promote/n3", "")
		h.Want(http.StatusConflict, "all 1 votes are reserved for other hosts: release one first", wire.Post, "/ddocker/raft/promote/n3", "")
		if w.VoteSetting("id-n1") != ledger.Always || w.VoteSetting("id-n2") != ledger.Never || w.VoteSetting("id-n3") != "" {
			t.Errorf("the requests are %q, %q and %q", w.VoteSetting("id-n1"), w.VoteSetting("id-n2"), w.VoteSetting("id-n3"))
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/automatic/n1", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/automatic/n2", "")
		if w.VoteSetting("id-n1") != "" || w.VoteSetting("id-n2") != "" {
			t.Errorf("after the release they are %q and %q", w.VoteSetting("id-n1"), w.VoteSetting("id-n2"))
		}
		for _, verb := range []string{"promote", "demote", "automatic"} {
			h.Want(http.StatusNotFound, "No such node: n9", wire.Get, "/ddocker/raft/"+verb+"/n9", "")
			h.Want(http.StatusNotFound, "No such node: n9", wire.Post, "/ddocker/raft/"+verb+"/n9", "")
		}
		w.Hosts[3].Fail()
		h.Want(http.StatusConflict, "host n4 does not answer and could not vote", wire.Post, "/ddocker/raft/promote/n4", "")
		for _, name := range []string{"n2", "n3"} {
			h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/demote/"+name, "")
		}
		h.Want(http.StatusConflict, "without n1 no host could vote", wire.Get, "/ddocker/raft/demote/n1", "")
		h.Want(http.StatusConflict, "without n1 no host could vote", wire.Post, "/ddocker/raft/demote/n1", "")
	})
}
