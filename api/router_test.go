package api_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"testing"

	"ddocker/api"
	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/machine/gpu"
	"ddocker/node/nodetest"
)

// engineWire is an engine that keeps the last request, as a server reads it.
type engineWire struct {
	arrived *http.Request
	err     error
}

// RoundTrip writes the request and parses it again.
func (e *engineWire) RoundTrip(r *http.Request) (*http.Response, error) {
	var b bytes.Buffer
	if e.err = r.Write(&b); e.err == nil {
		e.arrived, e.err = http.ReadRequest(bufio.NewReader(&b))
	}
	return (&wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}).Response(r), nil
}

// forgetful is a node that holds nothing.
type forgetful struct{ local.Node }

func (forgetful) Removed(context.Context, string) error { return nil }

func (forgetful) ReleaseAbsent(context.Context, string) error { return nil }

func (forgetful) RemoveContainer(_ context.Context, id string, _ bool, send func(string)) error {
	send(id)
	return nil
}

// uncounted is a node that ignores builds, and has no other part in images.
type uncounted struct{ local.Images }

func (uncounted) NoteBuild() func() { return func() {} }

// beforeWire returns an API of one host that can pass requests on to the engine e.
func beforeWire(t testing.TB, e *engineWire) *api.API {
	quiet := slog.New(slog.DiscardHandler)
	a := apitest.Idle(t)
	a.Local = &local.Local{
		Cfg: local.Config{
			Node:   forgetful{},
			Images: uncounted{},
			Log:    nodetest.NewLog().Replica(),
			GPUs:   func() gpu.State { return gpu.State{} },
		},
		Proxy:  wire.Forward(e, "the engine", quiet, new(wire.Buffers)),
		Ranges: func(context.Context) (string, string, error) { return "1.24", "1.41", nil },
	}
	return a
}

// Whatever a client sends, an engine gets the row's own method and path with a plain reference in
// it, and a query that both parse alike.
func FuzzRouter(f *testing.F) {
	for _, row := range apitest.Idle(f).Table {
		f.Add(row.Method, "/v1.41"+strings.Replace(row.Path, "{}", "a/b", 1)+"?a=b&c")
	}
	for _, target := range []string{
		"/v1.41/containers/%2e%2e/json", "/containers/a%2f..%2fb/json", "//containers/json", "/v1.41//containers/json", "/v1.41/v1.41/info", "/v1.41/../info",
		"/containers/a%00/json", "/containers/a;b/json", "/images/a%3fb/json", "/containers/%c0%ae/json", "http://x/containers/json", "*", "/images/a%252f..%252fb/json",
		"/CONTAINERS/json", "/containers/%2E%2e%2Fsecrets/json", "/images/a%23/json", "/images/x/json?a=1;b=2", "/images/x/json?%zz", "/images/x/json?name=a&name=b", "/images/x%20y/json",
		"http://user@h:1/v1.41/images/x/json", "//evil/images/x/json", "/images/..%5c..%5cx/json", "/_ping/../containers/json", "/distribution/a/../../info", "/./info", "/info/.", "/info%2f",
		"/ddocker/local/bring", "/v1.41/ddocker/local/settle", "/images/a@sha256:0/json", "/images/-a/json", "/v1.41/images/a:b/json#x", "/networks/",
	} {
		f.Add("GET", target)
	}
	f.Add("CONNECT", "engine:80")
	f.Add("GET\r\nX: y", "/info")
	f.Add("PRI", "*")
	f.Fuzz(func(t *testing.T, method, target string) {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(method + " " + target + " HTTP/1.1\r\nHost: h\r\n\r\n")))
		if err != nil {
			return
		}
		e := &engineWire{}
		a := beforeWire(t, e)
		version, p := wire.SplitVersion(r.URL.Path)
		row, ref, ok := fleet.Find(a.Table, r.Method, p)
		if !ok {
			w := httptest.NewRecorder()
			if a.ServeHTTP(w, r); e.arrived != nil || w.Code != http.StatusNotFound {
				t.Errorf("%s %q has no row, but the engine got %v; status %d", method, target, e.arrived, w.Code)
			}
			return
		}
		if special := map[string]bool{local.PathHere: true, local.PathBring: true, local.PathSettle: true, local.PathSMI: true, local.PathGPUs: true, local.PathAudit: true, local.PathEvents: true}; special[p] || strings.HasPrefix(row.Path, "/ddocker/") {
			return // not for engines
		}
		if r.Method == wire.Post && (p == "/containers/create" || p == "/commit" || p == "/containers/prune" || strings.HasSuffix(row.Path, "/update")) {
			return // the node carries it out
		}
		a.Send(httptest.NewRecorder(), &fleet.Call{Request: r, Version: version, Row: row, Ref: ref}, "n1", ref)
		wantArrived(t, e, row, ref, r)
	})
}

// wantArrived fails the test unless the engine got the request with the row's method and path.
func wantArrived(t *testing.T, e *engineWire, row *fleet.Route, ref string, sent *http.Request) {
	t.Helper()
	if e.err != nil || e.arrived == nil {
		t.Fatalf("%s %s did not arrive: %v", sent.Method, sent.URL, e.err)
	}
	to := e.arrived.URL
	_, p := wire.SplitVersion(to.Path)
	if strings.HasPrefix(row.Path, fleet.PathNetwork) && !wire.Reference.MatchString(ref) {
		// It is a single element of the path, and cannot lead elsewhere.
		again, err := url.ParseRequestURI(to.EscapedPath())
		if err != nil || again.Path != to.Path || path.Clean(to.Path) != to.Path || p != strings.Replace(row.Path, "{}", ref, 1) || strings.Count(p, "/") != strings.Count(row.Path, "/") {
			t.Errorf("%s %s arrives as %s %s", sent.Method, sent.URL, e.arrived.Method, to)
		}
		return
	}
	if e.arrived.Method != row.Method || p != strings.Replace(row.Path, "{}", ref, 1) || to.RawPath != "" || to.EscapedPath() != to.Path {
		t.Errorf("%s %s arrives as %s %s", sent.Method, sent.URL, e.arrived.Method, to)
	}
	if path.Clean(to.Path) != to.Path || strings.ContainsAny(to.Path, "%?#\\; \r\n\x00") || strings.Contains(to.Path, "..") && !strings.Contains(ref, "..") {
		t.Errorf("%s goes to %q", sent.URL, to.Path)
	}
	for _, element := range strings.Split(to.Path, "/")[1:] {
		if strings.HasPrefix(element, ".") || element == "" {
			t.Errorf("%s goes to %q", sent.URL, to.Path)
		}
	}
	query, err := url.ParseQuery(to.RawQuery)
	if want := sent.URL.Query(); err != nil || query.Encode() != want.Encode() {
		t.Errorf("the query of %s arrives as %q, %v", sent.URL, to.RawQuery, err)
	}
}

// A connection is joined with the engine's only after a 101. After any other answer, what follows
// on it is a new request to this API.
func TestWhatFollowsARefusedUpgradeIsSeen(t *testing.T) {
	const hidden = "POST /plugins/pull HTTP/1.1\r\nHost: docker\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
	for _, c := range []struct{ first, want string }{
		{"POST /exec/nobody/start HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}", "404"},
		{"POST /containers/nobody/attach HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n", "404"},
		{"POST /session HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n", "400"}, // the engine's refusal
		{"POST /grpc HTTP/1.1\r\nHost: docker\r\nContent-Length: 0\r\n\r\n", "400"},
		{"POST /containers/web/exec HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Type: application/json\r\nContent-Length: 16\r\n\r\n{\"Cmd\":[\"true\"]}", "409"},
		{"GET /containers/web/json HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", "200"},
	} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.Hosts[0].Create("web", apitest.BodyOn("n2"))
			conn, err := w.Hosts[0].Client.DialContext(w.Context(), "", "")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			go io.WriteString(conn, c.first+hidden)
			in := bufio.NewReader(conn)
			first, err := http.ReadResponse(in, nil)
			if err != nil || fmt.Sprint(first.StatusCode) != c.want {
				t.Fatalf("%.40s: got %v, %v", c.first, first, err)
			}
			io.Copy(io.Discard, first.Body)
			second, err := http.ReadResponse(in, nil)
			if err != nil {
				return // the connection ended with the first answer
			}
			if text, _ := io.ReadAll(second.Body); !strings.Contains(string(text), "the cluster does not serve") && !strings.Contains(string(text), "ddocker") {
				t.Errorf("%.40s: the hidden request is answered %s %s", c.first, second.Status, text)
			}
		})
	}
}
