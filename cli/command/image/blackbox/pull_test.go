package blackbox

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	names "github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
)

func TestPullTellsWhatDockerTells(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /images/create", http.StatusOK, clitest.LayersArrive)
	g.Runs(t, "", "pull", "python:3").Wants(t, 0, "3: Pulling from library/python\n0123456789ab: Pulling fs layer\n"+
		"0123456789ab: Pull complete\nStatus: Downloaded newer image for python:3\ndocker.io/library/python:3\n")
	g.Runs(t, "", "image", "pull", "-q", "--platform", "linux/arm64", "nvcr.io/lab/python").Wants(t, 0, "nvcr.io/lab/python:latest\n")
	if r := g.Runs(t, "", "pull", "python"); !strings.HasPrefix(r.Stdout, "Using default tag: latest\n") {
		t.Errorf("pull python prints\n%s", r.Stdout)
	}
	g.Runs(t, "", "pull", "-a", "-q", "python").Wants(t, 0, "docker.io/library/python\n")
	want := []string{
		"POST /images/create?fromImage=docker.io%2Flibrary%2Fpython&tag=3",
		"POST /images/create?fromImage=nvcr.io%2Flab%2Fpython&platform=linux%2Farm64&tag=latest",
		"POST /images/create?fromImage=docker.io%2Flibrary%2Fpython&tag=latest",
		"POST /images/create?fromImage=docker.io%2Flibrary%2Fpython",
	}
	if got := g.Changes(); !reflect.DeepEqual(got, want) {
		t.Errorf("it did %q, want %q", got, want)
	}
}

func TestPullShowsBarsOnATerminal(t *testing.T) {
	g := clitest.NewAgent(t)
	half := make(chan struct{})
	g.HandleFunc("POST /images/create", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"status":"Downloading","progressDetail":{"current":50,"total":100},"id":"0123456789ab"}`+"\n")
		w.(http.Flusher).Flush()
		<-half
		io.WriteString(w, `{"status":"Pull complete","progressDetail":{},"id":"0123456789ab"}`+"\n")
	})
	u := g.SitsDown(t, "pull", "python:3")
	u.WaitsFor("0123456789ab: Downloading")
	u.WaitsFor("50B/100B")
	close(half)
	u.WaitsFor("0123456789ab: Pull complete")
	u.WaitsFor("docker.io/library/python:3\r\n")
	u.LeavesWith(0)
}

func TestAPullThatFailsSaysWhy(t *testing.T) {
	for answer, want := range map[string]string{
		`{"errorDetail":{"message":"no holder of python:3 answers"},"error":"x"}`: "Error: no holder of python:3 answers\n",
		`{"status":"Pulling`: "Error: the ddocker agent closed the connection in the middle of its answer: check the result",
	} {
		g := clitest.NewAgent(t)
		g.Answers("POST /images/create", http.StatusOK, answer)
		g.Runs(t, "", "pull", "-q", "python:3").Wants(t, 1, "", want)
	}
	g := clitest.NewAgent(t)
	g.Answers("POST /images/create", http.StatusNotFound, `{"message":"pull access denied for nosuch"}`)
	g.Runs(t, "", "pull", "nosuch:1").Wants(t, 1, "", "Error: pull access denied for nosuch\n")
	g.Asked = nil
	g.Runs(t, "", "pull", "-a", "python:3").Wants(t, 1, "", "Error: tag can't be used with --all-tags/-a\n")
	g.Runs(t, "", "pull", "Python").Wants(t, 1, "", `Error: "Python" is not a valid image name: `)
	g.Runs(t, "", "push", "python:3@gpu2").Wants(t, 1, "", `"ddocker tag python:3@gpu2 NAME"`)
	g.Runs(t, "", "pull").Wants(t, 1, "", "Error: 'ddocker pull' requires 1 argument\n")
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("it did %q", changes)
	}
}

func TestPushAndPullLogInAsTheUser(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	both := base64.StdEncoding.EncodeToString([]byte("alice:se:cret"))
	write("config.json", `{"auths":{"https://index.docker.io/v1/":{"auth":"`+both+`"},"https://old.example.org/v1/":{"auth":"`+both+`"}},
		"credHelpers":{"nvcr.io":"test","empty.example.org":"test"}}`)
	write("docker-credential-test", `#!/bin/sh
read -r server
case $server in
nvcr.io) echo '{"ServerURL":"nvcr.io","Username":"<token>","Secret":"t0ken"}' ;;
*) echo credentials not found in native keychain; exit 1 ;;
esac`)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	g := clitest.NewAgent(t)
	var sent atomic.Pointer[registry.AuthConfig]
	g.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		text, _ := base64.URLEncoding.DecodeString(r.Header.Get(registry.AuthHeader))
		var auth registry.AuthConfig
		if err := json.Unmarshal(text, &auth); err != nil {
			t.Errorf("%s: header %q: %v", r.URL, text, err)
		}
		auth.ServerAddress = "" // docker writes the same registry in several ways
		sent.Store(&auth)
		io.WriteString(w, `{"status":"3: digest: sha256:01 size: 5"}`)
	})
	for name, want := range map[string]registry.AuthConfig{
		"python:3":                 {Username: "alice", Password: "se:cret"},
		"old.example.org/python:3": {Username: "alice", Password: "se:cret"},
		"nvcr.io/lab/python:3":     {IdentityToken: "t0ken"},
		"empty.example.org/x:3":    {},
		"localhost:5000/x:3":       {},
	} {
		for command, stdout := range map[string]string{"pull": "\n" + name + "\n", "push": "\n"} {
			environment := map[string]string{"DDOCKER_HOST": g.Socket, "DOCKER_CONFIG": dir}
			r := clitest.Execute(t, clitest.Unread{T: t}, environment, command, name)
			if name != "python:3" {
				r.Wants(t, 0, "3: digest: sha256:01 size: 5"+stdout)
			}
			if got := sent.Load(); got == nil || *got != want {
				t.Errorf("%s %s logged in as %+v, want %+v", command, name, got, want)
			}
		}
	}
}

func TestAHelperThatIsNotThereIsNamedAndGoneWithout(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(`{"credsStore":"nosuch"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	a := &command.App{Env: command.Env{Stderr: &said, Getenv: func(string) string { return dir }}}
	name, err := names.ParseNormalizedNamed("nvcr.io/lab/x:1")
	if err != nil {
		t.Fatal(err)
	}
	if auth, err := image.RegistryAuth(a, name); auth != "" || err != nil {
		t.Errorf("the login is %q, %v", auth, err)
	}
	if want := "WARNING: continuing without credentials for nvcr.io: "; !strings.HasPrefix(said.String(), want) || !strings.Contains(said.String(), "docker-credential-nosuch") {
		t.Errorf("it said %q", said.String())
	}
}

func TestCreatePullsWhatTheChosenHostLacksAndCreatesAgain(t *testing.T) {
	const (
		pull   = "POST /images/create?fromImage=docker.io%2Flibrary%2Fpython&tag=3"
		create = "POST /containers/create?name=abc"
		start  = "POST /containers/0123/start"
	)
	for _, c := range []struct {
		command []string
		want    []string
	}{
		{[]string{"sh"}, []string{create, pull, create, start}},
		{nil, []string{pull, create, start}}, // the cluster does not know what the image runs
	} {
		g := clitest.Lacking(t, clitest.Arrives)
		args := append([]string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", "python:3"}, c.command...)
		g.Runs(t, "", args...).Wants(t, 0, "abc\n", "Start to create\nUnable to find image 'python:3' locally\n"+
			"3: Pulling from library/python\n0123456789ab: Pulling fs layer\n", "for python:3\nSuccessfully created!\n")
		if got := g.Changes(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("it did %q, want %q", got, c.want)
		}
	}
}

func TestCreatePullsOnceAndOnlyWhatHasAName(t *testing.T) {
	args := func(image string) []string {
		return []string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", image, "sh"}
	}
	for _, c := range []struct{ image, refusal, want string }{
		{"python:3", "No such image: python:3", "POST /containers/create, POST /images/create, POST /containers/create"},
		{"python:3@gpu2", "No such image on host gpu2: python:3", "POST /containers/create"},
		{strings.Repeat("0", 64), "No such image: 0", "POST /containers/create"},
		{"python:3", "No such network: lab", "POST /containers/create"},
	} {
		g := clitest.NewAgent(t)
		g.Answers("POST /containers/create", http.StatusNotFound, `{"message":"`+c.refusal+`"}`)
		g.Answers("POST /images/create", http.StatusOK, clitest.LayersArrive)
		g.Runs(t, "", args(c.image)...).Wants(t, 125, "", "Error: "+c.refusal+"\n")
		changes := g.Changes()
		for i := range changes {
			changes[i], _, _ = strings.Cut(changes[i], "?")
		}
		if got := strings.Join(changes, ", "); got != c.want {
			t.Errorf("%s: it did %s, want %s", c.image, got, c.want)
		}
	}
	g := clitest.Lacking(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"errorDetail":{"message":"the disk of gpu2 is full"}}`)
	})
	g.Runs(t, "", args("python:3")...).Wants(t, 125, "", "Error: the disk of gpu2 is full\n")
}

func TestAnInterruptedPullEndsACreateAtOnce(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	over := make(chan struct{})
	g := clitest.Lacking(t, func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `{"status":"Pulling from library/python","id":"3"}`+"\n")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
		close(over)
	})
	stderr := &clitest.Watcher{Text: "Pulling from", Found: interrupt}
	var out strings.Builder
	code := cli.Execute(ctx, command.Env{
		Args:  []string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", "python:3", "sh"},
		Stdin: clitest.Unread{T: t}, Stdout: &out, Stderr: stderr, Version: "1.2.3",
		Getenv: func(name string) string { return map[string]string{"DDOCKER_HOST": g.Socket}[name] },
	})
	<-over
	if changes := g.Changes(); code != 130 || out.Len() > 0 || len(changes) != 2 || strings.Contains(stderr.Seen.String(), "Error") {
		t.Errorf("exit code %d, printed %q, did %q; stderr:\n%s", code, &out, changes, &stderr.Seen)
	}
}
