package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ddocker/cli/access"
	"ddocker/protocol"
)

// echoServer returns a server whose agent answers with the request.
func echoServer(t *testing.T) *Server {
	return New(t.Context(), Config{
		Cluster: access.Cluster{Describe: error.Error},
		Send: func(_ context.Context, method, path string, query url.Values) (*http.Response, error) {
			if strings.Contains(path, "theirs") {
				return nil, errors.New("it belongs to bob")
			}
			if path == "/containers/nb/json" {
				const inspection = `{"Path":"sh","Args":["-i"],"Config":{"Env":["TOKEN=hf_value"]},"HostConfig":{"CpuQuota":50000,"Memory":7}}`
				return &http.Response{Body: io.NopCloser(strings.NewReader(inspection))}, nil
			}
			echo := method + " " + path + "?" + query.Encode()
			if strings.HasSuffix(path, "/archive") {
				echo = archiveOf(t, echo)
			}
			return &http.Response{Body: io.NopCloser(strings.NewReader(echo))}, nil
		},
		Status: func(error) int { return http.StatusForbidden },
		Kind:   func(error) protocol.Kind { return "conflict" },
		Create: func(_ context.Context, f Form, news, warnings io.Writer) error {
			io.WriteString(news, "pulling "+f.Image)
			io.WriteString(warnings, "a port is taken")
			return errors.New("no room")
		},
	})
}

const here = "http://127.0.0.1:8700"

func ask(s *Server, method, address, key, origin, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, address, strings.NewReader(body)), httptest.NewRecorder()
	r.Header = http.Header{"Authorization": {"Bearer " + key}, "Origin": {origin}}
	s.ServeHTTP(w, r)
	return w
}

func TestEveryRouteNeedsTheKeyAndTheOwnPage(t *testing.T) {
	s := echoServer(t)
	for pattern := range s.api() {
		method, path, _ := strings.Cut(pattern, " ")
		for _, c := range []struct {
			at, key, origin string
			status          int
		}{
			{here, "", here, 401},
			{here, s.ticket, here, 401},
			{here, echoServer(t).key, here, 401},
			{here, s.key, "http://127.0.0.1:8888", 403},
			{here, s.key, "null", 403},
			{"http://other.test:8700", s.key, "http://other.test:8700", 403},
		} {
			if w := ask(s, method, c.at+path, c.key, c.origin, ""); w.Code != c.status {
				t.Errorf("%s, %+v: got %d", pattern, c, w.Code)
			}
		}
	}
}

func TestAnswers(t *testing.T) {
	s := echoServer(t)
	for _, c := range []struct {
		method, address, key, body string
		status                     int
		want                       string
	}{
		{"GET", here + "/", "", "", 200, "main.js"},
		{"GET", here + "/xterm/LICENSE", "", "", 200, "xterm.js authors"},
		{"POST", here + "/key", "wrong", "", 401, "needs its key"},
		{"POST", here + "/key", s.key, "", 200, s.key},
		{"POST", here + "/key", s.ticket, "", 200, s.key},
		{"POST", here + "/key", s.ticket, "", 401, "needs its key"},
		{"GET", "http://localhost:9/api/ddocker/now?since=3", s.key, "", 200, "GET /ddocker/now?since=3"},
		{"POST", here + "/api/ddocker/keep/nb?for=8h", s.key, "", 200, "POST /ddocker/keep/nb?for=8h"},
		{"GET", here + "/api/ddocker/tokens", s.key, "", 404, "not found"},
		{"POST", here + "/api/containers/theirs/stop", s.key, "", 403, "belongs to bob"},
		{"GET", here + "/api/containers/nb/json", s.key, "", 404, "not found"},
		{"GET", here + "/api/details/theirs", s.key, "", 403, "belongs to bob"},
		{"GET", here + "/api/details/nb", s.key, "", 200, `{"Command":["sh","-i"],"WorkingDir":"","Mounts":null,"CpusetCpus":"","NanoCPUs":500000000,"Memory":7}`},
		{"GET", here + "/api/backup/theirs", s.key, "", 200, "null"},
		{"POST", here + "/api/forward/nb/70000", s.key, "", 400, "1 to 65535"},
		{"POST", here + "/api/create", s.key, `{"Image":"x"}`, 200, "pulling x"},
		{"POST", here + "/api/create", s.key, `{}`, 200, `"Error":"no room"`},
		{"POST", here + "/api/create", s.key, `{"Image":"` + strings.Repeat("x", maxForm), 400, "too large"},
	} {
		w := ask(s, c.method, c.address, c.key, "", c.body)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %s: got %d %s", c.method, c.address, w.Code, w.Body)
		}
		csp := w.Header().Get("Content-Security-Policy")
		if !strings.HasPrefix(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") || w.Header().Get("Set-Cookie") != "" {
			t.Errorf("%s %s: headers %v", c.method, c.address, w.Header())
		}
	}
}

func TestDismissedNoticesOutlastARun(t *testing.T) {
	file := filepath.Join(t.TempDir(), ".ddocker", "dismissed")
	inNewRun := func(method, body string) string {
		s := echoServer(t)
		s.DismissedFile = file
		return strings.TrimSpace(ask(s, method, here+"/api/dismissed", s.key, "", body).Body.String())
	}
	if got := inNewRun("GET", ""); got != "[]" {
		t.Errorf("at first: %s", got)
	}

	inNewRun("POST", `["oldest","job a@1"]`)
	inNewRun("POST", `[`+strings.Repeat(`"b",`, mostDismissed-2)+`"c"]`)
	if got := inNewRun("GET", ""); !strings.HasPrefix(got, `["job a@1","b",`) || !strings.HasSuffix(got, `"c"]`) {
		t.Errorf("got %s", got)
	}
}

func TestAnUnusedTicketExpires(t *testing.T) {
	s := echoServer(t)
	s.issued = s.issued.Add(-ticketLife - time.Second)
	if w := ask(s, "POST", here+"/key", s.ticket, "", ""); w.Code != http.StatusUnauthorized {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

func TestThePageGetsTheKindsOfRefusalsAndOfNews(t *testing.T) {
	s := echoServer(t)
	if got := ask(s, "POST", here+"/api/containers/theirs/start", s.key, "", "").Header().Get("Ddocker-Refusal"); got != "conflict" {
		t.Errorf("the refusal has the kind %q", got)
	}
	lines := strings.Split(ask(s, "POST", here+"/api/create", s.key, "", `{"Image":"x"}`).Body.String(), "\n")
	if len(lines) < 2 || strings.Contains(lines[0], "Warning") || !strings.Contains(lines[1], `"Warning":true`) {
		t.Errorf("the steps are %q", lines)
	}
}
