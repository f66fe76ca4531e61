package blackbox

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// scatter creates a container on each host, although none of them asks for a host, and returns their IDs.
func scatter(w *apitest.World, names ...string) (ids []string) {
	w.Helper()
	for i, name := range names {
		ids = append(ids, w.Hosts[0].Create(name, `{"Image":"busybox","Labels":{"ddocker.node":"~`+w.Hosts[i].API.Cfg.Name+`"}}`))
		if got := w.Placement(name).Node; got != w.Hosts[i].ID {
			w.Fatalf("%s is on %s", name, got)
		}
	}
	return ids
}

func wantOn(w *apitest.World, node string, names ...string) {
	w.Helper()
	for _, name := range names {
		if got := w.Placement(name).Node; got != node {
			w.Errorf("%s is on %s, want %s", name, got, node)
		}
	}
}

func TestCompanionsThatHaveNotRunMeetOnOneHost(t *testing.T) {
	for _, role := range []ledger.Role{ledger.Admin, ledger.Member} {
		apitest.InWorld(t, 3, func(w *apitest.World) {
			w.As("bob", role)
			h, ids := w.Hosts[0], scatter(w, "one", "two", "three")
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/two/start", "")
			h.Create("all", `{"Image":"busybox","HostConfig":{"VolumesFrom":["`+ids[0]+`:ro","two"],"Links":["three:db","one"]}}`)
			wantOn(w, "id-n2", "one", "two", "three", "all")
			h.Want(http.StatusOK, w.Placement("one").Container+":ro", wire.Get, "/containers/all/json", "")
			apitest.WantList(t, "containers of n1", h.ContainerNames())
		})
	}
}

func TestACompanionThatHasNotRunGoesToTheFiles(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		scatter(w, "store")
		w.Hosts[1].Create("backup", `{"Image":"busybox","HostConfig":{"VolumesFrom":["store"],"Binds":["/srv/backup:/backup"]}}`)
		wantOn(w, "id-n2", "store", "backup")
	})
}

func TestCompanionsStayIfAMoveWouldLoseSomething(t *testing.T) {
	for name, hold := range map[string]func(w *apitest.World){
		"it has run": func(w *apitest.World) {
			w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/one/start", "")
		},
		"it has files": func(w *apitest.World) { w.CopyFile("one", "/") },
		"a third uses it": func(w *apitest.World) {
			w.Hosts[0].Create("side", `{"Image":"busybox","HostConfig":{"NetworkMode":"container:one"}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				scatter(w, "one", "two")
				w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/two/start", "")
				hold(w)
				w.Hosts[0].Want(http.StatusBadRequest, "needs both host n1 (container one is there) and host n2 (container two is there): create the container and what it uses on one host, with the same --node or label ddocker.node",
					wire.Post, "/containers/create", `{"Image":"busybox","HostConfig":{"VolumesFrom":["one","two"]}}`)
				wantOn(w, "id-n1", "one")
			})
		})
	}
}

func TestAProjectWithAVolumeStartsWhereItWasTypedWhicheverServiceComesFirst(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		h := w.Hosts[2] // the fullest
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"mydata","Labels":{"com.docker.compose.project":"shop"}}`)
		h.Create("first", service("shop", ``))
		wantOn(w, "id-n3", "first")
	})
}
