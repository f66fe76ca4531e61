package system_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestAnOlderAgentIsNotAskedForWhatItWouldIgnore(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Features = ""
	environment := map[string]string{"DDOCKER_HOST": g.Socket, "KEY": "value"}
	for line, code := range map[string]int{
		"run --secret KEY ubuntu": 125, "create --type 0 -l ddocker.secrets=KEY ubuntu": 125, "commit --secret KEY abc image:1": 1,
	} {
		clitest.Execute(t, strings.NewReader(""), environment, strings.Fields(line)...).Wants(t, code, "", "too old for --secret", "setup --upgrade")
	}
	if len(g.Changes()) > 0 {
		t.Errorf("it did %v", g.Changes())
	}
	g.Answers("GET "+protocol.PathSnapshot, http.StatusOK, "the ledger")
	if r := g.Runs(t, "", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "saved")); r.Code != 0 || !strings.Contains(r.Stderr, "no GPU-hours") {
		t.Errorf("%+v", r)
	}
	g.Answers("POST "+protocol.PathChown, http.StatusNotFound, `{"message":"page not found"}`)
	g.Runs(t, "", "chown", "bob", "--from", "ann").Wants(t, 1, "", "older than this program", "setup --upgrade")
}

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
	if r := g.Runs(t, "", "version"); r.Code != 0 || !strings.Contains(r.Stderr, "ddocker 1.2.3, and the agent on h1 is 2.0") || !strings.Contains(r.Stderr, protocol.ClientsDir+"/linux-") {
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
