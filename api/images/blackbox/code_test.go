package blackbox

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func codePath(base, layer string) string {
	return protocol.PathCode + "?" + url.Values{"fromImage": {base}, "digest": {digest.FromString(layer).String()}, "size": {strconv.Itoa(len(layer))}}.Encode()
}

func findCode(w *apitest.World, h *apitest.Host, base, layer string) string {
	w.Helper()
	return apitest.Read[struct{ Name string }](w, h.Want(http.StatusOK, "", wire.Get, codePath(base, layer), "")).Name
}

func addCode(w *apitest.World, h *apitest.Host, base, layer string) string {
	w.Helper()
	return apitest.Read[struct{ Name string }](w, h.Want(http.StatusCreated, "code.ddocker/", wire.Post, codePath(base, layer), layer)).Name
}

// withBase plays as the user bob, with a shared image base:1 of an admin that only n2 has.
func withBase(t *testing.T, play func(w *apitest.World)) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Load(w.Archive(map[string]string{"base:1": "base"}))
		w.ShareImage("base:1")
		w.As("bob", ledger.Member)
		play(w)
	})
}

func TestCodeBecomesAnImageWhereItsBaseIs(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h, layer := w.Hosts[0], strings.Repeat("x", wire.MaxBody+1)
		if name := findCode(w, h, "base:1", layer); name != "" {
			t.Fatalf("found %s before the upload", name)
		}
		name := addCode(w, h, "base:1", layer)
		apitest.WantList(t, "hosts", w.HostsWithImage(name), "n2")
		if i := w.LedgerImage(name); i.Owner != "bob" || !ledger.IsCodeName(name) || !strings.Contains(name, "/bob:") {
			t.Errorf("the image is %+v", i)
		}
		w.Settle()
		if found, again := findCode(w, w.Hosts[2], "base:1", layer), addCode(w, w.Hosts[1], "base:1", layer); found != name || again != name {
			t.Errorf("the same files are %q and %q, not %q", found, again, name)
		}
		if findCode(w, h, "base:1", "other")+findCode(w, h, "busybox", layer) != "" {
			t.Error("other files, or another base, count as present")
		}
		h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=job", fmt.Sprintf(`{"Image":%q,"Labels":{%q:"n3"}}`, name, protocol.LabelNode))
		apitest.WantList(t, "hosts", w.HostsWithImage(name), "n2", "n3")

		w.As("alice", ledger.Admin)
		var made []string
		for _, e := range h.AuditEntries("") {
			if e.Route == protocol.PathCode && e.Status == http.StatusCreated {
				made = append(made, e.User+" "+e.Object+" "+e.Made)
			}
		}
		apitest.WantList(t, "audit log", made, "bob base:1 "+name, "bob base:1 "+name)
	})
}

func TestWrongOrIncompleteCodeLeavesNothing(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h, before := w.Hosts[0], len(w.Hosts[0].Images(""))
		for _, body := range []string{"fil", "fixes", ""} {
			h.Want(http.StatusBadRequest, "incomplete, or does not have its digest", wire.Post, codePath("base:1", "files"), body)
		}
		w.Settle()
		if findCode(w, h, "base:1", "files") != "" || len(h.Images("")) != before {
			t.Errorf("images: %v", apitest.FormatImages(h.Images("")))
		}
	})
}

func TestTheDigestOfAnotherUsersCodeIsNotEnough(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[0]
		bobs := addCode(w, h, "base:1", "files")
		w.As("carol", ledger.Member)
		if name := findCode(w, h, "base:1", "files"); name != "" {
			t.Errorf("carol is given %s", name)
		}
		h.Want(http.StatusBadRequest, "digest", wire.Post, codePath("base:1", "files"), "guess")
		if carols := addCode(w, h, "base:1", "files"); w.LedgerImage(carols).ID == w.LedgerImage(bobs).ID {
			t.Error("both users have one image")
		}
	})
}

func TestANameThatAnotherUserHasIsNotUsedForCode(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[0]
		name := addCode(w, h, "base:1", "files")
		id := w.LedgerImage(name).ID
		h.Want(http.StatusOK, "", wire.Del, "/images/"+name, "")
		w.As("carol", ledger.Member)
		h.Want(http.StatusCreated, "", wire.Post, "/images/busybox/tag?repo="+name, "")
		w.As("bob", ledger.Member)
		if found := findCode(w, h, "base:1", "files"); found != "" {
			t.Errorf("bob is given %s", found)
		}
		other := addCode(w, h, "base:1", "files")
		w.Settle()
		if other == name || w.LedgerImage(other).ID != id || findCode(w, h, "base:1", "files") != other {
			t.Errorf("bob's image is %+v", w.LedgerImage(other))
		}
	})
}

func TestCodeNeedsABaseThatTheUserSeesButNoRightToBuild(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Allow("swap")
		w.SetVisibility("own")
		bobs := addCode(w, h, "base:1", "files")
		w.As("carol", ledger.Member)
		for _, base := range []string{bobs, w.LedgerImage(bobs).ID, "absent:1"} {
			h.Want(http.StatusNotFound, "No such image", wire.Get, codePath(base, "more"), "")
			h.Want(http.StatusNotFound, "No such image", wire.Post, codePath(base, "more"), "more")
		}
		if list := apitest.FormatImages(h.Images("")); slices.ContainsFunc(list, func(row string) bool { return strings.Contains(row, "bob") }) {
			t.Errorf("carol sees %v", list)
		}
	})
}

func TestCodeOnADeadHostIsSentAgain(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		name := addCode(w, w.Hosts[1], "busybox", "files")
		w.Settle()
		w.Mu.Lock()
		w.Down["id-n2"] = true
		w.Mu.Unlock()
		h := w.Hosts[0]
		if found, again := findCode(w, h, "busybox", "files"), addCode(w, h, "busybox", "files"); found != "" || again != name {
			t.Errorf("found %q, made %q", found, again)
		}
		h.Want(http.StatusServiceUnavailable, "host n2, which does not answer", wire.Get, codePath("base:1", "files"), "")
	})
}

func TestCodeIsRefusedBeforeItsUpload(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h, path := w.Hosts[0], codePath("base:1", "files")
		for _, method := range []string{wire.Get, wire.Post} {
			h.Want(http.StatusRequestEntityTooLarge, ".ddockerignore", method, strings.Replace(path, "size=5", fmt.Sprint("size=", images.MaxCodeLayer+1), 1), "")
			for _, bad := range []string{strings.Replace(path, "size=5", "size=-5", 1), strings.Replace(path, "sha256", "md5", 1), path + "&commit=main"} {
				h.Want(http.StatusBadRequest, "a directory needs", method, bad, "")
			}
			h.Want(http.StatusBadRequest, "is no valid name of an image", method, codePath("../x", "files"), "")
		}
	})
}

func TestCodeHasItsCommitInALabel(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		commit := strings.Repeat("a", 40) + "-dirty"
		made := w.Hosts[0].Want(http.StatusCreated, "", wire.Post, codePath("base:1", "files")+"&commit="+commit, "files")
		name := apitest.Read[struct{ Name string }](w, made).Name
		var told struct {
			Config struct{ Labels map[string]string }
		}
		json.Unmarshal(w.Hosts[0].API.Images.InspectImage(w.Context(), name), &told)
		if told.Config.Labels["ddocker.code.commit"] != commit || findCode(w, w.Hosts[0], "base:1", "files") != "" {
			t.Errorf("labels %v", told.Config.Labels)
		}
	})
}

func TestTheNewOwnerOfAJobCanGiveItNewCode(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		w.SetVisibility("own")
		h := w.Hosts[0]
		bobs := addCode(w, h, "base:1", "files")
		h.Create("fit", fmt.Sprintf(`{"Image":%q,"Labels":{%q:"fit"}}`, bobs, protocol.LabelJob))
		w.As("carol", ledger.Member)
		h.Want(http.StatusNotFound, "No such image", wire.Get, codePath(bobs, "fix"), "")
		w.Propose(ledger.Command{Chown: &ledger.Chown{To: "carol", Kind: ledger.KindContainer, Keys: []string{w.Placement("fit").ID}}})
		w.Settle()
		if i := w.LedgerImage(addCode(w, h, bobs, "fix")); i.Owner != "carol" {
			t.Errorf("the new code is %+v", i)
		}
	})
}

func TestEverydayWorkListsNoImages(t *testing.T) {
	apitest.InWorldOf(t, 2, map[string][2]string{"n1": {"1.24", "1.52"}, "n2": {"1.24", "1.52"}}, func(w *apitest.World) {
		h := w.Hosts[0]
		time.Sleep(time.Minute)
		var lists atomic.Int64
		for _, one := range w.Hosts {
			one.Twin.RefuseIf(func(r *http.Request) string {
				if strings.HasSuffix(r.URL.Path, "/images/json") {
					lists.Add(1)
				}
				return ""
			})
		}

		h.Load(w.Archive(map[string]string{"base:1": "base"}))
		code := addCode(w, h, "base:1", "edited")
		h.Create("job", strings.Replace(apitest.BodyOn("n2"), "busybox", code, 1))
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=job&repo=result", "")
		h.Want(http.StatusCreated, "", wire.Post, "/images/result/tag?repo=kept", "")
		h.Want(http.StatusOK, "", http.MethodDelete, "/images/result", "")
		w.Hosts[1].Twin.AddImage("plain:1")
		time.Sleep(10 * time.Minute)

		info := apitest.Read[struct{ Images int }](w, h.Want(http.StatusOK, "", wire.Get, "/info", ""))
		if info.Images != 5 {
			t.Errorf("info counts %d images", info.Images)
		}
		if n := lists.Load(); n > 0 {
			t.Errorf("%d lists of all images", n)
		}
		for _, name := range []string{code, "kept:latest", "plain:1"} {
			if w.LedgerImage(name) == nil || !slices.Contains(w.HostsWithImage(name), "n2") {
				t.Errorf("the cluster or n2 lacks %s", name)
			}
		}
	})
}

func TestAMemberThatCannotBeQueuedGetsNoNewCode(t *testing.T) {
	withBase(t, func(w *apitest.World) {
		h := w.Hosts[1]
		h.AddDataset("set", "bob", map[string]string{"f": "1"})
		w.As("bob", ledger.Member)
		old, fixed := addCode(w, h, "base:1", "old"), addCode(w, h, "base:1", "fixed")
		h.Create("fit", fmt.Sprintf(`{"Image":%q,"Labels":{%q:"fit",%q:"set:/data"}}`, old, protocol.LabelJob, protocol.LabelData))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/fit/stop", "")
		time.Sleep(time.Minute)
		h.Want(http.StatusOK, "", wire.Del, protocol.FillPath(protocol.PathDataset, "set")+"?force=1", "")
		w.Settle()

		refusal := h.Want(http.StatusConflict, "", wire.Post, protocol.FillPath(protocol.PathQueueJoin, "fit"), "")
		h.Want(http.StatusConflict, refusal.Body, wire.Post, protocol.FillPath(protocol.PathQueueCode, "fit")+"?image="+fixed, "")
		if code := w.Placement("fit").Code(); code != nil {
			t.Errorf("it has got the code %s", code.Image)
		}
	})
}
