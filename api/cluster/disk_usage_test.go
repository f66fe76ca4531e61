package cluster_test

import (
	"encoding/json"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/cluster"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestDiskUsageCountsEveryImageOnce(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, h := range w.Hosts {
			h.Twin.AddLayered("shared:1", []byte("0123456789"))
		}
		w.Hosts[2].Twin.AddLayered("rare:1", []byte("0123456789"), []byte("01234"))
		time.Sleep(2 * time.Minute) // until the layers of all names are known
		w.Hosts[0].Create("aa", apitest.BodyOn("n2"))
		w.Hosts[0].Create("bb", apitest.BodyOn("n3"))
		type usage struct {
			LayersSize int64
			Images     []struct {
				ID         string
				RepoTags   []string
				Size       int64
				Containers int
			}
			Containers []struct{ ID string }
		}
		got := apitest.Read[usage](w, w.Hosts[0].Want(200, "", wire.Get, "/system/df", ""))
		users, names := map[string]int{}, map[string]int64{}
		for _, i := range got.Images {
			users[i.RepoTags[0]], names[i.RepoTags[0]] = i.Containers, i.Size
		}
		if len(got.Images) != 3 || len(got.Containers) != 2 || users["busybox:latest"] != 2 || names["rare:1"] != 15 {
			t.Errorf("got %+v", got)
		}
		// The lowest layer of rare is that of shared, if the store reports the sizes of layers. A
		// layer on three hosts counts once in any case.
		if least := names["busybox:latest"] + 15; got.LayersSize < least || got.LayersSize > least+10 {
			t.Errorf("all layers have %d bytes, want %d or 10 more", got.LayersSize, least)
		}
		w.Hosts[1].Twin.Hang()
		if got := apitest.Read[usage](w, w.Hosts[0].Want(200, "", wire.Get, "/system/df", "")); len(got.Containers) != 1 || len(got.Images) != 3 {
			t.Errorf("without n2: %+v", got)
		}
	})
}

// usages has the fields of all versions of the answer.
type usages struct {
	LayersSize                   *int64
	BuilderSize                  *int64
	Images, Containers, Volumes  []wire.Row
	ImageUsage, ContainerUsage   *usageRows
	VolumeUsage, BuildCacheUsage *usageRows
}

type usageRows struct {
	TotalCount, ActiveCount int
	TotalSize, Reclaimable  int64
	Items                   []wire.Row
}

// Engines of different ages are asked in a version that ddocker knows. Each client gets the fields
// of its own version.
func TestDiskUsageIsToldInTheClientsVersion(t *testing.T) {
	apitest.InWorldOf(t, 3, map[string][2]string{"n2": {"1.40", "1.56"}, "n3": {"1.44", "1.52"}}, func(w *apitest.World) {
		w.Hosts[0].Create("aa", apitest.BodyOn("n2"))
		w.Hosts[0].Create("bb", apitest.BodyOn("n3"))
		w.Hosts[0].Want(201, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		w.Settle()
		for _, c := range []struct {
			path                 string
			older, newer, listed bool
		}{
			{"/system/df", true, false, false}, // all speak 1.41
			{"/v1.41/system/df", true, false, false},
			{"/v1.51/system/df?verbose=1", true, false, false},
			{"/v1.52/system/df", true, true, false},
			{"/v1.56/system/df?verbose=1", false, true, true},
			{"/v1.56/system/df?verbose=0", false, true, false},
		} {
			got := apitest.Read[usages](w, w.Hosts[0].Want(200, "", wire.Get, c.path, ""))
			if older := len(got.Images) == 1 && len(got.Containers) == 2 && len(got.Volumes) == 1 && got.LayersSize != nil; older != c.older {
				t.Errorf("%s: the older fields are %+v", c.path, got)
			}
			if newer := got.ImageUsage != nil; newer != c.newer {
				t.Errorf("%s: the newer fields are %+v", c.path, got)
			} else if newer && (got.ImageUsage.TotalCount != 1 || got.ImageUsage.ActiveCount != 1 || got.ContainerUsage.TotalCount != 2 || got.VolumeUsage.TotalCount != 1) {
				t.Errorf("%s: counts %+v %+v %+v", c.path, got.ImageUsage, got.ContainerUsage, got.VolumeUsage)
			} else if newer && (len(got.ImageUsage.Items) == 1 && len(got.ContainerUsage.Items) == 2 && len(got.VolumeUsage.Items) == 1) != c.listed {
				t.Errorf("%s: lists %+v %+v %+v", c.path, got.ImageUsage, got.ContainerUsage, got.VolumeUsage)
			}
		}
		got := apitest.Read[usages](w, w.Hosts[0].Want(200, "", wire.Get, "/v1.52/system/df?type=volume", ""))
		if len(got.Volumes) != 1 || got.VolumeUsage == nil || got.Images != nil || got.ContainerUsage != nil || got.LayersSize != nil {
			t.Errorf("volumes alone: %+v", got)
		}
		w.Hosts[0].Want(400, "unknown object type: pears", wire.Get, "/v1.52/system/df?type=pears", "")
	})
}

// Image stores disagree about the sizes of the same image. No size may become negative because of
// that.
func TestWhatImagesShareIsNoMoreThanTheyHave(t *testing.T) {
	row := func(id string, size, shared int64) *images.ListedImage {
		return &images.ListedImage{ID: id, Row: wire.Row{"Size": wire.Raw(size), "SharedSize": wire.Raw(shared)}}
	}
	layers := map[string][]ledger.Layer{"x": {{Chain: "1", Size: 100}, {Chain: "2", Size: 5}}, "y": {{Chain: "1", Size: 60}}}
	list := []*images.ListedImage{row("x", 70, -1), row("y", 60, 0), row("z", 30, 10)}
	sum := cluster.SumImages(list, layers, map[string]int{"x": 1})
	if sum.TotalCount != 3 || sum.ActiveCount != 1 || sum.TotalSize != 60+3+0+20 || sum.Reclaimable != 20 {
		t.Errorf("got %+v", sum)
	}
	for _, i := range list {
		var size, shared int64
		json.Unmarshal(i.Row["Size"], &size)
		if json.Unmarshal(i.Row["SharedSize"], &shared); shared > size || shared < 0 {
			t.Errorf("%s shares %d of %d bytes", i.ID, shared, size)
		}
	}
}

// With containerd's store, an engine's sizes have each layer both packed and unpacked.
func TestTheBaseOfSubmittedCodeCountsOnce(t *testing.T) {
	base := ledger.Layer{Chain: "base", Size: 2000}
	layers := map[string][]ledger.Layer{"base": {base}, "beside": {base, {Chain: "a", Size: 10}}, "alone": {base, {Chain: "b", Size: 10}}}
	list := []*images.ListedImage{
		{ID: "base", Row: wire.Row{"Size": wire.Raw(3000), "SharedSize": wire.Raw(3000)}},
		{ID: "beside", Row: wire.Row{"Size": wire.Raw(3020), "SharedSize": wire.Raw(3000)}},
		{ID: "alone", Row: wire.Row{"Size": wire.Raw(3020), "SharedSize": wire.Raw(0)}}, // its host has no other image
	}

	sum := cluster.SumImages(list, layers, nil)
	if shared := string(list[1].Row["SharedSize"]); sum.TotalSize != 3000+20+15 || shared != "3000" {
		t.Errorf("%d bytes in all, and code shares %s", sum.TotalSize, shared)
	}
}
