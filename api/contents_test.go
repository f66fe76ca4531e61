package api_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

const private = "private-words"

func byLabel(label string) string {
	return "?all=1&filters=" + url.QueryEscape(wire.Filters{"label": {label}}.String())
}

func TestAColleagueLearnsOnlyWhoRunsWhat(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("carol", ledger.Member)
		const labels = `"Labels":{"note":"` + private + `","` + private + `":"","com.docker.compose.project.working_dir":"/` + private + `"}`
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"notes",`+labels+`}`)
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"lab",`+labels+`}`)
		id := h.Create("nb", `{"Image":"busybox","Cmd":["serve"],"Env":["A=`+private+`","`+private+`=1"],"WorkingDir":"/`+private+`",`+labels+
			`,"Healthcheck":{"Test":["CMD","`+private+`"]},"HostConfig":{"Binds":["notes:/`+private+`"]}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		holder := w.Host(w.Placement("nb").Node)
		holder.Twin.Print(id, private)
		session := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/containers/nb/exec", `{"Cmd":["echo","`+private+`"]}`)).ID
		w.Settle()

		lists := []string{"/containers/json", "/volumes", "/networks"}
		for _, path := range append(lists, "/containers/nb/logs?stdout=1", "/containers/nb/json", fmt.Sprint("/events?since=1&until=", time.Now().Unix()+1)) {
			h.Want(http.StatusOK, private, wire.Get, path, "")
		}

		w.As("bob", ledger.Member)
		for _, path := range []string{"/containers/nb/logs?stdout=1", "/containers/" + id[:12] + "/top", "/containers/nb/changes", "/exec/" + session + "/json"} {
			h.Want(http.StatusForbidden, "container nb belongs to carol", wire.Get, path, "")
		}
		w.WantWords(h.Want(http.StatusOK, "", wire.Get, "/containers/nb/json", "").Body, `"Cmd":["serve"]`, `"ddocker.owner":"carol"`, `"Running":true`)
		w.WantWords(h.Want(http.StatusOK, "", wire.Get, "/containers/json", "").Body, `"/nb"`, `"busybox"`, `"Owner":"carol"`)
		for _, list := range lists {
			if got := h.Want(http.StatusOK, "", wire.Get, list+byLabel("note="+private), ""); strings.Contains(got.Body, "carol") {
				t.Errorf("a filter confirms a hidden label: %s", got.Body)
			}
		}

		askAll := func() {
			askEverything(w, []string{"nb", id, session, "notes", "lab"}, func(row *fleet.Route, path string, got apitest.Answer) {
				if text := fmt.Sprint(got.Header, got.Body); strings.Contains(text, private) {
					t.Errorf("%s %s tells bob %.2000s", row.Method, path, text)
				}
			})
		}
		askAll()
		w.Hosts[0].FailAndSettle()
		askAll()
	})
}

func TestAColleagueLearnsTheExitCodeButNotTheEnginesWords(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("carol", ledger.Member)
		id := h.Create("nb", apitest.Busybox)

		for _, c := range []struct{ method, path, answer string }{
			{wire.Post, "/wait", `{"StatusCode":128,"Error":{"Message":"mount ` + private + `"}}`},
			{wire.Get, "/json", `{"State":{"ExitCode":128,"Error":"mount ` + private + `"}}`},
		} {
			h.ReplaceAnswer("/containers/"+id+c.path, c.answer)
			w.As("carol", ledger.Member)
			h.Want(http.StatusOK, private, c.method, "/containers/nb"+c.path, "")
			w.As("bob", ledger.Member)
			if got := h.Want(http.StatusOK, "128", c.method, "/containers/nb"+c.path, ""); strings.Contains(got.Body, private) {
				t.Errorf("bob reads %s", got.Body)
			}
		}
	})
}

func TestTheRefusalOfANameSaysWhoseItIs(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		const member = `{"Image":"busybox","Labels":{"ddocker.job":"fit","ddocker.job.index":"%d"}}`
		w.As("carol", ledger.Member)
		h.Create("nb", apitest.Busybox)
		h.Create("fit-1", fmt.Sprintf(member, 1))
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"lab"}`)
		w.As("bob", ledger.Member)
		h.Create("mine", apitest.Busybox)

		for _, visibility := range []string{"all", "own"} {
			w.SetVisibility(visibility)
			w.As("bob", ledger.Member)
			for path, body := range map[string]string{
				"/containers/create?name=nb":      apitest.Busybox,
				"/containers/create?name=fit-1":   apitest.Busybox,
				"/containers/create?name=fit-2":   fmt.Sprintf(member, 2),
				"/containers/mine/rename?name=nb": "",
				"/networks/create":                `{"Name":"lab"}`,
			} {
				got := h.Want(http.StatusConflict, "", wire.Post, path, body)
				if strings.Contains(got.Body, "belongs to carol") != (visibility == "all") {
					t.Errorf("with visibility %s, %s: %s", visibility, path, got.Body)
				}
			}
		}
	})
}
