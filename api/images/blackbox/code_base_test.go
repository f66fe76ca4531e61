package blackbox

import (
	"fmt"
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
)

func TestTheAnswersAboutCodeHaveTheIDOfItsBase(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[0]
		want := fmt.Sprintf(`"BaseID":%q`, w.Hosts[1].ImageID("base:1"))
		h.Want(http.StatusCreated, want, wire.Post, codePath("base:1", "x"), "x")
		w.Settle()
		h.Want(http.StatusOK, want, wire.Get, codePath("base:1", "x"), "")
	})
}

func TestCodeDoesNotInheritTheImageOfAnEarlierJob(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("first", fmt.Sprintf(`{"Image":%q,"Labels":{%q:"earlier:1"}}`, addCode(w, h, "base:1", "x"), protocol.LabelCodeBase))
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=first&repo=bob/saved", "")
		w.Settle()
		h.Want(http.StatusOK, "earlier:1", wire.Get, "/images/bob/saved/json", "")

		name := addCode(w, h, "bob/saved", "y")
		w.Settle()
		type image struct{ Config protocol.MemberConfig }
		if got := apitest.Read[image](w, h.Want(http.StatusOK, "", wire.Get, "/images/"+name+"/json", "")); got.Config.Labels[protocol.LabelCodeBase] != "" {
			t.Errorf("the image is %+v", got)
		}
	})
}

func TestCodeIsMadeWhereItIsToRunIfThatHostHasTheBase(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		makeFor := func(layer, host string) string {
			made := w.Hosts[0].Want(http.StatusCreated, "", wire.Post, codePath("base:1", layer)+"&node="+host, layer)
			w.Settle()
			return w.LedgerImage(apitest.Read[protocol.CodeImage](w, made).Name).Node
		}
		if makeFor("x", "n3") != w.Hosts[1].ID {
			t.Error("a host without the base has made the image")
		}

		w.Hosts[0].Create("first", fmt.Sprintf(`{"Image":"base:1","Labels":{%q:"n3"}}`, protocol.LabelNode))
		w.Settle()
		if makeFor("y", "n3") != w.Hosts[2].ID || makeFor("z", "n2") != w.Hosts[1].ID {
			t.Error("another host than the container's has made the image")
		}
	})
}
