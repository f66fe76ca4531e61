package blackbox

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/opencontainers/go-digest"

	"ddocker/cli/clitest"
	"ddocker/cli/command/image"
	"ddocker/protocol"
)

func createWithCode(dir string, more ...string) []string {
	return append(append([]string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", "--code", dir}, more...), "base", "sh")
}

// newCodeAgent returns an agent that lacks the base until it is pulled, and refuses creates with their image.
func newCodeAgent(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	var pulled atomic.Bool
	g.HandleFunc("POST /images/create", func(http.ResponseWriter, *http.Request) { pulled.Store(true) })
	g.HandleFunc("GET "+protocol.PathCode, func(w http.ResponseWriter, _ *http.Request) {
		if !pulled.Load() {
			http.Error(w, "No such image: base:latest", http.StatusNotFound)
			return
		}
		io.WriteString(w, "{}")
	})
	g.HandleFunc("POST "+protocol.PathCode, func(w http.ResponseWriter, r *http.Request) {
		layer, _ := io.ReadAll(r.Body)
		if query := r.URL.Query(); query.Get("digest") != digest.FromBytes(layer).String() || query.Get("size") != strconv.Itoa(len(layer)) || query.Get("fromImage") != "base" {
			t.Errorf("%d bytes with the query %v", len(layer), query)
		}
		io.WriteString(w, `{"Name":"code.ddocker/x:1"}`)
	})
	g.Answers("POST /containers/create", http.StatusConflict, `{"message":"the test ends here"}`)
	return g
}

func TestCodeIsSentAfterItsBaseWasPulled(t *testing.T) {
	g, dir := newCodeAgent(t), clitest.WriteCode(t, map[string]int64{"a": 1_300_000, "b/c": 1, ".env": 1})
	g.Runs(t, "", createWithCode(dir)...).Wants(t, 125, "", `WARNING: not sent, because sharing the job would publish these credentials: ".env"`, "locally\nSent 2 files, 1.3 MB.\n")
	var created struct{ Image string }
	if g.Body(t, "POST /containers/create", &created); created.Image != "code.ddocker/x:1" {
		t.Errorf("created from %q", created.Image)
	}
	u := g.SitsDown(t, createWithCode(dir)...)
	u.WaitsFor("Sending ")
	u.WaitsFor("Sent 2 files")
	u.LeavesWith(125)
}

func TestLargeCodeIsNamedBeforeAnythingIsSent(t *testing.T) {
	g, dir := clitest.NewAgent(t), clitest.WriteCode(t, map[string]int64{"data/a": image.LargeCode, "data/b": 500_000, "w.ckpt": 2e6, "a": 4, "b": 3, "c": 2, "d": 1})
	r := g.Runs(t, "y\n", createWithCode(dir)...)
	r.Wants(t, 125, "", "has 102.5 MB to send", "  100.5 MB  \"data/\"\n      2 MB  \"w.ckpt\"\n", "\"c\"\nError: nothing was sent", ".ddockerignore", "--yes")
	u := g.SitsDown(t, createWithCode(dir)...)
	u.WaitsFor("[y/N] ")
	u.Types("\n")
	u.WaitsFor("nothing was sent")
	u.LeavesWith(125)
	g.Runs(t, "", createWithCode(clitest.WriteCode(t, map[string]int64{"a": 2e9 + 1}), "--yes")...).Wants(t, 125, "", "the limit is 2 GB")
	if asked := strings.Join(g.Asked, " "); strings.Contains(asked, protocol.PathCode) {
		t.Errorf("the agent was asked: %s", asked)
	}
}

func TestConfirmedCodeGoesToTheAgent(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathCode, http.StatusServiceUnavailable, `{"message":"no host answers"}`)
	g.Runs(t, "", createWithCode(clitest.WriteCode(t, map[string]int64{"a": image.LargeCode + 1}), "--yes")...).Wants(t, 125, "", "no host answers")
}

func TestTheMenuLeavesOutImagesOfCode(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /images/json", http.StatusOK, `[{"RepoTags":["code.ddocker/x:1"]},{"RepoTags":["base:1"]}]`)
	r := g.Runs(t, "", "create", "--cpus", "1", "--ports", "0", "--name", "abc")
	if shown := r.Stdout + r.Stderr; !strings.Contains(shown, "0 : base:1\n") || strings.Contains(shown, protocol.CodePrefix) {
		t.Error(shown)
	}
}
