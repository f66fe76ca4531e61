package blackbox

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func labelled(labels map[string]string) string {
	return string(wire.Raw(map[string]any{"Image": "busybox", "Labels": labels}))
}

func forAccount(name string) string { return labelled(map[string]string{protocol.LabelAccount: name}) }

func byLabel(label string) string {
	return "all=1&filters=" + url.QueryEscape(wire.Filters{"label": {label}}.String())
}

func TestOnlyAdministratorsSetAccounts(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("alice", ledger.Admin)
		for _, name := range []string{"", "*", " kim", "a\nb", "a\u202eb", strings.Repeat("a", 256)} {
			h.Want(http.StatusBadRequest, "needs a name", wire.Post, "/containers/create", forAccount(name))
		}
		for _, name := range []string{"Zoë.O'Neil@example.edu", "auth0|12:3", "王 芳", "bob"} {
			h.Create("nb", forAccount(name))
			if p := w.Placement("nb"); p.Account != name || p.Owner != "alice" || h.Inspect("nb").Config.Labels[protocol.LabelAccount] != name {
				t.Errorf("%s: the placement is %s", name, wire.Raw(p))
			}
			limits := string(wire.Raw(map[string]any{"stopped": "rest", "limits": map[string]any{name: map[string]int{"gpus": 1}}}))
			if got := h.Want(http.StatusOK, "", wire.Post, protocol.PathSettings, limits); strings.Contains(got.Body, "Warnings") {
				t.Errorf("%s: %s", name, got.Body)
			}
			w.As("bob", ledger.Member)
			h.Want(http.StatusForbidden, "", wire.Del, "/containers/nb", "")
			h.Want(http.StatusForbidden, "only administrators", wire.Post, "/containers/create", forAccount(name))
			h.Want(http.StatusForbidden, "only administrators", wire.Post, "/containers/create", strings.Replace(forAccount(name), "Labels", "labels", 1))
			w.As("alice", ledger.Admin)
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb", "")
		}
	})
}

func TestAnAccountWritesToNoVolumeOfAnotherUser(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		mounting := func(account, volume string) string {
			return `{"Image":"busybox","Labels":{"ddocker.account":"` + account + `"},"HostConfig":{"Binds":["` + volume + `:/home"]}}`
		}
		w.As("bob", ledger.Member)
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"home-kim"}`)
		w.As("root", ledger.Admin)
		h.Want(http.StatusForbidden, "volume home-kim belongs to bob", wire.Post, "/containers/create", mounting("kim", "home-kim"))
		const home = `{"Image":"busybox","Labels":{"ddocker.account":"kim"},"HostConfig":{"Mounts":[{"Type":"volume","Source":"home-kim","Target":"/home","ReadOnly":%t}]}}`
		h.Want(http.StatusForbidden, "belongs to bob", wire.Post, "/containers/create", fmt.Sprintf(home, false))
		h.Create("reader", fmt.Sprintf(home, true))
		h.Create("bound", strings.Replace(mounting("kim", "home-kim"), ":/home", ":/home:z,ro", 1))
		h.Create("owner", mounting("bob", "home-kim"))
		h.Create("first", mounting("kim", "new"))
		h.Create("second", mounting("kim", "new"))
		h.Create("plain", apitest.BodyWithVolume("home-kim"))
		const borrower = `{"Image":"busybox","Labels":{"ddocker.account":"kim"},"HostConfig":{"VolumesFrom":[%q]}}`
		h.Want(http.StatusForbidden, "volume home-kim belongs to bob", wire.Post, "/containers/create", fmt.Sprintf(borrower, "plain"))
		h.Create("reads", fmt.Sprintf(borrower, "plain:ro"))
		h.Create("writes", fmt.Sprintf(borrower, "first"))
	})
}

func TestListsFindAnAccountUntilItsContainerIsGivenAway(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("alice", ledger.Admin)
		events := h.Watch(byLabel("ddocker.account=kim"))
		defer events.Close()
		h.Create("other", apitest.Busybox)
		h.Create("nb", forAccount("kim"))
		w.Settle()
		for _, query := range []string{byLabel("ddocker.account"), byLabel("ddocker.account=kim"), byLabel("ddocker.owner=kim") + "&ddocker.accounts=1"} {
			if rows := h.Ps(query); len(rows) != 1 || rows[0].Ddocker.Account != "kim" || rows[0].Labels[protocol.LabelAccount] != "kim" {
				t.Errorf("%s: %s", query, wire.Raw(rows))
			}
		}
		apitest.WantList(t, "by owner", apitest.FormatContainers(h.Ps(byLabel("ddocker.owner=kim"))))

		h.Want(http.StatusOK, "", wire.Post, protocol.PathChown+"?to=root&kind=container&names=nb", "")
		w.Settle()
		apitest.WantList(t, "after the chown", apitest.FormatContainers(h.Ps(byLabel("ddocker.account"))))
		w.As("bob", ledger.Member)
		h.Want(http.StatusCreated, `"Warnings":[]`, wire.Post, "/containers/create", labelled(h.Inspect("nb").Config.Labels))

		w.As("alice", ledger.Admin)
		h.Create("gone", forAccount("kim"))
		w.Settle()
		pruned := h.Want(http.StatusOK, "", wire.Post, apitest.OfAllUsers("/containers/prune", "label=ddocker.account=kim"), "")
		if deleted := apitest.Read[struct{ ContainersDeleted []string }](w, pruned).ContainersDeleted; len(deleted) != 1 {
			t.Errorf("the prune has removed %q", deleted)
		}
		apitest.WantList(t, "events", events.NewEvents(), "create nb on n1", "create gone on n1", "destroy gone on n1")
	})
}

func TestOverwrittenLabelsGetAWarning(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		warn := func(labels map[string]string) string {
			var answer struct{ Warnings []string }
			json.Unmarshal([]byte(h.Want(http.StatusCreated, "", wire.Post, "/containers/create", labelled(labels)).Body), &answer)
			return strings.Join(answer.Warnings, "\n")
		}
		w.As("alice", ledger.Admin)
		w.WantWords(warn(map[string]string{"ddocker.owner": "kim", "ddocker.placement": "x"}), "belongs to alice", "ddocker.account", "ddocker.placement")
		h.Create("nb", apitest.Busybox)
		inspected := h.Inspect("nb").Config.Labels
		w.As("bob", ledger.Member)
		if got := warn(inspected) + warn(map[string]string{"ddocker.owner": "bob"}); got != "" {
			t.Errorf("nothing is lost, but the warning is %q", got)
		}
		inspected["ddocker.owner"] = "kim"
		if got := warn(inspected); got != "the label ddocker.owner is ignored: the container belongs to bob" {
			t.Errorf("the warning is %q", got)
		}
		volume := w.AsCaller(fleet.Caller{Name: "bob", Role: ledger.Member}, wire.Post, "/volumes/create", `{"Name":"data","Labels":{"ddocker.owner":"kim"}}`)
		w.WantWords(volume.Header().Get(protocol.HeaderWarning), "ddocker.owner")
	})
}
