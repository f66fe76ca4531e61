package cli_test

import (
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

const system = runtime.GOOS + "-" + runtime.GOARCH

func TestAnAgentOfAnotherLevelIsAskedToChangeNothing(t *testing.T) {
	lines := []string{
		"run --secret KEY ubuntu", "create --type 0 ubuntu", "commit --secret KEY abc image:1", "submit --type 0 ubuntu true", "ps", "jobs",
		"rm -f a b", "kill a b", "exec a true", "attach a", "logs a", "cp a:/x -", "pull ubuntu", "volume rm v", "volume inspect v", "system df",
		"system prune -f", "node rm h1 h2", "node drain h1", "forward a 80", "doctor", "info", "events", "dataset ls", "raft snapshot",
	}
	for _, level := range []int{0, protocol.Level - 1, protocol.Level + 1} {
		for _, pinned := range []string{"", "1.44"} { // with a version, Docker's client sends no ping
			g := clitest.NewAgent(t)
			g.Level = strings.TrimPrefix(strconv.Itoa(level), "0")
			environment := map[string]string{"DDOCKER_HOST": g.Socket, "KEY": "value", "HOME": t.TempDir(), "DOCKER_API_VERSION": pinned}
			want := "Error: " + protocol.ExplainLevels(protocol.Level, level, system) + "\n"

			for _, line := range lines {
				r := clitest.Execute(t, strings.NewReader(""), environment, strings.Fields(line)...)
				if r.Code == 0 || r.Stderr != want {
					t.Errorf("level %d, version %q: %s: %+v", level, pinned, line, r)
				}
			}
			if len(g.Changes()) > 0 {
				t.Errorf("level %d: it did %v", level, g.Changes())
			}
		}
	}
}

func TestWhatAnUpgradeNeedsWorksWithAnyAgent(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Level = ""
	g.Answers("GET "+protocol.PathNodes, http.StatusOK, `[{"Name":"h1"}]`)
	g.Answers("GET "+protocol.PathSnapshot, http.StatusOK, "the ledger")
	g.Answers("GET /version", http.StatusOK, `{"Components":[{"Name":"ddocker","Version":"1.0"}]}`)
	g.Answers("DELETE /ddocker/nodes/h2", http.StatusOK, `{"Node":"h2"}`)

	g.Types(t, "nodes -q").Wants(t, 0, "h1\n")
	if r := g.Runs(t, "", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "saved")); r.Code != 0 || r.Stderr != "" {
		t.Errorf("%+v", r)
	}
	if r := g.Types(t, "version"); r.Code != 0 || !strings.Contains(r.Stderr, protocol.ExplainLevels(protocol.Level, 0, system)) {
		t.Errorf("%+v", r)
	}

	ofSetup := map[string]string{"DDOCKER_HOST": g.Socket, "DDOCKER_SETUP": "1"}
	if r := clitest.Execute(t, clitest.Unread{T: t}, ofSetup, "node", "rm", "h2"); r.Code != 0 {
		t.Errorf("%+v", r)
	}
}

func TestTheLevelCostsAPingOnlyBeforeAChange(t *testing.T) {
	g := clitest.NewAgent(t)
	var pings atomic.Int32
	for _, method := range []string{"GET", "HEAD"} {
		g.HandleFunc(method+" /_ping", func(w http.ResponseWriter, _ *http.Request) {
			pings.Add(1)
			w.Header().Set("Api-Version", "1.47")
		})
	}
	g.Answers("GET "+protocol.PathTokens, http.StatusOK, `[]`)
	g.Answers("POST /containers/{name}/kill", http.StatusNoContent, "")
	g.Answers("DELETE /ddocker/tokens/{name}", http.StatusNoContent, "")

	for line, want := range map[string]int32{"token ls": 0, "kill a b": 1, "token revoke a b": 1} {
		if r, got := g.Types(t, line), pings.Swap(0); r.Code != 0 || got != want {
			t.Errorf("%s: %d pings, want %d: %+v", line, got, want, r)
		}
	}
}

func TestNothingIsSentWhileTheLevelIsUnknown(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Level = ""
	g.Answers("GET /_ping", http.StatusServiceUnavailable, `{"message":"the agent starts"}`)

	g.Types(t, "token revoke a").Wants(t, 1, "", "Error: the agent starts\n")
	g.Types(t, "kill a").Wants(t, 1, "", "Error: the agent starts\n")
	if len(g.Changes()) > 0 {
		t.Errorf("it did %v", g.Changes())
	}
}

func TestTheNextAgentOfAListIsCheckedToo(t *testing.T) {
	first, second := clitest.NewAgent(t), clitest.NewAgent(t)
	second.Level = ""
	first.HandleFunc("DELETE /ddocker/tokens/a", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		if err := os.Remove(first.Socket); err != nil {
			t.Error(err)
		}
	})

	first.Runs(t, "", "-H", first.Socket+","+second.Socket, "token", "revoke", "a", "b").Wants(t, 1, "a\n", "the agent is older")
	if len(second.Changes()) > 0 {
		t.Errorf("it did %v", second.Changes())
	}
}

func TestAPlainEngineIsNamed(t *testing.T) {
	g := clitest.NewAgent(t)
	g.IsPlainEngine()
	for _, line := range []string{"nodes", "jobs", "ps", "kill a"} {
		g.Types(t, line).Wants(t, 1, "", "Error: unix://"+g.Socket+" is a Docker Engine, not a ddocker agent")
	}
}
