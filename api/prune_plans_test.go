package api_test

import (
	"fmt"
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

const (
	allVolumes = "?filters=%7B%22all%22%3A%5B%221%22%5D%7D"
	allImages  = "?filters=%7B%22dangling%22%3A%5B%22false%22%5D%7D"
)

// systemPrune returns the requests of "system prune --all", and of "volume prune --all".
func systemPrune() []string {
	return []string{protocol.PathPruneContainers, protocol.PathPruneNetworks, protocol.PathPruneVolumes + allVolumes, protocol.PathPruneImages + allImages}
}

func planAll(w *apitest.World, method string, routes ...string) protocol.Plan {
	w.Helper()
	var requests []protocol.PlannedRequest
	for _, route := range routes {
		requests = append(requests, protocol.PlannedRequest{Method: method, URL: route})
	}
	return apitest.Read[protocol.Plan](w, w.Hosts[0].Want(http.StatusOK, "", wire.Post, protocol.PathPlan, string(wire.Raw(requests))))
}

// carryOut approves a plan, and returns the last route's answer.
func carryOut(w *apitest.World, plan protocol.Plan, routes ...string) (last apitest.Answer) {
	w.Helper()
	for _, route := range routes {
		last = w.Hosts[0].Want(http.StatusOK, "", wire.Post, route, string(wire.Raw(protocol.Prune{Only: plan.Keys()})))
		w.Settle()
	}
	return last
}

func listEffects(plan protocol.Plan) (lines []string) {
	for _, e := range plan.Effects {
		lines = append(lines, fmt.Sprint(e.Change, " ", e.Kind, " ", e.Name))
	}
	return lines
}

// submit creates a member on a host. More is the rest of its body's labels and fields.
func submit(w *apitest.World, job string, index int, host, labels, fields string) string {
	name := protocol.MemberName(job, index)
	w.Hosts[0].Create(name, fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.node":%q,"ddocker.job":%q,"ddocker.job.index":"%d"%s}%s}`, host, job, index, labels, fields))
	return name
}

func endMember(w *apitest.World, host int, name string, code int) {
	time.Sleep(5 * time.Second)
	w.Hosts[host].Twin.Exit(name, code)
	time.Sleep(5 * time.Second)
}

func TestASystemPruneTakesAllThatItsPlanHasShown(t *testing.T) {
	for _, role := range []ledger.Role{ledger.Member, ledger.Admin} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.CreateBelongings("bob", "n1")
			w.Propose(ledger.Command{AddUser: &ledger.AddUser{Name: "carol", Role: role, By: "root"}})
			w.CreateBelongings("carol", "n1")
			w.As("carol", role)
			h := w.Hosts[0]
			h.Create("user", `{"Image":"carol","Volumes":{"/scratch":{}},"HostConfig":{"NetworkMode":"carol","Binds":["carol:/d"]}}`)
			w.Settle()

			plan := planAll(w, wire.Post, systemPrune()...)
			if len(plan.Keys()) != 6 || len(plan.Effects) != 6 {
				t.Errorf("the plan of a %s is %q", role, listEffects(plan))
			}
			carryOut(w, plan, systemPrune()...)
			apitest.WantList(t, "left", w.Remaining("bob", "carol", "user"), "container bob", "network bob", "volume bob", "image bob")
			apitest.WantList(t, "volumes", h.Volumes(), "bob")
		})
	}
}

func TestAPruneSkipsWhatWasUsedWhileItsQuestionWasOpen(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.CreateBelongings("bob", "n1")
		h := w.Hosts[0]
		plan := planAll(w, wire.Post, systemPrune()...)

		h.Want(http.StatusNoContent, "", wire.Post, "/containers/bob/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/bob/stop", "")
		h.Create("once", `{"Image":"bob","HostConfig":{"NetworkMode":"bob","Binds":["bob:/d"]}}`)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/once", "")
		h.Create("new", `{"Image":"bob"}`)

		carryOut(w, plan, systemPrune()...)
		apitest.WantList(t, "left", w.Remaining("bob", "new"), "container bob", "container new", "network bob", "volume bob", "image bob")
	})
}

func TestAPruneSkipsAContainerFromOutsideThatHasRunMeanwhile(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h, prune := w.Hosts[0], apitest.OfAllUsers(protocol.PathPruneContainers)
		h.CreateOutside("idle")
		h.CreateOutside("busy")
		plan := planAll(w, wire.Post, prune)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/busy/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/busy/stop", "")

		carryOut(w, plan, prune)
		apitest.WantList(t, "left", h.ContainerNames(), "busy")
	})
}

func TestAnAdministratorPrunesWhatHasNoOwnerOnlyForAllUsers(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.CreateOutside("byhand")
		if _, _, err := h.Docker.CreateNetwork(w.Context(), []byte(`{"Name":"byhand"}`)); err != nil {
			t.Fatal(err)
		}
		h.Create("student", `{"Image":"busybox","Labels":{"ddocker.account":"ann"}}`)
		w.Settle()

		plan := planAll(w, wire.Post, systemPrune()...)
		apitest.WantList(t, "the plan", listEffects(plan))
		w.WantWords(strings.Join(plan.Warnings, "\n"), "--all-users")
		for _, route := range systemPrune() {
			h.Want(http.StatusOK, "", wire.Post, strings.TrimPrefix(route, "/ddocker"), "")
		}

		all := planAll(w, wire.Post, apitest.OfAllUsers("/containers/prune"), apitest.OfAllUsers("/networks/prune"), apitest.OfAllUsers("/images/prune", "dangling=false"))
		w.WantWords(strings.Join(listEffects(all), "\n"), "container byhand", "container student", "network byhand", "image busybox:latest")
	})
}

func TestAnAdministratorPrunesAStudentsHomeOnlyForAllUsers(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("own", `{"Image":"busybox","HostConfig":{"Binds":["own:/d"]}}`)
		for _, name := range []string{"ann", "kim"} {
			h.Create(name, fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.account":%q},"HostConfig":{"Binds":["home-%[1]s:/d"]}}`, name))
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/ann", "") // she has logged out
		w.Settle()

		for _, route := range []string{"/containers/prune", "/volumes/prune" + allVolumes} {
			h.Want(http.StatusOK, "", wire.Post, route, "")
			w.Settle()
		}
		apitest.WantList(t, "containers", h.ContainerNames(), "kim")
		apitest.WantList(t, "volumes", h.Volumes(), "home-ann", "home-kim")

		h.Want(http.StatusOK, "home-ann", wire.Post, apitest.OfAllUsers("/volumes/prune", "all=1"), "")
	})
}

func TestOnlyJobsPruneTakesMembers(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		h := w.Hosts[0]
		h.Network("net")
		const inherited, needs = `,"com.docker.compose.project":"app"`, `,"Volumes":{"/scratch":{}},"HostConfig":{"NetworkMode":"net"}`
		first, second := submit(w, "lr", 1, "n1", inherited, needs), submit(w, "lr", 2, "n1", inherited, needs)

		for _, name := range []string{first, second} {
			apitest.WantList(t, "the plan while the job runs", listEffects(planAll(w, wire.Post, protocol.PathPruneJobs)))
			endMember(w, 0, name, 0)
			for _, route := range systemPrune() {
				h.Want(http.StatusOK, "", wire.Post, strings.TrimPrefix(route, "/ddocker"), "")
			}
			if w.Placement(first) == nil || w.Placement(second) == nil || !slices.Contains(h.Networks(), "net") {
				t.Fatalf("after the end of %s, a prune has left %q and %q", name, h.ContainerNames(), h.Networks())
			}
		}
		plan := planAll(w, wire.Post, systemPrune()...)
		apitest.WantList(t, "the plan", listEffects(plan))
		apitest.WantList(t, "its warnings", plan.Warnings, `the members of jobs are kept: "ddocker jobs prune" removes ended jobs`)
		apitest.WantList(t, "compose's project", apitest.FormatContainers(h.Ps("?all=1&filters="+url.QueryEscape(`{"label":["com.docker.compose.project=app"]}`))))

		carryOut(w, planAll(w, wire.Post, protocol.PathPruneJobs), protocol.PathPruneJobs)
		h.Want(http.StatusNotFound, "", wire.Get, "/ddocker/jobs/lr", "")
	})
}

func TestJobsPruneKeepsAWholeJobThatWasRetriedMeanwhile(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		endMember(w, 0, submit(w, "lr", 1, "n1", "", ""), 0)
		endMember(w, 0, submit(w, "lr", 2, "n1", "", ""), 1)
		plan := planAll(w, wire.Post, protocol.PathPruneJobs)
		apitest.WantList(t, "the plan", listEffects(plan), "removed container lr-1", "removed container lr-2")

		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/ddocker/queue/lr-2/join", "")
		endMember(w, 0, "lr-2", 0)
		done := apitest.Read[protocol.Plan](w, carryOut(w, plan, protocol.PathPruneJobs+"?name=lr"))
		apitest.WantList(t, "done", listEffects(done), "kept job lr")
		if w.Placement("lr-1") == nil || w.Placement("lr-2") == nil {
			t.Error("a member is gone")
		}
	})
}

func TestJobsPruneChoosesByOwnerAgeHostAndNeed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		endMember(w, 0, submit(w, "old", 1, "n1", "", ""), 0)
		endMember(w, 1, submit(w, "old", 2, "n2", "", ""), 0)
		time.Sleep(5 * time.Minute)
		endMember(w, 0, submit(w, "new", 1, "n1", "", ""), 0)
		endMember(w, 0, submit(w, "prep", 1, "n1", "", ""), 1)
		submit(w, "fit", 1, "n1", `,"ddocker.job.after":"prep"`, "")
		wantJobs := func(query string, want ...string) {
			t.Helper()
			apitest.WantList(t, query, listEffects(planAll(w, wire.Post, protocol.PathPruneJobs+query)), want...)
		}

		wantJobs("", "removed container old-1", "removed container old-2", "removed container new-1", "kept job prep")
		wantJobs("?older=4m", "removed container old-1", "removed container old-2")
		wantJobs("?filters="+url.QueryEscape(`{"node":["n2"]}`), "removed container old-2")
		w.Hosts[0].Want(http.StatusForbidden, "only administrators", wire.Post, protocol.PathPruneJobs, `{"AllUsers":true}`)
		w.Hosts[0].Want(http.StatusBadRequest, "there is no host", wire.Post, protocol.PathPruneJobs, `{"Nodes":["none"]}`)

		w.As("alice", ledger.Admin)
		wantJobs("")
		w.Hosts[1].FailAndSettle()
		wantJobs(apitest.OfAllUsers("")+"&older=4m", "removed container old-1", "kept container old-2")
	})
}

func TestAPurgeTakesOnlyWhatItsPlanHasShown(t *testing.T) {
	const removal, purge = "/ddocker/users/bob?purge=1", "/ddocker/users/bob/purge"
	withPrunables(t, func(w *apitest.World, h *apitest.Host) {
		h.AddDataset("scans", "bob", map[string]string{"a": "1"})
		plan := planAll(w, wire.Del, removal)

		w.As("bob", ledger.Member)
		h.Want(http.StatusForbidden, "", wire.Post, purge, "{}")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/bob/start", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/volumes/bob", "")
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"bob"}`)

		w.As("alice", ledger.Admin)
		h.Want(http.StatusBadRequest, "", wire.Post, purge, `{"DryRun":true}`)
		done := apitest.Read[protocol.Plan](w, carryOut(w, plan, purge))
		w.WantWords(strings.Join(listEffects(done), "\n"), "kept container bob", "kept volume bob", "removed network bob", "removed image bob:latest", "removed dataset scans")
		apitest.WantList(t, "left", w.Remaining("bob"), "container bob", "volume bob")

		carryOut(w, planAll(w, wire.Del, removal), purge)
		apitest.WantList(t, "left after a repeat", w.Remaining("bob"))
	})
}
