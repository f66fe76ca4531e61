package container_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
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

func TestRmStopsARunningContainerAndForceKillsIt(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/a/stop", http.StatusNoContent, "")
	g.Answers("DELETE /containers/a", http.StatusNoContent, "")
	g.Runs(t, "", "rm", "-v", "a").Wants(t, 0, "a\n")
	if got := strings.Join(g.Changes(), ", "); got != "POST /containers/a/stop, DELETE /containers/a?v=1" {
		t.Errorf("rm did %s", got)
	}
	g.Asked = nil
	g.Runs(t, "", "rm", "-f", "a").Wants(t, 0, "a\n")
	if got := strings.Join(g.Changes(), ", "); got != "DELETE /containers/a?force=1" {
		t.Errorf("rm -f did %s", got)
	}
	if g.Runs(t, "", "stop", "-t", "3", "a"); !g.Received("POST /containers/a/stop?t=3") {
		t.Errorf("stop -t 3 did %q", g.Changes())
	}
}
