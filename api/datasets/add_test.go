package datasets_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAnAdditionHasTheFilesOfTheNewestVersion(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const add = "/ddocker/containers/prep/dataset?name=rows&path=/out&add=true"
		w.As("bob", ledger.Member)
		h := w.Hosts[0]
		h.Create("prep", `{"Image":"busybox"}`)
		w.Host(w.Placement("prep").Node).DockerCopy("prep", "/out", "new")
		h.Want(http.StatusBadRequest, "without --add", wire.Post, add, "")

		first := w.Hosts[1].AddDataset("rows", "bob", map[string]string{"old": "123"})
		h.Want(http.StatusOK, `"addedTo":1`, wire.Post, add, "")
		listed := h.Want(http.StatusOK, `{"path":"new","bytes":1,"modified":`, wire.Get, pathRows+"/files", "")
		w.WantWords(listed.Body, `{"path":"old","bytes":3,"modified":`)
		w.WantWords(listed.Header.Get(protocol.HeaderDatasetVersion), "rows@2")
		h.Want(http.StatusNotFound, "rows@1 has no file new", wire.Get, pathRows+"@1/files?path=new", "")

		late := &ledger.AddDataset{Node: h.ID, ID: "late", Name: "rows", Owner: "bob", Store: first.Store, Content: first.Content, AddedTo: 1}
		if _, err := h.API.Decide(w.Context(), ledger.Command{AddDataset: late}); !wire.IsRefused(err, ledger.Conflict) {
			t.Errorf("an addition to an older version loses the newer one's files: %v", err)
		}
	})
}
