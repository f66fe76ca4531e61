package blackbox

import (
	"fmt"
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// wantSeen checks whether carol, who owns nothing, can inspect the images. She stays the caller.
func wantSeen(t *testing.T, w *apitest.World, want bool, refs ...string) {
	t.Helper()
	w.Settle()
	for _, ref := range refs {
		exists := w.AsCaller(fleet.Caller{Name: "root", Role: ledger.Admin}, wire.Get, "/images/"+ref+"/json", "").Code == http.StatusOK
		got := w.AsCaller(fleet.Caller{Name: "carol", Role: ledger.Member}, wire.Get, "/images/"+ref+"/json", "")
		if !exists || (got.Code == http.StatusOK) != want {
			t.Errorf("%s exists: %v, and carol gets status %d", ref, exists, got.Code)
		}
	}
}

// commitAs creates the user's container NAME, and commits it as NAME:1.
func commitAs(w *apitest.World, user string, role ledger.Role, name, image string) {
	w.As(user, role)
	w.Hosts[0].Create(name, fmt.Sprintf(`{"Image":%q}`, image))
	w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/commit?container="+name+"&repo="+name+"&tag=1", "")
	w.Settle()
}

func TestOwnersAndRolesDoNotChangeWhoSeesAnImage(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.SetVisibility("own")
		commitAs(w, "bob", ledger.Member, "bobs", "busybox")
		commitAs(w, "root", ledger.Admin, "roots", "busybox")

		for _, change := range []ledger.Command{
			{AddUser: &ledger.AddUser{Name: "bob", Role: ledger.Admin}},
			{Chown: &ledger.Chown{From: "bob", To: "root"}},
			{Chown: &ledger.Chown{To: "dave", Kind: ledger.KindImage, Keys: []string{"roots:1", "bobs:1", "busybox:latest"}}},
		} {
			w.Propose(change)
			wantSeen(t, w, false, "bobs:1", w.LedgerImage("bobs:1").ID)
			wantSeen(t, w, true, "roots:1", "busybox")
		}
	})
}

func TestAnAdminSharesNewImagesUnlessTheyHaveAUsersFiles(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		post := func(path string) apitest.Answer { return h.Want(http.StatusCreated, "", wire.Post, path, "") }
		commitAndTag := func(container, name string) {
			post("/images/" + apitest.Read[struct{ ID string }](w, post("/commit?container="+container)).ID + "/tag?repo=" + name)
		}
		w.SetVisibility("own")
		commitAs(w, "bob", ledger.Member, "bobs", "busybox")

		commitAs(w, "root", ledger.Admin, "roots", "busybox")
		w.Registry.Publish("pulled:1")
		h.Pull("pulled:1", "")
		h.Build("t=built", "FROM busybox\nRUN true")
		h.Load(w.Archive(map[string]string{"loaded:1": "files"}))
		post("/images/pulled:1/tag?repo=alias")
		commitAndTag("roots", "late")
		wantSeen(t, w, true, "roots:1", "pulled:1", "built", "loaded:1", "alias", "late")

		w.As("root", ledger.Admin)
		w.WantWords(post("/commit?container=bobs&repo=rescued").Header.Get(protocol.HeaderWarning), "not%20shared")
		w.WantWords(post("/images/bobs:1/tag?repo=alias").Header.Get(protocol.HeaderWarning), "not%20shared")
		commitAs(w, "root", ledger.Admin, "derived", "bobs:1")
		w.Propose(ledger.Command{Chown: &ledger.Chown{From: "bob", To: "root"}})
		w.Settle()
		post("/commit?container=bobs&repo=taken")
		post("/images/bobs:1/tag?repo=renamed")
		commitAndTag("bobs", "nameless")
		debugged := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, protocol.FillPath(protocol.PathDebug, "bobs"), "{}"))
		post("/commit?repo=debugged&container=" + debugged.ID)
		wantSeen(t, w, false, "rescued", "alias", "derived:1", "taken", "renamed", "nameless", "debugged", addCode(w, h, "pulled:1", "files"))
	})
}

func TestTheOwnerSharesAndUnsharesAnImage(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		commitAs(w, "bob", ledger.Member, "bobs", "busybox")
		h.Want(http.StatusOK, `"allVisible":true`, wire.Del, "/ddocker/images/bobs:1/share", "")
		w.SetVisibility("own")

		h.Want(http.StatusOK, "", wire.Post, "/ddocker/images/bobs:1/share", "")
		h.Load(w.Archive(map[string]string{"bobs:1": "newer"}))
		h.Want(http.StatusCreated, "", wire.Post, "/images/bobs:1/tag?repo=second", "")
		wantSeen(t, w, true, "bobs:1")
		wantSeen(t, w, false, "second")
		w.As("bob", ledger.Member)
		h.Want(http.StatusOK, `"sharedNames":["bobs:1"]`, wire.Del, "/ddocker/images/second/share", "")

		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, `"Shared":["bobs:1"]`, wire.Get, "/images/json", "")
		h.Want(http.StatusForbidden, "", wire.Del, "/ddocker/images/bobs:1/share", "")
		h.Want(http.StatusNotFound, "", wire.Post, "/ddocker/images/second/share", "")

		w.As("root", ledger.Admin)
		h.Want(http.StatusConflict, "has no owner", wire.Del, "/ddocker/images/busybox/share", "")
		h.Want(http.StatusOK, "", wire.Del, "/ddocker/images/"+w.LedgerImage("bobs:1").ID+"/share", "")
		wantSeen(t, w, false, "bobs:1", "second")
	})
}
