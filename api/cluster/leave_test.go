package cluster_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// leaver is a member that leaves only by force, and notes who asked.
type leaver struct {
	fleet.Members
	asked *string
}

func (l leaver) Leave(_ context.Context, by string, force bool) error {
	*l.asked = fmt.Sprint(by, " ", force)
	if !force {
		return &ledger.Refusal{Code: ledger.Conflict, Message: "host n1 holds db"}
	}
	return nil
}

func TestOnlyAdminsHaveHostsLeave(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))
		asked := ""
		h.API.Cfg.Members = leaver{h.API.Cfg.Members, &asked}
		bob, alice := fleet.Caller{Name: "bob", Role: ledger.Member}, fleet.Caller{Name: "alice", Role: ledger.Admin}
		for _, step := range []struct {
			who          fleet.Caller
			method, path string
			status       int
			says         string
		}{
			{bob, wire.Get, "/ddocker/leave", http.StatusForbidden, "bob"},
			{bob, wire.Post, "/ddocker/leave?force=1", http.StatusForbidden, "bob"},
			{bob, wire.Del, "/ddocker/nodes/n2?force=1", http.StatusForbidden, "bob"},
			{bob, wire.Del, "/ddocker/nodes/n9", http.StatusForbidden, "bob"}, // bob does not even learn whether it exists
			{alice, wire.Get, "/ddocker/leave", http.StatusOK, `{"Node":"n1","Role":"leader","Containers":[],"Networks":[],"Volumes":[],"Images":[],"HandsBack":true}`},
			{alice, wire.Post, "/ddocker/leave", http.StatusConflict, "host n1 holds db"},
			{alice, wire.Post, "/ddocker/leave?force=1", http.StatusOK, `{"Node":"n1"`},
			{alice, wire.Del, "/ddocker/nodes/n1?force=1", http.StatusConflict, `to take it out of the cluster, run \"ddocker leave\" on it`},
			{alice, wire.Del, "/ddocker/nodes/n9", http.StatusNotFound, `No such node: n9: see \"ddocker nodes\"`},
			{alice, wire.Del, "/ddocker/nodes/n2", http.StatusConflict, `host n2 is up: run \"ddocker leave\" on it, or remove it with --force`},
			{alice, wire.Del, "/ddocker/nodes/id-n2?force=1", http.StatusOK, `"Containers":[{"Name":"web"`},
			{alice, wire.Del, "/ddocker/nodes/n2", http.StatusNotFound, "No such node: n2"},
		} {
			got := w.AsCaller(step.who, step.method, step.path, "")
			if got.Code != step.status || !strings.Contains(got.Body.String(), step.says) {
				t.Errorf("%s %s as %s: %d %s, want %d %s", step.method, step.path, step.who.Name, got.Code, got.Body, step.status, step.says)
			}
		}
		if asked != "alice true" {
			t.Errorf("the node was asked to leave by %q", asked)
		}
	})
}

func TestADeadHostIsRemovedBeforeGossipKnowsIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusOK, "", wire.Get, "/containers/json?all=1", "") // n2 has answered just now
		h.API.Cfg.Peer = func(string) http.RoundTripper { return apitest.Unplugged{} }
		h.Want(http.StatusOK, `{"Node":"n2"`, wire.Del, "/ddocker/nodes/n2", "")
	})
}

func TestALostContainerIsForgottenByItsOwnerAlone(t *testing.T) {
	carol, bob, alice := fleet.Caller{Name: "carol", Role: ledger.Member}, fleet.Caller{Name: "bob", Role: ledger.Member}, fleet.Caller{Name: "alice", Role: ledger.Admin}
	for _, c := range []struct {
		visibility string
		who        fleet.Caller
		sees       bool
		status     int
	}{
		{"all", bob, true, http.StatusForbidden}, {"own", bob, false, http.StatusNotFound},
		{"all", carol, true, http.StatusNoContent}, {"own", carol, true, http.StatusNoContent},
		{"all", alice, true, http.StatusNoContent}, {"own", alice, true, http.StatusNoContent},
	} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.SetVisibility(c.visibility)
			if got := w.AsCaller(carol, wire.Post, "/containers/create?name=web", apitest.BodyOn("n2")); got.Code != http.StatusCreated {
				t.Fatalf("create: %d %s", got.Code, got.Body)
			}
			w.Hosts[1].FailAndSettle()
			if got := w.AsCaller(alice, wire.Del, "/ddocker/nodes/n2", ""); got.Code != http.StatusOK {
				t.Fatalf("remove: %d %s", got.Code, got.Body)
			}
			what := fmt.Sprintf("visibility %s, %s", c.visibility, c.who.Name)
			if got := w.AsCaller(c.who, wire.Get, "/containers/json?all=1", "").Body.String(); strings.Contains(got, `"State":"lost"`) != c.sees {
				t.Errorf("%s: the list is %s", what, got)
			}
			for path, status := range map[string]int{"/containers/web/json": http.StatusOK, "/ddocker/why/web": http.StatusOK, "/containers/web/logs?stdout=1": http.StatusNotImplemented} {
				isTold := c.sees
				if !c.sees {
					status = http.StatusNotFound
				} else if strings.Contains(path, "/logs") && !c.who.Manages("carol") {
					status, isTold = http.StatusForbidden, false
				}
				got := w.AsCaller(c.who, wire.Get, path, "")
				if got.Code != status || strings.Contains(got.Body.String(), "it was on host n2, which was removed at ") != isTold {
					t.Errorf("%s: %s: %d %s", what, path, got.Code, got.Body)
				}
			}
			if got := w.AsCaller(c.who, wire.Del, "/containers/web", ""); got.Code != c.status {
				t.Errorf("%s: rm: %d %s", what, got.Code, got.Body)
			}
			left := strings.Contains(w.AsCaller(alice, wire.Get, "/containers/json?all=1", "").Body.String(), `"State":"lost"`)
			if forgotten := c.status == http.StatusNoContent; left == forgotten {
				t.Errorf("%s: afterwards it is listed: %v", what, left)
			}
		})
	}
}

func TestThePlanOfAHostsRemovalNamesItsLossesAndTheRefusal(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, request := w.Hosts[0], `[{"Method":"DELETE","URL":"/ddocker/nodes/n2"}]`
		h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))

		h.Want(http.StatusOK, `{"Change":"lost","Kind":"container","ID":"","Name":"web","Owner":"alice","Hosts":["n2"]}`, wire.Post, protocol.PathPlan, request)
		h.Want(http.StatusOK, "the removal would be refused: host n2 is up", wire.Post, protocol.PathPlan, request)
		h.Want(http.StatusOK, `"n2"`, wire.Get, protocol.PathNodes, "")
	})
}
