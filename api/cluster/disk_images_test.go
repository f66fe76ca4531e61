package cluster_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	firstEnvironment  = "packages.ddocker/bob:1"
	secondEnvironment = "packages.ddocker/bob:2"
	bobsCode          = "code.ddocker/bob:0000000000000001"
	archiveBase       = "code.ddocker/archive/base:0000000000000001"
)

// nameImage gives the ledger an image of n1 whose ID is its name. A layer is a letter, and the ledger knows half of its size.
func nameImage(w *apitest.World, name, owner, layers string) {
	sizes := map[rune]int64{'b': 10_000, 'e': 3000, 'f': 1000, 'u': 200, 'c': 30, 'd': 4, 'x': 500}
	i := ledger.Image{Name: name, ID: "sha256:" + name, Owner: owner, Node: "id-n1"}
	for n, letter := range layers {
		i.Layers = append(i.Layers, ledger.Layer{Chain: layers[:n+1], Size: sizes[letter] / 2})
	}
	w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: i}})
}

func engineRow(name string, size, shared int64) string {
	return fmt.Sprintf(`{"Id":"sha256:%s","Size":%d,"SharedSize":%d,"Labels":{%q:"gpt",%q:"ci/requirements.txt"}}`,
		name, size, shared, protocol.LabelPackagesProject, protocol.LabelPackagesFile)
}

func answerImages(h *apitest.Host, sum int64, containers string, rows ...string) {
	h.ReplaceAnswer("/system/df", fmt.Sprintf(`{"LayersSize":%d,"Images":[%s],"Containers":[%s]}`, sum, strings.Join(rows, ","), containers))
}

func describeImages(w *apitest.World) (lines []string) {
	items := itemsOf(w)
	for _, key := range slices.Sorted(maps.Keys(items)) {
		if i := items[key]; i.Kind == protocol.ItemImage {
			lines = append(lines, fmt.Sprintf("%s: %s (%s) %v needed by %q, shared with %q", i.Owner, i.Name, i.Project, i.Sizes, i.NeededBy, i.SharedWith))
		}
	}
	return lines
}

func describeImageSums(w *apitest.World) (lines []string) {
	for _, r := range disksOf(w).Rows {
		lines = append(lines, fmt.Sprint(r.Host, " ", r.Owner, ": ", r.Images))
	}
	return lines
}

// The first environment has two layers, the second is an update of it, and the code has an edit. n2 has only the code, and n3 only
// the base in its archive.
func TestALayerCountsForTheImageThatHasBroughtIt(t *testing.T) {
	t.Run("all", func(t *testing.T) { countLayers(t, "all", "container fit") })
	t.Run("own", func(t *testing.T) { countLayers(t, "own", "another user's container") })
}

func countLayers(t *testing.T, visibility, userOfBase string) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.SetVisibility(visibility)
		nameImage(w, "torch:1", "alice", "b")
		nameImage(w, firstEnvironment, "bob", "bef")
		nameImage(w, secondEnvironment, "bob", "befu")
		nameImage(w, bobsCode, "bob", "befucd")
		nameImage(w, archiveBase, "", "befu")
		nameImage(w, "hers:1", "carol", "bx")
		w.As("bob", ledger.Member)
		id := w.Hosts[0].Create("fit", apitest.BodyOn("n2"))

		answerImages(w.Hosts[0], 14_700, "", engineRow("torch:1", 10_000, 10_000), engineRow("hers:1", 10_500, 10_000),
			engineRow(firstEnvironment, 14_000, 14_000), engineRow(secondEnvironment, 14_200, 14_000))
		answerImages(w.Hosts[1], 14_234, fmt.Sprintf(`{"Id":%q,"ImageID":"sha256:%s"}`, id, bobsCode), engineRow(bobsCode, 14_234, 0))
		answerImages(w.Hosts[2], 14_200, "", engineRow(archiveBase, 14_200, 0))

		w.As("alice", ledger.Admin)
		apitest.WantList(t, "sums", describeImageSums(w), "n1 alice: 10000", "n1 bob: 4200", "n1 carol: 500", "n2 alice: 10000", "n2 bob: 4234", "n3 alice: 10000", "n3 bob: 4200")
		w.As("bob", ledger.Member)
		apitest.WantList(t, "bob's images", describeImages(w),
			`bob: `+bobsCode+` () map[n2:34] needed by "container fit", shared with ""`,
			`bob: `+firstEnvironment+` (gpt/ci/requirements.txt) map[n1:4000 n2:4000 n3:4000] needed by "container fit", shared with ""`,
			`bob: `+secondEnvironment+` (gpt/ci/requirements.txt) map[n1:200 n2:200 n3:200] needed by "container fit", shared with ""`)

		w.As("carol", ledger.Member)
		apitest.WantList(t, "carol's images", describeImages(w), `carol: hers:1 () map[n1:500] needed by "", shared with ""`)
		w.As("alice", ledger.Member)
		apitest.WantList(t, "alice's images", describeImages(w),
			`alice: torch:1 () map[n1:10000 n2:10000 n3:10000] needed by "`+userOfBase+`", shared with ""`)
	})
}

func TestAnUpdateTakesOverTheLayersOfAPrunedEnvironment(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		nameImage(w, archiveBase, "", "bef")
		nameImage(w, "torch:1", "alice", "b")
		nameImage(w, secondEnvironment, "bob", "befu")
		answerImages(w.Hosts[0], 14_200, "", engineRow(archiveBase, 14_000, 14_000), engineRow("torch:1", 10_000, 10_000), engineRow(secondEnvironment, 14_200, 14_000))

		w.As("bob", ledger.Member)
		apitest.WantList(t, "sums", describeImageSums(w), "n1 alice: 10000", "n1 bob: 4200")
		apitest.WantList(t, "images", describeImages(w), `bob: `+secondEnvironment+` (gpt/ci/requirements.txt) map[n1:4200] needed by "", shared with ""`)
		w.As("alice", ledger.Member)
		apitest.WantList(t, "images", describeImages(w), `alice: torch:1 () map[n1:10000] needed by "", shared with "another user's image"`)
	})
}

func TestLayersOfTwoBuildsCountForTheOlder(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		nameImage(w, "old:1", "bob", "ec")
		nameImage(w, "new:1", "bob", "ed")
		answerImages(w.Hosts[0], 3034, "", engineRow("old:1", 3030, 3000), engineRow("new:1", 3004, 3000))

		w.As("bob", ledger.Member)
		apitest.WantList(t, "images", describeImages(w),
			`bob: new:1 () map[n1:4] needed by "", shared with ""`, `bob: old:1 () map[n1:3030] needed by "", shared with "image new:1"`)
	})
}

func TestAnImageThatHasLostItsNameKeepsItsOwner(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		nameImage(w, "old:1", "bob", "ec")
		nameImage(w, "new:1", "bob", "ed")
		w.RemoveName("old:1")
		w.Settle()
		answerImages(w.Hosts[0], 3034, "", engineRow("old:1", 3030, 3000), engineRow("new:1", 3004, 3000))

		w.As("bob", ledger.Member)
		apitest.WantList(t, "sums", describeImageSums(w), "n1 bob: 3034")
		if old := itemsOf(w)["bob: image old:1 [n1]"]; old.Total() != 30 || len(old.Removals) != 1 {
			t.Errorf("the old image is %+v", old)
		}
	})
}

func TestAJobOnASilentHostStillKeepsItsImage(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.As("bob", ledger.Member)
		submit(w, "lr", 1, 1)
		w.Hosts[1].FailAndSettle()

		answer := w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/system/df?ddocker.owners=1&ddocker.items=1", "")
		items := apitest.Read[struct{ Ddocker protocol.Disks }](w, answer).Ddocker.Items
		if !slices.ContainsFunc(items, func(i protocol.DiskItem) bool { return i.Kind == protocol.ItemImage && i.NeededBy == "job lr" }) {
			t.Errorf("the items are %+v", items)
		}
	})
}
