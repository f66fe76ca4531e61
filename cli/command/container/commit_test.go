package container_test

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestCommitRefusesANameThatExists(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("POST /commit", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("tag") == "1" && strings.HasSuffix(r.URL.Query().Get("repo"), "/taken") {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusConflict)
			io.WriteString(w, `{"message":"image taken:1 already exists on host h2, as sha256:89ab"}`)
			return
		}
		w.WriteHeader(http.StatusCreated)
		io.WriteString(w, `{"Id":"sha256:0123"}`)
	})
	g.Runs(t, "", "commit", "abc", "taken:1").Wants(t, 1, "", "Error: image taken:1 already exists on host h2, as sha256:89ab\n")
	g.Runs(t, "", "commit", "-m", "x", "abc", "free:1").Wants(t, 0, "sha256:0123\n")
	if !g.Received("POST /commit?author=&comment=x&container=abc&repo=docker.io%2Flibrary%2Ffree&tag=1") {
		t.Errorf("it did %q", g.Changes())
	}
}

func TestCommitWithoutATagTakesTheTime(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /commit", http.StatusCreated, `{"Id":"sha256:0123"}`)
	g.Runs(t, "", "commit", "abc", "free").Wants(t, 0, "sha256:0123\n", "Committing to free:20", "ddocker tag free:20")
	if got := strings.Join(g.Changes(), ""); !regexp.MustCompile(`%2Ffree&tag=\d{8}-\d{6}$`).MatchString(got) {
		t.Errorf("it did %s", got)
	}
	if r := g.Runs(t, "", "commit", "abc", "Free"); r.Code != 1 || strings.Contains(r.Stderr, "Committing") {
		t.Errorf("an invalid name: exit code %d: %s", r.Code, r.Stderr)
	}
}
