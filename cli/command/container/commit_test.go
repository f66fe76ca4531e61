package container_test

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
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

func TestCommitSaysThatThePlainNameMeansAnotherImage(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /commit", http.StatusCreated, `{"Id":"sha256:0123"}`)
	g.Answers("GET /images/built/json", http.StatusOK, `{}`)

	got := g.Runs(t, "", "commit", "abc", "built")
	got.Wants(t, 0, "sha256:0123\n", "still means another image, built:latest")
	if strings.Contains(got.Stderr, "ddocker tag") {
		t.Errorf("commit advises a tag that would be refused: %s", got.Stderr)
	}
}

func TestTheNameOfACommitMeansTheCallersNewest(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathAccount, http.StatusOK, `{"User":"ann"}`)
	g.Answers("GET /images/built/json", http.StatusOK, `{}`)
	g.Answers("GET /images/json", http.StatusOK, `[
		{"RepoTags":["mine:20260101-120000"],"Ddocker":{"Owners":{"mine:20260101-120000":"ann"}}},
		{"RepoTags":["mine:20260202-120000","mine:v9"],"Ddocker":{"Owners":{"mine:20260202-120000":"ann","mine:v9":"ann"}}},
		{"RepoTags":["mine:20260303-120000"],"Ddocker":{"Owners":{"mine:20260303-120000":"bob"}}}]`)
	g.Answers("POST /containers/create", http.StatusInternalServerError, `{"message":"enough"}`)

	for typed, want := range map[string]string{"mine": "mine:20260202-120000", "mine:latest": "mine:latest", "built": "built"} {
		got := g.Types(t, "run -d "+typed)
		if strings.Contains(got.Stderr, "newest commit") != (typed == "mine") {
			t.Errorf("run %s says %q", typed, got.Stderr)
		}

		var created struct{ Image string }
		if g.Body(t, "POST /containers/create", &created); created.Image != want {
			t.Errorf("run %s has used %s", typed, created.Image)
		}
	}
}
