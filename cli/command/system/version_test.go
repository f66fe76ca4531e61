package system_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestWhatANewerAgentAddsIsNoObstacle(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Answers("GET "+protocol.PathNodes, http.StatusOK, `[{"Name":"h1","State":"asleep","Rack":{"Row":3}}]`)
	g.Runs(t, "", "nodes", "--format", "{{.Name}} {{.State}}").Wants(t, 0, "h1 asleep\n")
	g.HandleFunc("POST /ddocker/nodes/h1/drain", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, "not-invented-yet")
		http.Error(w, `{"message":"h1 sleeps"}`, http.StatusServiceUnavailable)
	})
	g.Runs(t, "", "node", "drain", "h1").Wants(t, 1, "", "Error: h1 sleeps\n")
	g.Answers("GET /version", http.StatusOK, `{"Components":[{"Name":"ddocker","Version":"2.0","Details":{"Node":"h1"}}]}`)
	if r := g.Runs(t, "", "version"); r.Code != 0 || !strings.Contains(r.Stderr, "ddocker 1.2.3, and the agent on h1 is 2.0") || !strings.Contains(r.Stderr, "They work together") {
		t.Errorf("%+v", r)
	}
}

func TestVersionKnowsItselfWithoutACluster(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /version", http.StatusOK, `{"Version":"9.9","ApiVersion":"1.47","MinAPIVersion":"1.24"}`)
	g.Runs(t, "", "version", "--format", "{{.Client.Version}} {{.Server.Version}}").Wants(t, 0, "1.2.3 9.9\n")
	if r := g.Runs(t, "", "version"); r.Code != 0 || !strings.Contains(r.Stdout, "API version:       1.47 (minimum version 1.24)") {
		t.Errorf("exit code %d:\n%s", r.Code, r.Stdout)
	}
	alone := clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": "/nosuch"}, "version")
	if alone.Code != 1 || !strings.Contains(alone.Stdout, " Version:           1.2.3\n") {
		t.Errorf("exit code %d:\n%s", alone.Code, alone.Stdout)
	}
}
