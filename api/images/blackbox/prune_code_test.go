package blackbox

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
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

func TestAPruneTakesTheEnvironmentsOfAChainThatNoJobHas(t *testing.T) {
	const links = 4
	name := func(link int) string { return fmt.Sprint(protocol.PackagesPrefix, "bob:", link) }
	for _, c := range []struct {
		what         string
		bare, ofCode []int // the links that containers have, without and with code
		want         []string
	}{
		{what: "none is used"},
		{"the last, below code", nil, []int{3}, []string{"base:1", name(3)}},
		{"the first, below code", nil, []int{0}, []string{"base:1", name(0)}},
		{"an earlier and a later one", []int{2}, []int{0}, []string{"base:1", name(0), name(2)}},
		{"neighbours", []int{1}, []int{2}, []string{"base:1", name(1), name(2)}},
	} {
		t.Run(c.what, func(t *testing.T) {
			apitest.InWorld(t, 1, func(w *apitest.World) {
				h, layers, all := w.Hosts[0], [][]byte{[]byte("base")}, []string{"base:1"}
				h.Twin.AddLayered("base:1", layers...)
				for link := range links {
					layers, all = append(layers, []byte(name(link))), append(all, name(link))
					h.Twin.AddLayered(name(link), layers...)
				}
				time.Sleep(2 * time.Minute) // until the layers of all names are known

				for _, link := range c.bare {
					h.Create(fmt.Sprint("bare", link), `{"Image":"`+name(link)+`"}`)
				}
				for _, link := range c.ofCode {
					h.Create(fmt.Sprint("code", link), `{"Image":"`+addCode(w, h, name(link), "train.py")+`"}`)
				}
				w.Settle()

				h.Want(http.StatusOK, "", wire.Post, apitest.OfAllUsers("/images/prune", "dangling=false"), "")
				left := slices.DeleteFunc(all, func(name string) bool { return w.LedgerImage(name) == nil })
				apitest.WantList(t, "images", left, c.want...)
			})
		})
	}
}
