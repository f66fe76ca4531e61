package blackbox

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAnUpdateMustBeginWithTheCallersEnvironmentOfTheBase(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[1]
		key := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
		find := func(digit string) protocol.Environment {
			w.Settle()
			return apitest.Read[protocol.Environment](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathEnvironment+"?fromImage=base:1&digest="+key(digit), ""))
		}
		install := func(name, image string) {
			h.Create(name, fmt.Sprintf(`{"Image":%q,"Labels":{%q:"n2"}}`, image, protocol.LabelNode))
			w.CopyFile(name, "/")
		}
		save := func(status int, container, digit string, updates *protocol.EarlierEnvironment) {
			t.Helper()
			body := wire.Raw(protocol.NewEnvironment{Digest: key(digit), Dir: "/", Updates: updates})
			h.Want(status, "", wire.Post, protocol.FillPath(protocol.PathNewEnvironment, container), string(body))
		}

		apitest.WantList(t, "hosts of the base", find("1").Hosts, "n2")
		install("plain", "base:1")
		save(http.StatusOK, "plain", "1", nil)
		first := find("1")
		earlier := &protocol.EarlierEnvironment{BaseID: first.BaseID, Digest: key("1")}

		install("update", first.Name)
		save(http.StatusConflict, "plain", "2", earlier)
		save(http.StatusConflict, "update", "2", &protocol.EarlierEnvironment{BaseID: key("f"), Digest: key("1")})
		save(http.StatusConflict, "update", "2", &protocol.EarlierEnvironment{BaseID: first.BaseID, Digest: key("3")})
		save(http.StatusOK, "update", "2", earlier)
		h.Want(http.StatusOK, fmt.Sprintf("%q:%q", protocol.LabelPackagesBaseID, first.BaseID), wire.Get, "/images/"+find("2").Name+"/json", "")

		w.ShareImage(first.Name)
		w.As("carol", ledger.Member)
		install("borrowed", first.Name)
		save(http.StatusConflict, "borrowed", "2", earlier)
	})
}
