package objects_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

func withNetwork(name string) string {
	return `{"Image":"busybox","HostConfig":{"NetworkMode":"` + name + `"}}`
}

func TestAReplicaThatIsBehindTakesNoNetworkForUnfinished(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Replica.Before(func(c ledger.Command) {
			if c.Made != nil {
				w.Hosts[1].Replica.Lag()
			}
		})
		w.Hosts[0].Network("shop")
		w.Hosts[1].Create("web", withNetwork("shop"))
	})
}

func TestContainersOfANetworkAreOnOneHost(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		id := w.Hosts[0].Network("shop")
		for i, ref := range []string{"shop", id, id[:12]} {
			name := fmt.Sprintf("c%d", i)
			w.Hosts[i].Create(name, withNetwork(ref))
			w.Hosts[i].Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
		}
		node := w.Placement("c0").Node
		if w.Placement("c1").Node != node || w.Placement("c2").Node != node {
			t.Errorf("they are on %s, %s and %s", node, w.Placement("c1").Node, w.Placement("c2").Node)
		}
		w.Settle()
		apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop"), node)
		in := apitest.Read[struct {
			ID         string
			Containers map[string]struct{ Name string }
		}](w, w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/networks/shop", ""))
		if in.ID != id || len(in.Containers) != 3 {
			t.Errorf("inspected as %+v", in)
		}
	})
}

func TestANetworkIsListedOnceAndItsNameIsTakenOnce(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		for _, h := range w.Hosts {
			apitest.WantList(t, "networks", h.Networks(), "bridge", "host", "none", "shop")
			h.Want(http.StatusConflict, "network with name shop already exists", wire.Post, "/networks/create", `{"name":"shop"}`)
		}
		if _, _, err := w.Hosts[1].Docker.CreateNetwork(w.Context(), []byte(`{"Name":"byhand"}`)); err != nil {
			t.Fatal(err)
		}
		apitest.WantList(t, "networks", w.Hosts[2].Networks(), "bridge", "byhand", "host", "none", "shop")
		w.Hosts[2].Want(http.StatusConflict, "network with name byhand already exists", wire.Post, "/networks/create", `{"Name":"byhand"}`)
		w.Hosts[2].Create("guest", withNetwork("byhand"))
		if got := w.Placement("guest").Node; got != "id-n2" {
			t.Errorf("a container on a network of n2 is on %s", got)
		}
	})
}

func TestANetworkThatAnEngineRefusesLeavesNoName(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusNotFound, `plugin \"odd\" not found`, wire.Post, "/networks/create", `{"Name":"shop","Driver":"odd"}`)
		w.Hosts[0].Want(http.StatusForbidden, "predefined", wire.Post, "/networks/create", `{"Name":"bridge"}`)
		w.Hosts[0].Want(http.StatusBadRequest, "not a JSON object", wire.Post, "/networks/create", `[]`)
		w.Hosts[0].Want(http.StatusBadRequest, "the same to Docker", wire.Post, "/networks/create", `{"Name":"a","name":"b"}`)
		w.Hosts[0].Want(http.StatusBadRequest, "", wire.Post, "/networks/create", `{"Name":"a"}{"Name":"b"}`)
		w.Hosts[1].Network("shop")
	})
}

func TestANetworkGoesWhereItsFirstContainerFindsCapacity(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].Network("shop")
		first := w.HostsWithObject("shop")[0]
		other := map[string]string{"id-n1": "n2", "id-n2": "n1"}[first]
		w.Hosts[0].Create("far", `{"Image":"busybox","Labels":{"ddocker.node":"`+other+`"},"HostConfig":{"NetworkMode":"shop"}}`)
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/far/start", "")
		w.Settle()
		time.Sleep(time.Minute) // reconciled
		apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop"), "id-"+other)
		if in := apitest.Read[apitest.NetworkRow](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/networks/"+id, "")); in.ID != id {
			t.Errorf("the network has the ID %s, want %s", in.ID, id)
		}
		for _, path := range []string{"/containers/far/json", "/containers/json?all=1", "/containers/json?all=1&filters=" + url.QueryEscape(`{"network":["`+id+`"]}`)} {
			w.Hosts[0].Want(http.StatusOK, `"NetworkID":"`+id+`"`, wire.Get, path, "")
		}
		for _, n := range apitest.Read[[]apitest.NetworkRow](w, w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/networks", "")) {
			if n.Name == "shop" && n.ID != id {
				t.Errorf("the network is listed with the ID %s, want %s", n.ID, id)
			}
		}
	})
}

func TestAContainerThatAsksForAHostHasItsNetworkThereToo(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		w.Hosts[0].Create("first", withNetwork("shop"))
		other := map[string]string{"id-n1": "n2", "id-n2": "n1"}[w.Placement("first").Node]
		w.Hosts[0].Create("far", `{"Image":"busybox","Labels":{"ddocker.node":"`+other+`"},"HostConfig":{"NetworkMode":"shop"}}`)
		if got := w.HostsWithObject("shop"); len(got) != 2 {
			t.Errorf("the network is on %v", got)
		}
		w.Hosts[0].Want(http.StatusForbidden, "is used by container far", wire.Del, "/networks/shop", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/far", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/networks/shop", "")
		time.Sleep(time.Minute)
		apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop"))
		apitest.WantList(t, "networks", w.Hosts[1].Networks(), "bridge", "host", "none")
	})
}

func TestConnectStaysOnTheContainersHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		w.Hosts[0].Create("one", apitest.BodyOn("n1"))
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"Container":"one"}`)
		w.Hosts[0].Create("two", `{"Image":"busybox","HostConfig":{"Binds":["/srv:/srv"]}}`)
		w.Hosts[1].Create("three", `{"Image":"busybox","HostConfig":{"Binds":["/srv:/srv"]}}`)
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"container":"two"}`)
		w.Hosts[1].Want(http.StatusConflict, "container three is on host n2, and network shop on host n1", wire.Post, "/networks/shop/connect", `{"Container":"three"}`)
		apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop"), "id-n1")
		w.Hosts[1].Want(http.StatusNotFound, "network nowhere not found", wire.Post, "/networks/nowhere/connect", `{"Container":"one"}`)
		w.Hosts[1].Want(http.StatusNotFound, "No such container: nobody", wire.Post, "/networks/shop/connect", `{"Container":"nobody"}`)
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/networks/shop/disconnect", `{"Container":"two"}`)
		w.Log.Replica().View(func(l *ledger.Ledger) {
			if users := l.UsersOf(l.Object(ledger.Network, "shop")); len(users) != 1 || users[0].Name != "one" {
				t.Errorf("its users are %v", users)
			}
		})
	})
}

// fullPool is a node that can create only a few more networks.
type fullPool struct {
	local.Node
	left int
}

func (f *fullPool) EnsureNetwork(ctx context.Context, network string) error {
	if f.left--; f.left < 0 {
		return errors.New("pool overlaps")
	}
	return f.Node.EnsureNetwork(ctx, network)
}

// A container that counts as a user of a network ties it to a host.
func TestAConnectThatFailsLeavesNoUser(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		home := w.HostsWithObject("shop")[0]
		away := map[string]string{"id-n1": "n2", "id-n2": "n1"}[home]
		w.Hosts[0].Create("web", apitest.BodyOn(away))
		far := w.Host("id-" + away)
		node := far.API.Local.Cfg.Node
		for works := range 2 { // how often the host can create the network before it fails
			far.API.Local.Cfg.Node = &fullPool{Node: node, left: works}
			w.Hosts[0].Want(http.StatusServiceUnavailable, "pool overlaps", wire.Post, "/networks/shop/connect", `{"Container":"web"}`)
			apitest.WantList(t, "users", w.NetworkUsers("shop"))
			if works == 0 {
				time.Sleep(5 * time.Minute)
				apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop"), home)
				apitest.WantList(t, "networks", w.Hosts[0].Networks(), "bridge", "host", "none", "shop")
			}
		}
		far.API.Local.Cfg.Node = node
		if err := node.EnsureNetwork(w.Context(), "shop"); err != nil {
			t.Fatal(err)
		}
		far.Twin.FailAfterSuccess(enginetest.Change)
		w.Hosts[0].Want(http.StatusInternalServerError, "after the fact", wire.Post, "/networks/shop/connect", `{"Container":"web"}`)
		apitest.WantList(t, "users", w.NetworkUsers("shop"), "web")
	})
}

func TestADisconnectOfWhatIsNotConnectedLeavesNoUser(t *testing.T) {
	for name, made := range map[string]bool{"and the host has the network": true, "and the host has no such network": false} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				w.Hosts[0].Network("shop")
				host := w.HostsWithObject("shop")[0]
				if !made {
					host = map[string]string{"id-n1": "id-n2", "id-n2": "id-n1"}[host]
				}
				w.Hosts[0].Create("web", apitest.BodyOn(strings.TrimPrefix(host, "id-")))
				p := w.Placement("web")
				if _, _, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: "shop"}}); err != nil {
					t.Fatal(err)
				}
				apitest.WantList(t, "users", w.NetworkUsers("shop"), "web")
				w.Hosts[0].Want(http.StatusInternalServerError, "not connected", wire.Post, "/networks/shop/disconnect", `{"Container":"web"}`)
				apitest.WantList(t, "users", w.NetworkUsers("shop"))
			})
		})
	}
}

func TestADisconnectOnAHostThatHasJustRemovedItsInstanceSaysNotConnected(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].Network("shop")
		w.Hosts[0].Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NetworkMode":"shop"}}`)
		w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"Container":"web"}`)
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/disconnect", `{"Container":"web"}`)
		if err := w.Hosts[1].Docker.RemoveNetwork(w.Context(), "shop"); err != nil {
			t.Fatal(err)
		}
		w.Hosts[0].Want(http.StatusInternalServerError, "is not connected to network shop", wire.Post, "/networks/"+id+"/disconnect", `{"Container":"web"}`)
	})
}

// The node that serves the request dies after it changed the ledger and before it asks the engine.
func TestAConnectThatDiedHalfWayIsUndoneInTheEnd(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		home := w.HostsWithObject("shop")[0]
		for _, name := range []string{"web", "db", "cache"} {
			w.Hosts[0].Create(name, apitest.BodyOn(strings.TrimPrefix(home, "id-")))
			if name == "cache" {
				continue
			}
			attach := &ledger.Attach{Placement: w.Placement(name).ID, Network: "shop"}
			if _, _, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Attach: attach}); err != nil {
				t.Fatal(err)
			}
		}
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"Container":"cache"}`)
		time.Sleep(8 * time.Minute) // a connect may take some minutes
		apitest.WantList(t, "users", w.NetworkUsers("shop"), "cache", "db", "web")
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"Container":"db"}`)
		time.Sleep(5 * time.Minute)
		apitest.WantList(t, "users", w.NetworkUsers("shop"), "cache", "db")
		before := w.Log.Len()
		time.Sleep(20 * time.Minute)
		if n := w.Log.Len() - before; n > 0 {
			t.Errorf("the repair does not come to rest: %d more commands", n)
		}
	})
}

// The record of a disconnect reaches the ledger after the container was connected again.
func TestADetachmentThatComesLateLeavesItsUser(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		for _, name := range []string{"web", "db"} {
			w.Hosts[0].Create(name, withNetwork("shop"))
		}
		w.Settle()
		late := func() {
			for _, name := range []string{"web", "db"} {
				detach := &ledger.Attach{Placement: w.Placement(name).ID, Network: "shop", Detach: true}
				if _, _, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Attach: detach}); err != nil {
					t.Fatal(err)
				}
			}
		}
		late()
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"Container":"db"}`)
		apitest.WantList(t, "users", w.NetworkUsers("shop"), "db")
		time.Sleep(12 * time.Minute)
		apitest.WantList(t, "users", w.NetworkUsers("shop"), "db", "web")
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/disconnect", `{"Container":"db"}`)
		time.Sleep(12 * time.Minute)
		apitest.WantList(t, "users", w.NetworkUsers("shop"), "web")
	})
}

func TestNetworksOfAHostThatIsDownStayListed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		w.Hosts[0].Create("web", withNetwork("shop"))
		w.Settle()
		holder := w.Host(w.Placement("web").Node)
		asked := w.Hosts[0]
		if asked == holder {
			asked = w.Hosts[1]
		}
		holder.Fail()
		apitest.WantList(t, "networks", asked.Networks(), "bridge", "host", "none", "shop")
		asked.Want(http.StatusConflict, "already exists on host", wire.Post, "/networks/create", `{"Name":"shop"}`)
		asked.Want(http.StatusOK, `{"Name":"web"}`, wire.Get, "/networks/shop", "")
		asked.Want(http.StatusServiceUnavailable, "network shop is on host", wire.Post, "/containers/create?name=more", withNetwork("shop"))
		holder.StopAgent() // the machine is up, so the ledger does not answer for its engine
		asked.Want(http.StatusServiceUnavailable, "does not answer", wire.Get, "/networks/shop", "")
	})
}

func TestANetworkThatSomebodyRemovedOnItsHostIsGone(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Network("shop")
		for _, h := range w.Hosts {
			if ids, err := h.Docker.Networks(w.Context()); err == nil && ids["shop"] != "" {
				if err := h.Docker.RemoveNetwork(w.Context(), ids["shop"]); err != nil {
					t.Fatal(err)
				}
			}
		}
		time.Sleep(2 * time.Minute)
		apitest.WantList(t, "networks", w.Hosts[0].Networks(), "bridge", "host", "none")
		w.Hosts[1].Network("shop")
	})
}

func TestAPruneTakesWhatNoContainerUsesOnAllHosts(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Network("used")
		w.Hosts[0].Network("idle")
		w.Hosts[0].Create("web", `{"Image":"busybox","HostConfig":{"NetworkMode":"used","Binds":["data:/d"]}}`)
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"spare"}`)
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		got := w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/networks/prune", "")
		if !strings.Contains(got.Body, `["idle"]`) {
			t.Errorf("pruned %s", got.Body)
		}
		if got := w.Hosts[1].Want(http.StatusOK, "", wire.Post, apitest.PruneNamedVolumes, ""); !strings.Contains(got.Body, `["spare"]`) {
			t.Errorf("pruned %s", got.Body)
		}
		apitest.WantList(t, "networks", w.Hosts[2].Networks(), "bridge", "host", "none", "used")
		w.Hosts[2].Network("idle")
	})
}

// This is what compose does for down and up, with a network whose first container was on another
// host.
func TestANetworkThatMovedIsGoneWhenItIsRemoved(t *testing.T) {
	for name, hangs := range map[string]bool{"at once": false, "while its first host hangs": true} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 3, func(w *apitest.World) {
				w.Hosts[0].Network("shop")
				first := w.Host(w.HostsWithObject("shop")[0])
				other := map[bool]string{true: "n2", false: "n1"}[first.ID == "id-n1"]
				w.Hosts[0].Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"`+other+`"}}`)
				w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/networks/shop/connect", `{"Container":"web"}`)
				w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/web", "")
				ask := w.Host("id-" + other)
				if hangs {
					first.Twin.Hang()
				}
				ask.Want(http.StatusNoContent, "", wire.Del, "/networks/shop", "")
				if hangs {
					first.Twin.Unhang()
				}
				apitest.WantList(t, "networks", w.Hosts[2].Networks(), "bridge", "host", "none")
				ask.Want(http.StatusNotFound, "not found", wire.Get, "/networks/shop", "")
				ask.Network("shop")
				ask.Create("web", withNetwork("shop"))
				time.Sleep(2 * time.Minute)
				apitest.WantList(t, "hosts with the network", w.HostsWithObject("shop"), w.Placement("web").Node)
			})
		})
	}
}

func TestANetworkMayHaveAnyNameThatAPathCanCarry(t *testing.T) {
	for _, name := range []string{"my net", "50% off", "a;b?c#d", "größe", ".hidden", " ", "..", "a/../b", "a\nb", "/a"} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			h := w.Hosts[1]
			body := string(wire.Raw(map[string]string{"Name": name}))
			path := "/networks/" + url.PathEscape(name)
			if strings.Trim(name, " .") == "" || strings.ContainsAny(name, "/\n") {
				h.Want(http.StatusBadRequest, "invalid network name", wire.Post, "/networks/create", body)
				return
			}
			h.Want(http.StatusCreated, "", wire.Post, "/networks/create", body)
			h.Want(http.StatusOK, "", wire.Get, path, "")
			h.Create("web", string(wire.Raw(map[string]any{"Image": "busybox", "HostConfig": map[string]string{"NetworkMode": name}})))
			h.Want(http.StatusOK, "", wire.Post, path+"/disconnect", `{"Container":"web"}`)
			h.Want(http.StatusOK, "", wire.Post, path+"/connect", `{"Container":"web"}`)
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/web", "")
			h.Want(http.StatusNoContent, "", wire.Del, path, "")
			apitest.WantList(t, "networks", h.Networks(), "bridge", "host", "none")
		})
	}
}
