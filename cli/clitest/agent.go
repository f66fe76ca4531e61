package clitest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/cli"
	"ddocker/cli/command"
	"ddocker/protocol"
)

// Agent imitates a cluster on a unix socket. Routes are registered on it without the version of the
// API.
type Agent struct {
	http.ServeMux
	Socket string
	Level  string // the value of protocol.HeaderLevel; empty: an agent before 2.0

	Mu     sync.Mutex
	Asked  []string          // received requests in order: method, path and query
	Bodies map[string][]byte // the last body of each method and path
}

// NewAgent starts an agent that ends with the test.
func NewAgent(t *testing.T) *Agent {
	t.Helper()
	dir, err := os.MkdirTemp("", "dd") // t.TempDir's names are too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	g := &Agent{Socket: filepath.Join(dir, "s"), Level: strconv.Itoa(protocol.Level), Bodies: map[string][]byte{}}
	listener, err := net.Listen("unix", g.Socket)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(g.record(g))
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	g.HandleFunc("/_ping", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Api-Version", "1.47")
	})
	return g
}

// ServeHTTP names the agent's level, and serves the registered routes.
func (g *Agent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.Level != "" {
		w.Header().Set(protocol.HeaderLevel, g.Level)
	}
	g.ServeMux.ServeHTTP(w, r)
}

// IsPlainEngine makes it a Docker Engine without ddocker.
func (g *Agent) IsPlainEngine() {
	g.Level = ""
	g.HandleFunc("GET /_ping", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Api-Version", "1.47")
		w.Header().Set("Server", "Docker/27.5.1 (linux)")
	})
}

func (g *Agent) record(next http.Handler) http.Handler {
	version := regexp.MustCompile(`^/v1\.\d+`)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = version.ReplaceAllString(r.URL.Path, "")
		if r.URL.Path != "/_ping" {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			g.Mu.Lock()
			g.Asked = append(g.Asked, strings.TrimSuffix(r.Method+" "+r.URL.Path+"?"+r.URL.RawQuery, "?"))
			g.Bodies[r.Method+" "+r.URL.Path] = body
			g.Mu.Unlock()
		}
		next.ServeHTTP(w, r)
	})
}

// Answers lets a route respond with a status and a text. Valid JSON gets its content type.
func (g *Agent) Answers(route string, status int, text string) {
	g.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
		if json.Valid([]byte(text)) {
			w.Header().Set("Content-Type", "application/json")
		}
		w.WriteHeader(status)
		io.WriteString(w, text)
	})
}

// ListsJobs lets the list of jobs answer with those that the query selects.
func (g *Agent) ListsJobs(all []protocol.Job) {
	g.HandleFunc("GET "+protocol.PathJobs, func(w http.ResponseWriter, r *http.Request) {
		q, err := protocol.ParseJobQuery(r.URL.Query())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		selected := slices.DeleteFunc(slices.Clone(all), func(j protocol.Job) bool { return !q.Selects(&j) })
		_ = json.NewEncoder(w).Encode(selected) // the client judges the answer
	})
}

// Hijacks lets a route turn its connection into a raw stream, like exec and attach do, and calls
// talk with it.
func (g *Agent) Hijacks(route string, talk func(in io.Reader, out io.Writer)) {
	g.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		conn, both, err := w.(http.Hijacker).Hijack()
		if err != nil {
			panic(err)
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 UPGRADED\r\nContent-Type: application/vnd.docker.raw-stream\r\n"+
			"Connection: Upgrade\r\nUpgrade: tcp\r\n\r\n")
		talk(both, conn)
	})
}

// Received reports whether a request with this method, path and query has come.
func (g *Agent) Received(request string) bool {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	return slices.Contains(g.Asked, request)
}

// Changes returns the requests that have come, except those that only read.
func (g *Agent) Changes() []string {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.Asked), func(r string) bool { return strings.HasPrefix(r, "GET ") || r == "POST "+protocol.PathPlan })
}

// Body decodes the last body of a method and path.
func (g *Agent) Body(t *testing.T, route string, into any) {
	t.Helper()
	g.Mu.Lock()
	defer g.Mu.Unlock()
	if err := json.Unmarshal(g.Bodies[route], into); err != nil {
		t.Fatalf("body of %s: %v", route, err)
	}
}

// Result is the exit code and the output of a command.
type Result struct {
	Code           int
	Stdout, Stderr string
}

// Runs runs a command line with stdin as its standard input.
func (g *Agent) Runs(t *testing.T, stdin string, args ...string) Result {
	t.Helper()
	return Execute(t, strings.NewReader(stdin), map[string]string{"DDOCKER_HOST": g.Socket, "USER": "jsikyoon"}, args...)
}

// Execute runs a command line in this process, with only the given environment.
func Execute(t *testing.T, stdin io.Reader, environment map[string]string, args ...string) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var stdout, stderr bytes.Buffer
	code := cli.Execute(ctx, command.Env{Template: "// a template\n{}\n",
		Args:    args,
		Stdin:   stdin,
		Stdout:  &stdout,
		Stderr:  &stderr,
		Getenv:  func(name string) string { return environment[name] },
		Version: "1.2.3",
	})
	return Result{code, stdout.String(), stderr.String()}
}

// Wants fails the test unless the command ended with code, printed exactly stdout, and printed all
// of the texts in stderr on standard error. Without such texts, standard error must be empty.
func (r Result) Wants(t *testing.T, code int, stdout string, stderr ...string) {
	t.Helper()
	if r.Code != code || r.Stdout != stdout {
		t.Errorf("exit code %d, stdout:\n%s\nwant %d:\n%s\nstderr:\n%s", r.Code, r.Stdout, code, stdout, r.Stderr)
	}
	for _, text := range stderr {
		if !strings.Contains(r.Stderr, text) {
			t.Errorf("stderr lacks %q:\n%s", text, r.Stderr)
		}
	}
	if len(stderr) == 0 && r.Stderr != "" {
		t.Errorf("stderr should be empty:\n%s", r.Stderr)
	}
}

// Refuses lets a route refuse for lack of capacity.
func (g *Agent) Refuses(route string, kind protocol.Kind, message string) {
	g.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, string(kind))
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		w.Write([]byte(`{"message":"` + message + `"}`))
	})
}

// AsJSON returns a value of the API as JSON.
func AsJSON(value any) string {
	text, _ := json.Marshal(value) // cannot fail for the types of the API
	return string(text)
}

// WantWords fails the test unless got contains all of the words.
func WantWords(t *testing.T, got string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(got, word) {
			t.Errorf("%q is missing in:\n%s", word, got)
		}
	}
}

// Types runs a command line whose arguments are separated by spaces.
func (g *Agent) Types(t *testing.T, line string) Result {
	return g.Runs(t, "", strings.Fields(line)...)
}
