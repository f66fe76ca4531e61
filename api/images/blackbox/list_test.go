package blackbox

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func TestImagesOfAllHostsAreListedOnceByTheirNames(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Twin.AddLayered("app:1", []byte("first"))
		w.Settle()
		w.Hosts[1].Twin.AddLayered("app:1", []byte("second"))
		w.Hosts[1].Twin.AddImage("mine:1")
		for range 2 { // before and after n2 has reported its images
			for _, h := range w.Hosts {
				apitest.WantList(t, "rows", apitest.FormatImages(h.Images("")), "app:1 on n1", "app:1@n2 on n2", "busybox:latest on n1,n2", "mine:1 on n2")
			}
			w.Settle()
		}
	})
}

func TestImageIsListedWithItsDigestWhicheverHostKnowsIt(t *testing.T) {
	const known = `["app@sha256:1234"]`
	for _, none := range []string{`null`, `[]`, `["<none>@<none>"]`} {
		for _, order := range [][]string{{known, none}, {none, known}} {
			byID := map[string]*images.ListedImage{}
			for _, digests := range order {
				images.MergeImage(byID, wire.Row{"Id": wire.Raw("app"), "RepoDigests": []byte(digests)}, fleet.Host{})
			}
			if got := string(byID["app"].Row["RepoDigests"]); got != known {
				t.Errorf("%s are merged to %s", order, got)
			}
		}
	}
}

func TestListedImageSaysWhoseItIsAndOnHowManyHostsItShouldBe(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n1"))
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web&repo=mine", "")
		s := settings.Default()
		s.ImageReplicas = 5
		w.Configure(s)
		rows := h.Images(`{"reference":["mine"]}`)
		if len(rows) != 1 || rows[0].Ddocker.Owners["mine:latest"] != "alice" || rows[0].Ddocker.Replicas != 3 || rows[0].Size == 0 {
			t.Errorf("got %+v", rows)
		}
	})
}

func TestImagesOfHostsThatAreAwayStayListed(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		id := w.Hosts[2].Twin.AddImage("mine:1")
		w.Settle()
		w.Hosts[2].Fail()
		rows := w.Hosts[0].Images("")
		apitest.WantList(t, "rows", apitest.FormatImages(rows), "busybox:latest on n1,n2 away n3", "mine:1 on  away n3")
		for _, r := range rows {
			if r.RepoTags[0] == "mine:1" && (r.ID != id || r.Size == 0 || r.Created == 0) {
				t.Errorf("got %+v", r)
			}
		}
		apitest.WantList(t, "by reference", apitest.FormatImages(w.Hosts[0].Images(`{"reference":["min*"]}`)), "mine:1 on  away n3")
	})
}

func TestImagesAreFilteredAsOneHostsAre(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		time.Sleep(2 * time.Second)
		id := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		time.Sleep(2 * time.Second)
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web&repo=mine&tag=2", "")
		w.Settle()
		for filter, want := range map[string][]string{
			`{"dangling":["true"]}`:                       {" on n2"},
			`{"since":{"` + ledger.Short(id) + `":true}}`: {"mine:2 on n2"},
			`{"before":["mine:2"]}`:                       {" on n2", "busybox:latest on n1,n2"},
			`{"before":["mine:2"],"since":["busybox"]}`:   {" on n2"},
			`{"reference":["mine:*"]}`:                    {"mine:2 on n2"},
			`{"reference":["docker.io/library/mine"]}`:    {"mine:2 on n2"},
			`{"reference":["docker.io/library/mine:*"]}`:  {"mine:2 on n2"},
			`{"node":["n1"]}`:                             {"busybox:latest on n1,n2"},
			`{"reference":["none"]}`:                      {},
		} {
			apitest.WantList(t, filter, apitest.FormatImages(h.Images(filter)), want...)
		}
		h.Want(http.StatusNotFound, "No such image: none", wire.Get, "/images/json?filters="+url.QueryEscape(`{"since":["none"]}`), "")
		h.Want(http.StatusBadRequest, "invalid filter", wire.Get, "/images/json?filters=x", "")
	})
}

func TestImageWithoutADateIsBeforeAll(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		local := w.Hosts[0].API.Local
		local.Proxy = wire.Forward(apitest.OnePath{Path: "/images/json", Body: `[{"Id":"sha256:01","Created":0},{"Id":"sha256:02","Created":-62135596800}]`, Rest: local.Proxy.Transport}, "the Docker Engine", w.Hosts[0].API.Log, new(wire.Buffers))
		for filter, want := range map[string]int{"": 2, `{"before":["busybox"]}`: 2, `{"since":["busybox"]}`: 0} {
			if rows := w.Hosts[0].Images(filter); len(rows) != want {
				t.Errorf("%s: got %+v", filter, rows)
			}
		}
	})
}

func TestNameThatIsBeingRemovedIsNotListed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.AddImage("mine:1")
		w.Settle()
		w.Hosts[1].Twin.Hang()
		w.RemoveName("mine:1")
		apitest.WantList(t, "rows", apitest.FormatImages(w.Hosts[0].Images("")), "busybox:latest on n1 away n2")
	})
}

// The engine of n2 keeps the name until the new image comes to it.
func TestAnImageIsNotListedUnderTheNameThatAnotherHasTaken(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.AddImage("mine:1")
		id := w.Hosts[0].Twin.AddImage("next:1")
		w.Settle()
		w.Hosts[0].Twin.Tag("next:1", "mine:1") // as a build does
		w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "mine:1", ID: id, Node: w.Hosts[0].API.Cfg.Self}, Was: w.LedgerImage("mine:1").ID}})
		w.Settle()
		apitest.WantList(t, "rows", apitest.FormatImages(w.Hosts[0].Images(`{"reference":["mine:1"]}`)), "mine:1 on n1")
	})
}

func TestPruneRemovesImagesWithoutANameFromAllHosts(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		id := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		w.Hosts[1].Twin.AddImage("mine:1")
		w.Settle()
		done := apitest.Read[images.Pruned](w, h.Want(http.StatusOK, id, wire.Post, "/images/prune", ""))
		if done.SpaceReclaimed == 0 {
			t.Errorf("got %+v", done)
		}
		apitest.WantList(t, "rows", apitest.FormatImages(h.Images("")), "busybox:latest on n1,n2", "mine:1 on n2")
		done = apitest.Read[images.Pruned](w, h.Want(http.StatusOK, "", wire.Post, "/images/prune", ""))
		if len(done.ImagesDeleted) > 0 {
			t.Errorf("got %+v", done)
		}
	})
}

func TestPruneLeavesWhatHasANameInTheClusterAlone(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, other := w.Hosts[0], w.Hosts[1]
		id := h.Twin.AddLayered("app:1", []byte("first"))
		w.Settle()
		other.Twin.AddLayered("app:1", []byte("first"))
		other.Twin.AddLayered("app:1", []byte("second")) // the first image has no name there any more
		h.Create("web", apitest.BodyOn("n2"))
		gone := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		w.Settle()
		done := apitest.Read[images.Pruned](w, h.Want(http.StatusOK, gone, wire.Post, "/images/prune", ""))
		if other.ImageID(id) == "" || other.ImageID(gone) != "" || done.SpaceReclaimed == 0 {
			t.Errorf("got %+v", done)
		}
	})
}

func TestPruneLeavesWhatIsAboutToGetTheNameOfAClaim(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.Busybox)
		before := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		time.Sleep(2 * images.ClaimSlack)
		h.Replica.Propose(w.Context(), ledger.Command{Claim: &ledger.Claim{Claim: "c1", Name: "mine:1", Node: h.ID}})
		after := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web&comment=2", "")).ID
		h.Want(http.StatusOK, before, wire.Post, "/images/prune", "")
		if h.ImageID(after) == "" || h.ImageID(before) != "" {
			t.Errorf("after the prune the engine has %q and %q", h.ImageID(after), h.ImageID(before))
		}
	})
}

func TestPruneOfAllTakesTheNamesThatNoContainerUses(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("mine"))
		w.Hosts[2].Twin.AddLayered("mine:2", []byte("other"))
		w.Settle()
		early := apitest.OfAllUsers("/images/prune", "dangling=false", "until=10h")
		if done := apitest.Read[images.Pruned](w, h.Want(http.StatusOK, "", wire.Post, early, "")); len(done.ImagesDeleted) > 0 {
			t.Errorf("images of the last ten hours are pruned: %+v", done)
		}
		done := apitest.Read[images.Pruned](w, h.Want(http.StatusOK, `"Untagged":"mine:1"`, wire.Post, apitest.OfAllUsers("/images/prune", "dangling=false"), ""))
		apitest.WantList(t, "rows", apitest.FormatImages(h.Images("")), "busybox:latest on n1,n2,n3")
		if done.SpaceReclaimed == 0 {
			t.Errorf("got %s", fmt.Sprintf("%+v", done))
		}
		h.Want(http.StatusBadRequest, "invalid filter: until=x", wire.Post, "/images/prune?filters="+url.QueryEscape(`{"dangling":["false"],"until":["x"]}`), "")
	})
}

// Compose recreates a container when the manifest of its image changes.
func TestAllNodesDescribeAnImageAlikeAndWithoutManifests(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		id := w.Hosts[0].ImageID("busybox")
		for i, h := range w.Hosts {
			own := fmt.Sprintf(`{"Id":%q,"Descriptor":{"digest":"sha256:%d"},"Size":%[2]d,"Manifests":[{"ID":"sha256:%[2]d"}]}`, id, i)
			h.ReplaceAnswer("/images/busybox:latest/json", own)
			h.ReplaceAnswer("/images/json", "["+own+"]")
		}
		describe := func(h *apitest.Host) (all string) {
			for _, path := range []string{"/images/busybox/json", "/images/json"} {
				all += h.Want(http.StatusOK, id, wire.Get, path+"?manifests=1", "").Body
			}
			if strings.Contains(all, "Descriptor") || strings.Contains(all, "Manifests") {
				t.Errorf("%s tells of manifests: %s", h.ID, all)
			}
			return all
		}
		for down, h := range w.Hosts[:2] {
			for _, other := range w.Hosts[down+1:] {
				if first, second := describe(h), describe(other); first != second {
					t.Errorf("%s says %s\n%s says %s", h.ID, first, other.ID, second)
				}
			}
			h.FailAndSettle()
		}
	})
}
