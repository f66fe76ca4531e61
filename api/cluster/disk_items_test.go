package cluster_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// itemsOf returns the items by their owners, kinds, names and hosts.
func itemsOf(w *apitest.World) map[string]protocol.DiskItem {
	w.Helper()
	answer := w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/system/df?ddocker.owners=1&ddocker.items=1", "")
	items := map[string]protocol.DiskItem{}
	for _, item := range apitest.Read[struct{ Ddocker protocol.Disks }](w, answer).Ddocker.Items {
		items[fmt.Sprint(item.Owner, ": ", item.Kind, " ", item.Name, " ", slices.Sorted(maps.Keys(item.Sizes)))] = item
	}
	return items
}

func removalOf(w *apitest.World, key string) string {
	w.Helper()
	items := itemsOf(w)
	if len(items[key].Removals) != 1 {
		w.Fatalf("%s has no single removal in %+v", key, items)
	}
	return items[key].Removals[0]
}

func TestARemovalHitsOnlyTheListedVolumeOrImage(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		for _, user := range []string{"bob", "carol"} {
			w.As(user, ledger.Member)
			h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		}
		h.Load(w.Archive(map[string]string{"mine:1": "first"}))
		volume, image := removalOf(w, "carol: volume data [n1]"), removalOf(w, "carol: image mine:1 [n1]")
		h.Want(http.StatusNoContent, "", wire.Del, volume, "")
		h.Want(http.StatusOK, "", wire.Del, image, "")
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		h.Load(w.Archive(map[string]string{"mine:1": "second"}))
		h.Want(http.StatusConflict, "meanwhile", wire.Del, volume, "")
		h.Want(http.StatusConflict, "meanwhile", wire.Del, image, "")

		if bobs, isListed := itemsOf(w)["bob: volume data [n1]"]; !isListed || bobs.Removals != nil || !bobs.LastUsed.IsZero() {
			t.Errorf("carol sees bob's volume as %+v", bobs)
		}
		w.SetVisibility("own")
		apitest.WantList(t, "carol's items", slices.Sorted(maps.Keys(itemsOf(w))), "carol: image mine:1 [n1]", "carol: volume data [n1]")
	})
}

func TestAJobThatRunsAgainOutlivesItsRemoval(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const key = "bob: job lr [n2]"
		h := w.Hosts[0]
		w.PlugGPUs()
		w.As("bob", ledger.Member)
		run := func() {
			if job := itemsOf(w)[key]; !job.InUse || job.Removals != nil {
				t.Errorf("the unfinished job is %+v", job)
			}
			if w.Placement("lr-1").Waits() {
				dispatch(w, "lr-1")
				w.Settle()
			}
			exit(w, "lr-1", 1)
		}
		submit(w, "lr", 1, 1)
		run()
		removal := removalOf(w, key)
		h.Ask(wire.Post, "/ddocker/queue/lr-1/join", "")
		w.Settle()
		h.Want(http.StatusConflict, "meanwhile", wire.Del, removal, "")
		run()
		h.Want(http.StatusConflict, "meanwhile", wire.Del, removal, "")
		w.Hosts[1].FailAndSettle()
		if job := itemsOf(w)[key]; job.Sizes["n2"] != -1 || job.LastUsed.IsZero() {
			t.Errorf("the job on a silent host is %+v", job)
		}
	})
}
