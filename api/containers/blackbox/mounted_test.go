package blackbox

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func mounting(image string, more string) string {
	return `{"Image":"busybox","HostConfig":{"Mounts":[{"Type":"image","Source":"` + image + `","Target":"/m"}]}` + more + `}`
}

func TestAMountedImageComesToTheHostAndIsUsedThere(t *testing.T) {
	apitest.InWorldOf(t, 3, map[string][2]string{"n2": {"1.24", "1.51"}, "n3": {"1.24", "1.56"}}, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("model:1", []byte("weights"))
		w.Settle()
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/v1.41/containers/create?name=there", mounting("model:1", `,"Labels":{"ddocker.node":"n3"}`))
		if got := w.HostsWithImage("model:1"); !slices.Equal(got, []string{"n2", "n3"}) {
			t.Errorf("the image is on %v", got)
		}
		for _, name := range []string{"a", "b", "c", "d"} {
			h.Create("any-"+name, mounting(ledger.Short(w.Hosts[1].ImageID("model:1")), ""))
		}
		apitest.WantList(t, "containers of the host whose engine cannot mount images", h.ContainerNames())
		h.Want(http.StatusServiceUnavailable, "n1 does not meet the mount of image model:1", wire.Post, "/containers/create?name=old", mounting("model:1", `,"Labels":{"ddocker.node":"n1"}`))

		h.Want(http.StatusConflict, "is using", wire.Del, "/images/model:1", "")
		h.Want(http.StatusOK, `"ImagesDeleted":[]`, wire.Post, `/images/prune?filters={"dangling":["false"]}`, "")
		for _, name := range []string{"there", "any-a", "any-b", "any-c", "any-d"} {
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+name+"?force=1", "")
		}
		h.Want(http.StatusOK, "model:1", wire.Del, "/images/model:1", "")
		w.Settle()
		if got := w.HostsWithImage("model:1"); len(got) > 0 {
			t.Errorf("the image is still on %v", got)
		}
	})
}

func TestAnImageThatCannotBeMountedIsNamed(t *testing.T) {
	apitest.InWorldOf(t, 2, map[string][2]string{"n2": {"1.24", "1.56"}}, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusBadRequest, "No such image: nope", wire.Post, "/containers/create", mounting("nope", ""))
		w.SetVisibility("own")
		w.As("carol", ledger.Member)
		h.Load(w.Archive(map[string]string{"diary:latest": "files"}))
		h.Create("hers", mounting("diary", ""))
		w.As("bob", ledger.Member)
		if got := h.Ask(wire.Post, "/containers/create", mounting("diary", "")); got.Status != http.StatusBadRequest || !strings.Contains(got.Body, "No such image: diary") {
			t.Errorf("bob mounts carol's image: %d %s", got.Status, got.Body)
		}
		w.Hosts[1].Fail()
		w.As("alice", ledger.Admin)
		h.Want(http.StatusServiceUnavailable, "", wire.Post, "/containers/create", mounting("busybox", ""))
	})
}

func TestAJobKeepsTheVersionOfAMountedImage(t *testing.T) {
	apitest.InWorldOf(t, 2, map[string][2]string{"n1": {"1.24", "1.51"}, "n2": {"1.24", "1.51"}}, func(w *apitest.World) {
		w.Led.Store(true)
		h := w.Hosts[0]
		h.Load(w.Archive(map[string]string{"data:1": "old"}))
		w.Settle()
		old := `"Source":"sha256:` + ledger.Short(h.ImageID("data:1"))
		submit := func(index string) {
			h.Create("sw-"+index, mounting("data:1", `,"Labels":{"ddocker.job":"sw","ddocker.job.index":"`+index+`","ddocker.node":"n`+index+`"}`))
			time.Sleep(time.Second)
		}
		submit("1")
		h.Create("plain", mounting("data:1", `,"Labels":{"ddocker.node":"=~n1"}`))
		h.Load(w.Archive(map[string]string{"data:1": "new"}))
		w.Settle()
		h.Want(http.StatusOK, "", wire.Post, "/images/prune", "")
		submit("2")
		h.Want(http.StatusCreated, "", wire.Post, protocol.FillPath(protocol.PathDebug, "plain")+"?name=copy", "{}")
		moved := h.Ask(wire.Post, protocol.FillPath(protocol.PathMove, "plain"), `{"host":"n2"}`)
		if time.Sleep(5 * time.Second); w.Placement("plain").Node != w.Placement("sw-2").Node {
			t.Errorf("plain has not moved: %+v", moved)
		}
		for _, name := range []string{"sw-1", "sw-2", "copy", "plain"} {
			h.Want(http.StatusOK, old, wire.Get, "/containers/"+name+"/json", "")
		}
	})
}
