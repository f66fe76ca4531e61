package api_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// withPrunables runs a test as the administrator alice, who has things on n1. Bob has his on n2.
func withPrunables(t *testing.T, test func(w *apitest.World, h *apitest.Host)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.CreateBelongings("bob", "n2")
		w.CreateBelongings("alice", "n1")
		w.As("alice", ledger.Admin)
		test(w, w.Hosts[0])
	})
}

func planPrune(w *apitest.World, path string, asked protocol.Prune) (keys, things []string) {
	w.Helper()
	asked.DryRun = true
	for _, t := range apitest.Read[protocol.PrunePreview](w, w.Hosts[0].Want(http.StatusOK, "", wire.Post, path, string(wire.Raw(asked)))).Things {
		keys, things = append(keys, t.Key), append(things, t.Name+" of "+t.Owner)
	}
	slices.Sort(things)
	return keys, things
}

func readRemovals(w *apitest.World, user string) (texts []string) {
	w.Settle()
	time.Sleep(5 * time.Second)
	w.As(user, ledger.Member)
	for _, n := range apitest.Read[[]protocol.Notice](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, protocol.PathNotices, "")) {
		if n.Event == protocol.NoticeRemoved {
			texts = append(texts, n.Text)
		}
	}
	return texts
}

func TestAnAdministratorPrunesOtherUsersThingsOnlyOnRequest(t *testing.T) {
	for _, c := range []struct {
		label string
		left  int
	}{{"of", 4}, {protocol.LabelAllUsers, 0}, {protocol.LabelAllUsers + "=false", 4}} {
		withPrunables(t, func(w *apitest.World, h *apitest.Host) {
			f := wire.Filters{"label": {c.label}}
			for _, kind := range []string{"containers", "networks", "volumes", "images"} {
				delete(f, "all")
				if kind == "volumes" {
					f["all"] = []string{"true"}
				}
				if kind == "images" {
					f.TakeLabel("of")
					f["dangling"] = []string{"false"}
				}
				h.Want(http.StatusOK, "", wire.Post, "/v1.41/"+kind+"/prune?filters="+url.QueryEscape(f.String()), "")
			}
			if left := w.Remaining("alice", "bob"); len(left) != c.left || strings.Contains(strings.Join(left, " "), "alice") {
				t.Errorf("%+v leaves %q", c, left)
			}
		})
	}
}

func TestAPruneRemovesNoMoreThanItsDryRunHasShown(t *testing.T) {
	withPrunables(t, func(w *apitest.World, h *apitest.Host) {
		const containers, volumes = protocol.PathPruneContainers, protocol.PathPruneVolumes + allVolumes
		_, mine := planPrune(w, containers, protocol.Prune{Mine: true})
		apitest.WantList(t, "mine", mine, "alice of alice")
		_, there := planPrune(w, containers, protocol.Prune{AllUsers: true, Nodes: []string{"n2"}})
		apitest.WantList(t, "on n2", there, "bob of bob")
		_, images := planPrune(w, protocol.PathPruneImages+"?filters="+url.QueryEscape(`{"dangling":["false"]}`), protocol.Prune{Mine: true})
		apitest.WantList(t, "images", images, "alice:latest of alice")
		h.Want(http.StatusBadRequest, "there is no host", wire.Post, containers, `{"Nodes":[""]}`)
		h.Want(http.StatusBadRequest, "unknown field", wire.Post, containers, `{"Older":"1h"}`)
		h.Want(http.StatusOK, `"ContainersDeleted":null`, wire.Post, containers, `{"AllUsers":true}`)

		h.Create("user", `{"Image":"busybox","HostConfig":{"Binds":["alice:/d"]}}`)
		_, unused := planPrune(w, volumes, protocol.Prune{AllUsers: true})
		apitest.WantList(t, "unused now", unused, "bob of bob")
		stopped, _ := planPrune(w, containers, protocol.Prune{AllUsers: true})
		shown, unused := planPrune(w, volumes, protocol.Prune{AllUsers: true, Without: stopped})
		apitest.WantList(t, "unused then", unused, "alice of alice", "bob of bob")

		w.As("bob", ledger.Member)
		h.Want(http.StatusForbidden, "only administrators", wire.Post, containers, `{"AllUsers":true}`)
		_, own := planPrune(w, containers, protocol.Prune{})
		apitest.WantList(t, "a user's plan", own, "bob of bob")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/bob", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/volumes/bob", "")
		h.Create("bob", `{"Image":"busybox"}`)
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"bob"}`)

		w.As("alice", ledger.Admin)
		h.Want(http.StatusOK, "", wire.Post, containers, string(wire.Raw(protocol.Prune{AllUsers: true, Only: stopped})))
		h.Want(http.StatusOK, `"VolumesDeleted":["alice"]`, wire.Post, volumes, string(wire.Raw(protocol.Prune{AllUsers: true, Only: shown})))
		if left := w.Remaining("bob"); len(left) != 4 {
			t.Errorf("bob has only %q", left)
		}
		apitest.WantList(t, "bob's notices", readRemovals(w, "bob"))
		apitest.WantList(t, "alice's notices", readRemovals(w, "alice"))
	})
}

func TestAnOwnerIsToldOfWhatIsLostWithAHost(t *testing.T) {
	withPrunables(t, func(w *apitest.World, _ *apitest.Host) {
		w.Propose(ledger.Command{Remove: &ledger.Remove{Node: "id-n2"}})
		w.WantWords(strings.Join(readRemovals(w, "bob"), "\n"), "container bob on n2 was lost with the host")
	})
}

func TestAnOwnerIsToldOfAnAdministratorsRemovals(t *testing.T) {
	withPrunables(t, func(w *apitest.World, h *apitest.Host) {
		w.As("bob", ledger.Member)
		for _, name := range strings.Fields("c1 c2 c3 c4 c5 c6 runs") {
			h.Create(name, apitest.BodyOn("n2"))
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/runs/start", "")
		w.As("alice", ledger.Admin)
		h.Want(http.StatusConflict, "", wire.Del, "/containers/runs", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/bob", "")
		h.Want(http.StatusOK, "", wire.Post, apitest.OfAllUsers("/containers/prune"), "")
		h.Want(http.StatusNoContent, "", wire.Del, "/volumes/bob", "")
		w.As("bob", ledger.Member)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/runs?force=1", "")
		told := readRemovals(w, "bob")
		if len(told) != 2 {
			t.Errorf("bob is told %q", told)
		}
		w.WantWords(strings.Join(told, "\n"), "7 of your containers on n2 (bob, ", "and 2 more) were removed by alice. There is no backup", "volume bob on ")
		apitest.WantList(t, "carol's notices", readRemovals(w, "carol"))
	})
}

func TestAPruneSparesALabVolumeThatIsNoLongerACache(t *testing.T) {
	for listed, want := range map[string]int{"editor": http.StatusNotFound, "other": http.StatusOK} {
		withPrunables(t, func(w *apitest.World, h *apitest.Host) {
			s := ledger.See(h.Replica, (*ledger.Ledger).Settings)
			s.Options, s.Caches = []string{"-v editor:/editor"}, []string{"editor"}
			w.Configure(s)
			h.Create("once", apitest.BodyWithVolume("editor"))
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/once", "")
			s.Caches = []string{listed}
			w.Configure(s)
			h.Want(http.StatusOK, "", wire.Post, apitest.OfAllUsers("/volumes/prune", "all=true"), "")
			h.Want(want, "", wire.Get, "/volumes/editor", "")
		})
	}
}
