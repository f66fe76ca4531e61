package cli

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/protocol"
)

func TestAnOlderAgentIsNotAskedForWhatItWouldIgnore(t *testing.T) {
	g := seedCluster(t)
	g.features = ""
	environment := map[string]string{"DDOCKER_HOST": g.socket, "KEY": "value"}
	for line, code := range map[string]int{
		"run --secret KEY ubuntu": 125, "create --type 0 -l ddocker.secrets=KEY ubuntu": 125, "commit --secret KEY abc image:1": 1,
	} {
		execute(t, strings.NewReader(""), environment, strings.Fields(line)...).wants(t, code, "", "too old for --secret", "setup --upgrade")
	}
	if len(g.changes()) > 0 {
		t.Errorf("it did %v", g.changes())
	}
	g.answers("GET "+protocol.PathSnapshot, http.StatusOK, "the ledger")
	if r := g.runs(t, "", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "saved")); r.code != 0 || !strings.Contains(r.stderr, "no GPU-hours") {
		t.Errorf("%+v", r)
	}
	g.answers("POST "+protocol.PathChown, http.StatusNotFound, `{"message":"page not found"}`)
	g.runs(t, "", "chown", "bob", "--from", "ann").wants(t, 1, "", "older than this program", "setup --upgrade")
}

func TestWhatANewerAgentAddsIsNoObstacle(t *testing.T) {
	g := seedCluster(t)
	g.answers("GET "+protocol.PathNodes, http.StatusOK, `[{"Name":"h1","State":"asleep","Rack":{"Row":3}}]`)
	g.runs(t, "", "nodes", "--format", "{{.Name}} {{.State}}").wants(t, 0, "h1 asleep\n")
	g.HandleFunc("POST /ddocker/nodes/h1/drain", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, "not-invented-yet")
		http.Error(w, `{"message":"h1 sleeps"}`, http.StatusServiceUnavailable)
	})
	g.runs(t, "", "node", "drain", "h1").wants(t, 1, "", "Error: h1 sleeps\n")
	g.answers("GET /version", http.StatusOK, `{"Components":[{"Name":"ddocker","Version":"2.0","Details":{"Node":"h1"}}]}`)
	if r := g.runs(t, "", "version"); r.code != 0 || !strings.Contains(r.stderr, "ddocker 1.2.3, and the agent on h1 is 2.0") || !strings.Contains(r.stderr, protocol.ClientsDir+"/linux-") {
		t.Errorf("%+v", r)
	}
}
