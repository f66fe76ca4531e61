package blackbox

import (
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAffinitiesKnowOnlyWhatTheCallerSees(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.CreateOutside("outside")
		rulesOf := map[string][]string{}
		for _, user := range []string{"bob", "carol"} {
			w.As(user, ledger.Member)
			id := h.Create(user+"-box", `{"Image":"busybox","Labels":{"team":"`+user+`"}}`)
			h.Want(http.StatusCreated, "", wire.Post, "/commit?container="+id+"&repo="+user+"-tools", "")
			w.Settle()
			image := w.ImageNamed(user + "-tools:latest").ID
			rulesOf[user] = []string{"container==" + user + "-b*", "container==" + id, "team==" + user, "image==" + user + "-t*", "image==" + image}
		}
		hidden := append(rulesOf["carol"], "container==outs*")
		want := func(status int, rules ...string) {
			t.Helper()
			for _, rule := range rules {
				if got := h.Ask(wire.Post, "/containers/create", `{"Image":"busybox","Env":["affinity:`+rule+`"]}`); got.Status != status {
					t.Errorf("%s: want status %d, got %+v", rule, status, got)
				}
			}
		}
		w.As("bob", ledger.Member)
		want(http.StatusCreated, hidden...)
		w.SetVisibility("own")
		want(http.StatusServiceUnavailable, hidden...)
		want(http.StatusCreated, rulesOf["bob"]...)
		want(http.StatusCreated, "image==busybox", "container!=carol-box", "team!=carol", "image!=carol-tools")
		w.As("alice", ledger.Admin)
		want(http.StatusCreated, hidden...)
	})
}

func TestAnAntiAffinityCountsContainersThatTheLogCannotMatch(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.CreateOutside("outside")
		w.Hosts[1].Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n2","role":"db1"}}`)
		w.Settle()
		h.Want(http.StatusServiceUnavailable, "n1 does not meet affinity:container!=outside, n2 does not meet affinity:role!=/db/", wire.Post,
			"/containers/create", `{"Image":"busybox","Env":["affinity:container!=outside","affinity:role!=/db/"]}`)
	})
}

func TestAQueuedContainerNamesTheAntiAffinityThatItWaitsFor(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Led.Store(true)
		const body = `{"Image":"busybox","Labels":{"role":"web","ddocker.wait":""},"Env":["affinity:role!=web"]}`
		h.Create("first", body)
		h.Create("second", body)
		w.Settle()
		for _, path := range []string{"/ddocker/why/second", protocol.PathQueue} {
			h.Want(http.StatusOK, "does not meet affinity:role!=web", wire.Get, path, "")
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/first?force=1", "")
		time.Sleep(time.Minute)
		if w.Placement("second").Waits() {
			t.Error("it is still queued")
		}
	})
}

func TestRefusalsOfAComposeNetworkSayWhatHelps(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		h.Want(http.StatusForbidden, "leave out --driver", wire.Post, "/networks/create", `{"Name":"shop_default","Driver":"overlay"}`)
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop_default"}`)
		w.As("carol", ledger.Member)
		h.Want(http.StatusForbidden, "docker compose -p NAME", wire.Post, "/containers/create",
			`{"Image":"busybox","Labels":{"com.docker.compose.project":"shop"},"HostConfig":{"NetworkMode":"shop_default"}}`)
	})
}
