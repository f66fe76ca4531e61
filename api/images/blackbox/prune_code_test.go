package blackbox

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestAPruneLeavesTheBaseOfAColleaguesCodeWhileAContainerHasIt(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h, prune := w.Hosts[0], apitest.OfAllUsers("/images/prune", "dangling=false")
		code := addCode(w, h, "base:1", "train.py")
		h.Create("fit", `{"Image":"`+code+`"}`)
		w.Settle()

		w.As("alice", ledger.Admin)
		h.Want(http.StatusOK, "", wire.Post, prune, "")
		if w.LedgerImage("base:1") == nil || w.LedgerImage(code) == nil {
			t.Errorf("the prune has left only %q", apitest.FormatImages(h.Images("")))
		}

		h.Want(http.StatusNoContent, "", wire.Del, "/containers/fit", "")
		h.Want(http.StatusOK, `"Untagged":"base:1"`, wire.Post, prune, "")
	})
}
