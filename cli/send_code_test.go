package cli

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/opencontainers/go-digest"

	"ddocker/protocol"
)

// writeCode returns a directory with files of these sizes, which take no room.
func writeCode(t *testing.T, sizes map[string]int64) string {
	dir := t.TempDir()
	for name, size := range sizes {
		file := filepath.Join(dir, name)
		os.MkdirAll(filepath.Dir(file), 0o755)
		os.WriteFile(file, nil, 0o644)
		if err := os.Truncate(file, size); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func createWithCode(dir string, more ...string) []string {
	return append(append([]string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", "--code", dir}, more...), "base", "sh")
}

// newCodeAgent returns an agent that lacks the base until it is pulled, and refuses creates with their image.
func newCodeAgent(t *testing.T) *agent {
	g := newAgent(t)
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
	g.answers("POST /containers/create", http.StatusConflict, `{"message":"the test ends here"}`)
	return g
}

func TestCodeIsSentAfterItsBaseWasPulled(t *testing.T) {
	g, dir := newCodeAgent(t), writeCode(t, map[string]int64{"a": 1_300_000, "b/c": 1, ".env": 1})
	g.runs(t, "", createWithCode(dir)...).wants(t, 125, "", `WARNING: not sent, because other users may be able to read your code: ".env"`, "locally\nSent 2 files, 1.3 MB.\n")
	var created struct{ Image string }
	if g.body(t, "POST /containers/create", &created); created.Image != "code.ddocker/x:1" {
		t.Errorf("created from %q", created.Image)
	}
	u := g.sitsDown(t, createWithCode(dir)...)
	u.waitsFor("Sending ")
	u.waitsFor("Sent 2 files")
	u.leavesWith(125)
}

func TestLargeCodeIsNamedBeforeAnythingIsSent(t *testing.T) {
	g, dir := newAgent(t), writeCode(t, map[string]int64{"data/a": largeCode, "data/b": 500_000, "w.ckpt": 2e6, "a": 4, "b": 3, "c": 2, "d": 1})
	r := g.runs(t, "y\n", createWithCode(dir)...)
	r.wants(t, 125, "", "has 102.5 MB to send", "  100.5 MB  \"data/\"\n      2 MB  \"w.ckpt\"\n", "\"c\"\nError: nothing was sent", ".ddockerignore", "--yes")
	u := g.sitsDown(t, createWithCode(dir)...)
	u.waitsFor("[y/N] ")
	u.types("\n")
	u.waitsFor("nothing was sent")
	u.leavesWith(125)
	g.runs(t, "", createWithCode(writeCode(t, map[string]int64{"a": maxCode + 1}), "--yes")...).wants(t, 125, "", "the limit is 2 GB")
	if asked := strings.Join(g.asked, " "); strings.Contains(asked, protocol.PathCode) {
		t.Errorf("the agent was asked: %s", asked)
	}
}

func TestConfirmedCodeGoesToTheAgentWhichMayBeTooOld(t *testing.T) {
	g := newAgent(t)
	g.answers("GET "+protocol.PathCode, http.StatusNotFound, `{"message":"page not found: the cluster does not serve GET /ddocker/code"}`)
	g.runs(t, "", createWithCode(writeCode(t, map[string]int64{"a": largeCode + 1}), "--yes")...).wants(t, 125, "", "ddocker setup --upgrade")
}

func TestTheMenuLeavesOutImagesOfCode(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /images/json", http.StatusOK, `[{"RepoTags":["code.ddocker/x:1"]},{"RepoTags":["base:1"]}]`)
	r := g.runs(t, "", "create", "--cpus", "1", "--ports", "0", "--name", "abc")
	if shown := r.stdout + r.stderr; !strings.Contains(shown, "0 : base:1\n") || strings.Contains(shown, protocol.CodePrefix) {
		t.Error(shown)
	}
}
