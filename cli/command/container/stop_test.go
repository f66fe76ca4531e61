package container_test

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestManyNamesGoOnPastAFailure(t *testing.T) {
	g := clitest.NewAgent(t)
	for _, name := range []string{"a", "c"} {
		g.Answers("POST /containers/"+name+"/start", http.StatusNoContent, "")
		g.Answers("POST /containers/"+name+"/stop", http.StatusNoContent, "")
		g.Answers("DELETE /containers/"+name, http.StatusNoContent, "")
		g.Answers("DELETE /images/"+name, http.StatusOK, `[{"Untagged":"`+name+`:latest"},{"Deleted":"sha256:`+name+`"}]`)
		g.Answers("GET /containers/"+name+"/json", http.StatusOK, `{"Id":"`+name+`","State":{"Status":"running"},"New":{"X":1}}`)
	}
	g.Answers("/", http.StatusNotFound, `{"message":"No such container: b"}`)
	const missing = "Error: No such container: b\n"
	for _, command := range []string{"start", "stop", "rm"} {
		g.Runs(t, "", command, "a", "b", "c").Wants(t, 1, "a\nc\n", missing)
	}
	g.Runs(t, "", "rmi", "a", "b", "c").Wants(t, 1,
		"Untagged: a:latest\nDeleted: sha256:a\nUntagged: c:latest\nDeleted: sha256:c\n", missing)
	g.Runs(t, "", "inspect", "-f", "{{.ID}} {{.State.Status}}", "a", "b", "c").Wants(t, 1,
		"a running\nc running\n", "Error: No such object: b\n")
	g.Runs(t, "", "inspect", "-f", "{{.New.X}}", "a").Wants(t, 0, "1\n")
	g.Runs(t, "", "inspect", "b").Wants(t, 1, "[]\n", "Error: No such object: b\n")
	g.Runs(t, "", "inspect", "a").Wants(t, 0, `[
    {
        "Id": "a",
        "State": {
            "Status": "running"
        },
        "New": {
            "X": 1
        }
    }
]
`)
}

// plannedAgent has the containers of kim in the states "running", "queued", "brief", which runs with --rm, and "exited". Each is
// named after its state. The caller is user.
func plannedAgent(t *testing.T, user string) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("/containers/", http.StatusNoContent, "")
	g.Answers(protocol.PathAccount, http.StatusOK, `{"User":"`+user+`"}`)
	stops := map[string][]protocol.Change{
		"running": {protocol.ChangeStopped}, "queued": {protocol.ChangeDequeued}, "brief": {protocol.ChangeStopped, protocol.ChangeRemoved},
	}
	g.HandleFunc(protocol.PathPlan, func(w http.ResponseWriter, r *http.Request) {
		var requests []protocol.PlannedRequest
		if err := json.NewDecoder(r.Body).Decode(&requests); err != nil {
			t.Error(err)
		}
		name, _, _ := strings.Cut(strings.Split(requests[0].URL, "/")[2], "?")
		changes := stops[name]
		if requests[0].Method == http.MethodDelete {
			changes = []protocol.Change{protocol.ChangeRemoved}
		}

		var plan protocol.Plan
		for _, change := range changes {
			plan.Add(protocol.Effect{Change: change, Kind: protocol.ItemContainer, ID: "id-" + name, Name: name, Owner: "kim"})
		}
		_, _ = io.WriteString(w, clitest.AsJSON(plan)) // the client judges the answer
	})
	return g
}

// wantChanges compares the requests since the last call, with SEAL for each seal.
func wantChanges(t *testing.T, g *clitest.Agent, want ...string) {
	t.Helper()
	changes := slices.DeleteFunc(g.Changes(), func(request string) bool { return strings.HasPrefix(request, "HEAD ") })
	if got := regexp.MustCompile(`expect-plan=\w+`).ReplaceAllString(strings.Join(changes, ", "), "SEAL"); got != strings.Join(want, ", ") {
		t.Errorf("the command has sent %s, want %q", got, want)
	}
	g.Asked = nil
}

func TestAScriptRemovesWhatRunsOrIsQueuedOnlyByForce(t *testing.T) {
	for _, rm := range []string{"rm", "container rm"} {
		g := plannedAgent(t, "root")
		g.Runs(t, "y\n", strings.Fields(rm+" running exited queued")...).Wants(t, 1, "exited\n", "running: it is running", "queued: it is queued", "--force")
		wantChanges(t, g, "DELETE /containers/exited")

		g.Types(t, rm+" -f running").Wants(t, 0, "running\n")
		wantChanges(t, g, "DELETE /containers/running?force=1")
		g.Types(t, rm+" -yv running").Wants(t, 0, "running\n", "This will stop")
		wantChanges(t, g, "POST /containers/running/stop?SEAL", "DELETE /containers/id-running?v=1")
	}
}

func TestATerminalAsksOnceBeforeItRemovesWhatRuns(t *testing.T) {
	g := plannedAgent(t, "kim")
	g.SitsDown(t, "rm", "exited").LeavesWith(0)
	wantChanges(t, g, "DELETE /containers/exited")

	for answer, want := range map[string][]string{"n\n": nil, "y\n": {
		"POST /containers/running/stop?SEAL", "DELETE /containers/id-running", "DELETE /containers/exited?SEAL",
		"POST /containers/queued/stop?SEAL", "DELETE /containers/id-queued",
	}} {
		person := g.SitsDown(t, "rm", "running", "exited", "queued")
		person.WaitsFor("3 containers of kim: exited, queued, running")
		person.WaitsFor("[y/N] ")
		person.Types(answer)
		person.LeavesWith(0)
		wantChanges(t, g, want...)
	}
}

func TestAStopThatDeletesTellsTheOwnerAndAsksAnybodyElse(t *testing.T) {
	for _, line := range []string{"stop", "container stop", "kill", "container kill"} {
		request := "POST /containers/brief/" + strings.TrimPrefix(line, "container ")
		owner := plannedAgent(t, "kim")
		owner.Types(t, line+" brief").Wants(t, 0, "brief\n", "container brief has --rm")
		wantChanges(t, owner, request)

		admin := plannedAgent(t, "root")
		admin.Types(t, line+" brief").Wants(t, 1, "", "This will remove:\n  - 1 container of kim: brief", "--yes")
		admin.Runs(t, "n\n", strings.Fields(line+" brief")...).Wants(t, 0, "", "Nothing was changed.")
		wantChanges(t, admin)
		admin.Runs(t, "y\n", strings.Fields(line+" brief")...).Wants(t, 0, "brief\n", "This will remove")
		admin.Types(t, line+" --yes brief").Wants(t, 0, "brief\n", "container brief has --rm")
		wantChanges(t, admin, request+"?SEAL", request)
		admin.Types(t, line+" running").Wants(t, 0, "running\n")
	}
}

func TestAStopPassesItsTimeoutOn(t *testing.T) {
	g := plannedAgent(t, "root")
	g.Types(t, "stop -t 3 running").Wants(t, 0, "running\n")
	g.Runs(t, "y\n", "stop", "-t", "3", "brief")
	wantChanges(t, g, "POST /containers/running/stop?t=3", "POST /containers/brief/stop?SEAL&t=3")
}
