package snapshots_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// snapshotOfLevel31 stores no sharing: at that level, everybody reads what an administrator owns. Ann is one, and bob is not.
const snapshotOfLevel31 = `{"v":31,"index":90,"settings":{"StartPort":25000,"Visibility":"own"},"nodes":1,"placements":0,"memos":0,"images":2,` +
	`"users":[{"name":"ann","role":"admin"},{"name":"bob","role":"user"}],"datasets":[` +
	`{"id":"d1","name":"common","number":1,"owner":"ann","content":{"digest":"x"},"nodes":["oldh1"]},` +
	`{"id":"d2","name":"own","number":1,"owner":"bob","content":{"digest":"y"},"nodes":["oldh1"]}]}
{"register":{"node":"oldh1","name":"h1"},"observed":{"node":"oldh1","holdings":[{"id":"sha256:1"},{"id":"sha256:2"}]}}
{"name":"common:1","id":"sha256:1","owner":"ann"}
{"name":"own:1","id":"sha256:2","owner":"bob"}
`

func TestAnOldSnapshotKeepsTheImagesAndDatasetsOfAdministratorsShared(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusNoContent, "", wire.Put, protocol.PathSnapshot, snapshotOfLevel31)

		shared := map[string]bool{}
		h.Replica.View(func(l *ledger.Ledger) {
			for _, image := range l.LostImages() {
				shared["image "+image.Name] = image.Shared
			}
			for _, d := range l.Datasets() {
				shared["dataset "+d.Name] = l.MayReadDataset("carol", ledger.Member, d)
			}
		})
		for thing, want := range map[string]bool{"image common:1": true, "image own:1": false, "dataset common": true, "dataset own": false} {
			if got, isRestored := shared[thing]; !isRestored || got != want {
				t.Errorf("%s is restored: %t, and shared: %t", thing, isRestored, got)
			}
		}
	})
}

// snapshotOfLevel35 has two datasets that everybody could read. Bob's container mounts one of them.
const snapshotOfLevel35 = `{"v":35,"index":90,"settings":{"StartPort":25000},"nodes":1,"placements":1,"datasets":[` +
	`{"id":"d1","name":"used","number":1,"owner":"ann","content":{"digest":"x"},"nodes":["oldh1"]},` +
	`{"id":"d2","name":"idle","number":1,"owner":"ann","content":{"digest":"y"},"nodes":["oldh1"]}]}
{"register":{"node":"oldh1","name":"h1"}}
{"id":"p","node":"oldh1","name":"nb","container":"c","owner":"bob","data":[{"id":"d1","name":"used","number":1,"target":"/d"}]}
`

func TestAnOldSnapshotSharesOnlyTheDatasetsThatColleaguesUse(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusNoContent, "", wire.Put, protocol.PathSnapshot, snapshotOfLevel35)

		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, `"sharing":"shared"`, wire.Get, protocol.PathDatasets+"?name=ann/used", "")
		h.Want(http.StatusForbidden, "is private", wire.Get, protocol.PathDatasets+"?name=ann/idle", "")
	})
}
