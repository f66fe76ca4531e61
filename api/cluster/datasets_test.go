package cluster_test

import (
	"net/http"
	"slices"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestADatasetChangesOwnerWithAllItsVersions(t *testing.T) {
	withUsers(t, func(w *apitest.World, n1, _ *apitest.Host) {
		n1.AddDataset("mnist", "carol", map[string]string{"a": "1"})
		n1.AddDataset("mnist", "carol", map[string]string{"a": "2"})
		n1.AddDataset("words", "carol", map[string]string{"a": "3"})
		listOwners := func(l *ledger.Ledger) (owners []string) {
			for _, d := range l.Datasets() {
				owners = append(owners, d.Owner)
			}
			return owners
		}
		chown(w, http.StatusBadRequest, "without a version", "to=bob&kind=dataset&names=mnist@1")
		chown(w, http.StatusNotFound, "No such dataset", "to=bob&kind=dataset&names=carol/words&names=none")
		chown(w, http.StatusOK, "mnist", "to=bob&kind=dataset&names=carol/mnist")
		apitest.WantList(t, "after one", ledger.See(w.Log.Replica(), listOwners), "bob", "bob", "carol")
		n1.Want(http.StatusOK, "words", wire.Get, protocol.FillPath(protocol.PathUserThings, "carol"), "")
		chown(w, http.StatusOK, "words", "to=bob&from=carol")
		apitest.WantList(t, "after all", ledger.See(w.Log.Replica(), listOwners), "bob", "bob", "bob")
		n1.Want(http.StatusNotFound, "bob/words", wire.Del, "/ddocker/datasets/words?expect-owner=carol", "")
	})
}

func TestDiskUsageListsDatasetsAndTheirOwnerHearsOfARemoval(t *testing.T) {
	withUsers(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		s := settings.Default()
		s.Visibility = "own"
		w.Configure(s)
		n1.AddDataset("mnist", "carol", map[string]string{"a": "1"})
		measure := func() (items []protocol.DiskItem, carols int64) {
			answer := n2.Want(http.StatusOK, "", wire.Get, "/system/df?"+protocol.QueryOwners+"=1&"+protocol.QueryItems+"=1", "")
			disks := apitest.Read[struct{ Ddocker protocol.Disks }](w, answer).Ddocker
			for _, row := range disks.Rows {
				if row.Owner == "carol" {
					carols += row.Datasets
				}
			}
			return slices.DeleteFunc(disks.Items, func(item protocol.DiskItem) bool { return item.Kind != protocol.ItemDataset }), carols
		}
		items, carols := measure()
		if len(items) != 1 || carols == 0 || items[0].Total() != carols {
			t.Fatalf("carol has %d bytes in %+v", carols, items)
		}
		n1.AddDataset("mnist", "carol", map[string]string{"a": "2"})
		n1.Want(http.StatusOK, `["mnist@1"]`, wire.Del, items[0].Removals[0], "")
		w.Settle()
		w.As("carol", ledger.Member)
		n1.Want(http.StatusOK, "dataset mnist@1 was removed by alice", wire.Get, protocol.PathNotices, "")
		w.As("bob", ledger.Member)
		if items, carols := measure(); len(items) > 0 || carols > 0 {
			t.Errorf("bob sees %d bytes in %+v", carols, items)
		}
	})
}
