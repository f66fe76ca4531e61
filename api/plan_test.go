package api_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func askPlan(w *apitest.World, status int, method, path string) apitest.Answer {
	w.Helper()
	return w.Hosts[0].Want(status, "", wire.Post, protocol.PathPlan, string(wire.Raw([]protocol.PlannedRequest{{Method: method, URL: path}})))
}

// wantPlan takes each effect as "CHANGE KIND NAME OWNER [USER]".
func wantPlan(w *apitest.World, method, path string, want ...string) {
	w.Helper()
	var got []string
	for _, e := range apitest.Read[protocol.Plan](w, askPlan(w, http.StatusOK, method, path)).Effects {
		got = append(got, strings.TrimSpace(strings.Join([]string{string(e.Change), string(e.Kind), e.Name, e.Owner, e.User}, " ")))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.Errorf("the plan of %s %s is\n%q, want\n%q", method, path, got, want)
	}
}

func wantNotices(w *apitest.World, user string, words ...string) {
	w.Helper()
	w.Settle()
	w.As(user, ledger.Member)
	w.WantWords(w.Hosts[0].Want(http.StatusOK, "", wire.Get, protocol.PathNotices, "").Body, words...)
}

// mountScans gives bob a stopped notebook with a shared dataset of carol's.
func mountScans(w *apitest.World) {
	h := w.Hosts[0]
	h.AddDataset("scans", "carol", map[string]string{"f": "1"})
	w.ShareDataset("scans", "carol")
	w.RunAs("bob", "nb", `{"Image":"busybox","Labels":{"`+protocol.LabelData+`":"carol/scans:/d"}}`)
	h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
	w.Settle()
}

func TestRemovingADatasetNamesAndTellsTheColleagueWhoMountsIt(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		const path = "/ddocker/datasets/scans@1"
		mountScans(w)
		w.As("bob", ledger.Member)
		askPlan(w, http.StatusForbidden, wire.Del, path)

		w.As("carol", ledger.Member)
		wantPlan(w, wire.Del, path, "removed dataset scans@1 carol", "cannot-start container nb bob")
		w.SetVisibility("own")
		w.As("carol", ledger.Member)
		wantPlan(w, wire.Del, path, "removed dataset scans@1 carol", "cannot-start container  another user")

		w.Hosts[0].Want(http.StatusOK, "cannot start again: 1 container of another user (mounts dataset scans@1)", wire.Del, path, "")
		wantNotices(w, "bob", "after a change by carol, your container nb (mounts dataset scans@1) cannot start again")
	})
}

func TestAPlanNeedsTheRightOfItsRequest(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.SetVisibility("own")
		w.CreateSecrets()
		w.As("bob", ledger.Member)
		for _, row := range w.Hosts[0].API.Table {
			if row.Plan == nil {
				continue
			}
			path := protocol.FillPath(row.Path, "diary")
			if path == row.Path { // a prune names its things in the query
				path += "?name=carol/diary&filters=" + url.QueryEscape(`{"label":["ddocker.all-users"]}`)
			}
			body := ""
			if strings.HasSuffix(row.Path, "/prune") {
				body = "{}"
			}
			refusal := w.Hosts[0].Ask(row.Method, path, body)
			if got := askPlan(w, refusal.Status, row.Method, path); refusal.Status < http.StatusBadRequest || got.Body != refusal.Body {
				t.Errorf("%s %s answers %s, and its plan %s", row.Method, path, refusal.Body, got.Body)
			}
		}
		askPlan(w, http.StatusBadRequest, wire.Post, "/containers/diary/pause")
	})
}

func TestThePlanOfAPurgeKeepsWhatOthersNeed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		mountScans(w)
		w.CreateBelongings("carol", "n1")
		w.As("alice", ledger.Admin)

		wantPlan(w, wire.Del, "/ddocker/users/carol", "removed user carol", "cannot-start container carol carol")
		wantPlan(w, wire.Del, "/ddocker/users/carol?purge=1", "removed user carol", "kept dataset scans carol",
			"removed container carol carol", "removed volume carol carol", "removed network carol carol", "removed image carol:latest carol")
		askPlan(w, http.StatusNotFound, wire.Del, "/ddocker/users/carol?to=bbo")
		if left := w.Remaining("carol"); len(left) != 4 {
			t.Errorf("after the plans, carol has %q", left)
		}
	})
}

func TestAChownAndARoleSayWhoReadsAndWhatCannotStart(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		const chown, promote = "/ddocker/chown?to=bob&kind=volume&names=home", "/ddocker/users/bob/role?role=admin"
		h := w.Hosts[0]
		w.RunAs("bob", "his", apitest.Busybox)
		w.RunAs("carol", "nb", `{"Image":"busybox","HostConfig":{"Binds":["home:/d"]}}`)
		w.As("alice", ledger.Admin)

		wantPlan(w, wire.Post, chown, "given volume home carol bob", "readable volume home carol bob", "unreadable volume home carol carol", "cannot-start container nb carol")
		h.Want(http.StatusOK, "cannot start again", wire.Post, chown, "")
		wantPlan(w, wire.Post, promote, "role user bob bob", "readable container nb carol bob")
		h.Want(http.StatusNoContent, "", wire.Post, promote, "")

		wantNotices(w, "carol", "alice has given your volume home to bob", "cannot start again", "bob can read your container nb")
		wantNotices(w, "bob", "alice has given you volume home", "alice has changed your role to admin")
	})
}

func TestAPruneTellsOfNetworksImagesAndStrandedContainers(t *testing.T) {
	withPrunables(t, func(w *apitest.World, h *apitest.Host) {
		w.As("bob", ledger.Member)
		h.Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NetworkMode":"bob"}}`)
		w.As("alice", ledger.Admin)

		h.Want(http.StatusOK, "needs network bob", wire.Post, protocol.PathPruneNetworks, `{"AllUsers":true,"DryRun":true}`)
		h.Want(http.StatusOK, "", wire.Post, apitest.OfAllUsers("/networks/prune"), "")
		h.Want(http.StatusOK, "", wire.Post, apitest.OfAllUsers("/images/prune", "dangling=false"), "")
		wantNotices(w, "bob", "alice has removed your network bob, image bob:latest", "your container db (needs network bob) cannot start again")
	})
}

func TestAChownApprovesOnlyThePathsOfItsPlan(t *testing.T) {
	inScene(t, func(s *scene) {
		const again = "/ddocker/chown?to=bob&kind=container&names=box"
		link := s.root + "/bob/link"
		point(t, link, "../alice/keys")
		s.adopt(link + ":/w")
		s.As("alice", ledger.Admin)

		wantPlan(s.World, wire.Post, again, "readable host path "+s.root+"/alice/keys  bob")
		plan := apitest.Read[protocol.Plan](s.World, askPlan(s.World, http.StatusOK, wire.Post, again))
		approved := again + "&" + protocol.QueryPaths + "=" + plan.PathsDigest()
		s.n1.Want(http.StatusOK, "", wire.Post, approved, "")

		point(t, link, "../alice")
		s.n1.Want(http.StatusConflict, "no longer leads where the plan said", wire.Post, approved, "")
		s.n1.Want(http.StatusForbidden, redirected, wire.Post, boxRestart, "")
	})
}

func TestAChownNamesWhatAContainerBringsAlong(t *testing.T) {
	inScene(t, func(s *scene) {
		const giveVolume = "/ddocker/chown?to=alice&kind=volume&names=n2/plain"
		link := s.root + "/bob/link"
		point(t, link, "../alice/keys")
		s.RunAs("carol", "hers", apitest.Busybox)
		s.adopt("plain:/d", link+":/w")
		s.As("alice", ledger.Admin)
		s.n1.Create("tracer", `{"Image":"busybox","HostConfig":{"CapAdd":["SYS_PTRACE"]}}`)
		describe := func(path string) string {
			plan := apitest.Read[protocol.Plan](s.World, askPlan(s.World, http.StatusOK, wire.Post, path))
			return strings.Join(append(plan.Sentences(), plan.Warnings...), "\n")
		}

		s.WantWords(describe("/ddocker/chown?to=carol&kind=container&names=box&names=tracer"), "plain (through container box)", "denies: cap-add=SYS_PTRACE")
		s.WantWords(describe(giveVolume), "cannot start again: 1 container of bob on n2: box")

		point(t, link, "../alice")
		s.n1.Want(http.StatusForbidden, redirected, wire.Get, protocol.FillPath(protocol.PathWhy, "box"), "")
		if text := describe(giveVolume); strings.Contains(text, "cannot start") {
			t.Errorf("the plan is blamed for a container that was blocked before: %s", text)
		}
	})
}

func TestAChownNamesWhatARunningContainerKeepsMounted(t *testing.T) {
	inScene(t, func(s *scene) {
		const chown = "/ddocker/chown?to=carol&kind=container&names=box"
		s.n2.AddDataset("scans", "bob", map[string]string{"f": "1"})
		s.Propose(ledger.Command{ID: "hide", ShareDataset: &ledger.ShareDataset{Owner: "bob", Name: "scans", Private: true}})
		s.run(`,"ddocker.data":"scans:/d"`, "")
		s.As("alice", ledger.Admin)

		always := []string{"given container box bob carol", "readable container box bob carol", "unreadable container box bob bob", "cannot-start container box carol"}
		wantPlan(s.World, wire.Post, chown, always...)
		s.WantWords(askPlan(s.World, http.StatusOK, wire.Post, chown).Body, "container box mounts "+s.root+"/bob/work, dataset ", "scans@1, so only admins can enter it")
		plan := apitest.Read[protocol.Plan](s.World, askPlan(s.World, http.StatusOK, wire.Post, chown))

		// The container's end closes those mounts, and does not outdate the approval.
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/box/stop", "")
		wantPlan(s.World, wire.Post, chown, always...)
		s.n1.Want(http.StatusOK, "--output will fail for box", wire.Post, chown+"&"+protocol.QueryPaths+"="+plan.PathsDigest(), "")
	})
}

func TestAChownNamesWhatCanThenBePreempted(t *testing.T) {
	inScene(t, func(s *scene) {
		s.RunAs("carol", "older", apitest.BodyWithGPUs(1, "", ""))
		s.Settle()
		s.RunAs("bob", "his", apitest.BodyWithGPUs(1, "", ""))
		s.As("alice", ledger.Admin)

		plan := askPlan(s.World, http.StatusOK, wire.Post, "/ddocker/chown?to=bob&from=carol")
		s.WantWords(plan.Body, "bob will have 2 GPUs with a quota of 1, so his can be preempted")
	})
}
