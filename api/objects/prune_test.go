package objects_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/filters"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestUsersPruneWhatIsTheirOwn(t *testing.T) {
	named := "?filters=" + url.QueryEscape(`{"all":["1"]}`)
	for prune, gone := range map[string]string{
		"/containers/prune":       "container bob",
		"/v1.41/containers/prune": "container bob",
		"/networks/prune":         "network bob",
		"/volumes/prune" + named:  "volume bob",
		"/v1.41/volumes/prune":    "",
		"/v1.44/volumes/prune":    "", // the volume has a name
		"/volumes/prune":          "",
		"/images/prune":           "",
		"/build/prune":            "",
		"/containers/prune?filters=%7B%22label%22%3A%5B%22of%3Dbob%22%5D%7D":          "container bob",
		"/containers/prune?filters=%7B%22label%22%3A%5B%22of%3Dcarol%22%5D%7D":        "",
		"/containers/prune?filters=%7B%22label!%22%3A%5B%22of%22%5D%7D":               "",
		"/containers/prune?filters=%7B%22until%22%3A%5B%221h%22%5D%7D":                "",
		"/containers/prune?filters=%7B%22label%22%3A%5B%22ddocker.node%3Dn1%22%5D%7D": "",
		"/networks/prune?filters=%7B%22label!%22%3A%7B%22of%3Dcarol%22%3Atrue%7D%7D":  "network bob",
		"/containers/prune?filters=%7B%22label%22%3A%5B%22ddocker.node%3Dn2%22%5D%7D": "container bob",
		"/networks/prune?filters=%7B%22label%22%3A%7B%22of%3Dcarol%22%3Atrue%7D%7D":   "",
	} {
		t.Run(prune, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				w.CreateBelongings("carol", "n1")
				w.CreateBelongings("bob", "n2")
				before := w.Remaining("bob", "carol")
				if len(before) != 8 {
					t.Fatalf("there are %q", before)
				}
				w.As("bob", ledger.Member)
				got := w.Hosts[0].Want(http.StatusOK, "", wire.Post, prune, "")
				want := slices.DeleteFunc(slices.Clone(before), func(what string) bool { return what == gone })
				apitest.WantList(t, "left", w.Remaining("bob", "carol"), want...)
				if told := !strings.Contains(got.Body, "null") && !strings.Contains(got.Body, "[]"); told != (gone != "") {
					t.Errorf("the answer is %s", got.Body)
				}
			})
		})
	}
}

func TestAnOldHostMakesNoClientPruneNamedVolumes(t *testing.T) {
	for _, c := range []struct {
		client string
		all    bool
	}{
		{client: protocol.UserAgent("1")},
		{client: "Docker-Client/29.9.0 (linux)"},
		{client: protocol.UserAgent("1"), all: true},
		{client: apitest.DockerCLI},
		{client: apitest.DockerPy},
		{client: apitest.DockerPy, all: true},
	} {
		for _, role := range []ledger.Role{ledger.Member, ledger.Admin} {
			t.Run(fmt.Sprint(c, role), func(t *testing.T) {
				apitest.InWorld(t, 2, func(w *apitest.World) {
					w.As("bob", role)
					h, unlabelled := w.Hosts[0], strings.Repeat("a", 64)
					want := []string{unlabelled}
					for _, name := range []string{unlabelled, "home"} {
						h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"`+name+`"}`)
					}
					if c.all {
						want = append(want, "home")
					}
					wanted := filters.NewArgs()
					if c.all {
						wanted.Add("all", "true")
					}
					report, err := h.CLI(c.client).VolumesPrune(w.Context(), wanted)
					if err != nil {
						t.Fatal(err)
					}
					apitest.WantList(t, "pruned", report.VolumesDeleted, want...)
					if !c.all {
						h.Want(http.StatusOK, "", wire.Get, "/volumes/home", "")
					}
				})
			})
		}
	}
}

func TestUsersPruneNoNamesOfImagesThatOthersGave(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.CreateBelongings("carol", "n1")
		w.ShareImage("carol:latest")
		w.CreateBelongings("bob", "n2")
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/images/carol/tag?repo=shared", "") // bob's name for carol's image
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=bob", "")         // without a name
		w.As("bob", ledger.Member)
		all := "?filters=" + url.QueryEscape(`{"dangling":["false"]}`)
		done := apitest.Read[images.Pruned](w, h.Want(http.StatusOK, "", wire.Post, "/images/prune"+all, ""))
		var names []string
		for _, one := range done.ImagesDeleted {
			if one.Untagged != "" {
				names = append(names, one.Untagged)
			}
		}
		slices.Sort(names)
		apitest.WantList(t, "removed names", names, "bob:latest", "shared:latest")
		if w.LedgerImage("carol:latest") == nil || w.LedgerImage("busybox:latest") == nil {
			t.Error("names of others were removed")
		}
	})
}

func TestUsersPruneNothingThatRunsOrIsUsed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		h := w.Hosts[0]
		h.Network("bob")
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"bob"}`)
		h.Create("bob", `{"Image":"busybox","HostConfig":{"NetworkMode":"bob","Binds":["bob:/d"]}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/bob/start", "")
		h.Want(http.StatusOK, `{"ContainersDeleted":null,"SpaceReclaimed":0}`, wire.Post, "/containers/prune", "")
		h.Want(http.StatusOK, `{"NetworksDeleted":null}`, wire.Post, "/networks/prune", "")
		h.Want(http.StatusOK, `{"SpaceReclaimed":0,"VolumesDeleted":null}`, wire.Post, "/volumes/prune?filters="+url.QueryEscape(`{"all":["1"]}`), "")
		apitest.WantList(t, "left", w.Remaining("bob"), "container bob", "network bob", "volume bob")
		w.As("bob", ledger.Member)
		h.Want(http.StatusBadRequest, "invalid filter 'name'", wire.Post, "/containers/prune?filters="+url.QueryEscape(`{"name":["bob"]}`), "")
		h.Want(http.StatusBadRequest, "invalid filter", wire.Post, "/volumes/prune?filters={", "")
		h.Want(http.StatusBadRequest, "until=x", wire.Post, "/networks/prune?filters="+url.QueryEscape(`{"until":["x"]}`), "")
	})
}
