package objects_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// leaveFormerUsers removes the network shop of the caller. Its container ran has ended, and fresh has never run.
func leaveFormerUsers(h *apitest.Host) {
	h.Network("shop")
	for _, name := range []string{"ran", "fresh"} {
		h.Create(name, `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NetworkMode":"shop"},"NetworkingConfig":{"EndpointsConfig":{"shop":{"Aliases":["db"]}}}}`)
	}
	h.Want(http.StatusNoContent, "", wire.Post, "/containers/ran/start", "")
	h.Want(http.StatusNoContent, "", wire.Post, "/containers/ran/stop", "")
	h.Want(http.StatusNoContent, "", wire.Del, "/networks/shop", "")
}

func TestStoppedContainersDoNotKeepARemovedNetworksName(t *testing.T) {
	for who, role := range map[string]ledger.Role{"kim": ledger.Member, "root": ledger.Admin} {
		t.Run(who, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				h := w.Hosts[0]
				w.As("kim", ledger.Member)
				leaveFormerUsers(h)
				w.As(who, role)
				h.Want(http.StatusBadRequest, "at most", wire.Post, "/networks/create", `{"Name":"shop","Labels":{"long":"`+strings.Repeat("x", 70000)+`"}}`)
				h.Network("shop")
				apitest.WantList(t, "users", w.NetworkUsers("shop"), "fresh")
				time.Sleep(30 * time.Minute)
				apitest.WantList(t, "users after reconciling", w.NetworkUsers("shop"), "fresh")
				h.Want(http.StatusOK, `"db"`, wire.Get, "/containers/fresh/json", "")
				if who == "kim" {
					h.Want(http.StatusNoContent, "", wire.Post, "/containers/fresh/start", "")
				}
			})
		})
	}
}

func TestContainersOfAnotherUserKeepARemovedNetworksName(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.As("kim", ledger.Member)
		leaveFormerUsers(w.Hosts[0])
		w.As("lee", ledger.Member)
		w.Hosts[0].Want(http.StatusConflict, "2 containers still use it", wire.Post, "/networks/create", `{"Name":"shop"}`)
	})
}

func TestAContainerDoesNotStartOnAnotherUsersNetworkOfItsNetworksName(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("kim", ledger.Member)
		leaveFormerUsers(h)
		for _, name := range []string{"ran", "fresh"} { // as a create leaves them whose node has died
			w.Propose(ledger.Command{Attach: &ledger.Attach{Placement: w.Placement(name).ID, Network: "shop", Detach: true}})
		}
		w.As("lee", ledger.Member)
		h.Network("shop")
		h.Create("lees", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NetworkMode":"shop"}}`)
		w.As("kim", ledger.Member)
		h.Want(http.StatusForbidden, "network shop belongs to lee", wire.Post, "/containers/fresh/start", "")
		h.Want(http.StatusOK, "", wire.Get, "/containers/ran/archive?path=/", "")
	})
}

func TestARemovedNetworksNameWaitsForTheHostOfItsContainers(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		leaveFormerUsers(w.Hosts[0])
		w.Hosts[1].FailAndSettle()
		got := w.Hosts[0].Ask(wire.Post, "/networks/create", `{"Name":"shop"}`)
		if got.Status < http.StatusInternalServerError { // compose takes a conflict for success
			t.Errorf("the status is %d", got.Status)
		}
		w.WantWords(got.Body, "on host n2 has a removed network of that name")
	})
}
