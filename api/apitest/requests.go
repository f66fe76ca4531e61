package apitest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/client"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
)

// Answer is an answer with its whole body.
type Answer struct {
	Status int
	Header http.Header
	Body   string
}

// Ask sends a request to the host's API. If there is a body, it is sent as JSON.
func (h *Host) Ask(method, path, body string) Answer {
	h.w.Helper()
	req := httptest.NewRequestWithContext(h.w.Context(), method, "http://ddocker"+path, strings.NewReader(body))
	req.RequestURI = ""
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := h.Client.RoundTrip(req)
	if err != nil {
		h.w.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		h.w.Fatalf("%s %s: %v", method, path, err)
	}
	return Answer{resp.StatusCode, resp.Header, string(text)}
}

// Want sends a request and fails the test unless the answer has the status and contains words.
func (h *Host) Want(status int, words, method, path, body string) Answer {
	h.w.Helper()
	got := h.Ask(method, path, body)
	if got.Status != status || !strings.Contains(got.Body, words) {
		h.w.Errorf("%s %s: got %d %s\nwant %d with %q", method, path, got.Status, bytes.TrimSpace([]byte(got.Body)), status, words)
	}
	return got
}

// Read parses an answer's JSON.
func Read[T any](w *World, from Answer) (into T) {
	w.Helper()
	if err := json.Unmarshal([]byte(from.Body), &into); err != nil {
		w.Fatalf("%s: %v", from.Body, err)
	}
	return into
}

// AskTimed sends a request and returns how long the answer took. It does not wait for the end of an
// answer that has none.
func (h *Host) AskTimed(method, path string) (got Answer, took time.Duration) {
	h.w.Helper()
	if method+" "+path == lasts {
		e := h.Watch("")
		e.Close()
		return Answer{Status: http.StatusOK}, e.After
	}
	began := time.Now()
	got = h.Ask(method, path, "")
	return got, time.Since(began)
}

// lasts is the request whose answer ends only when its client disconnects.
const lasts = "GET /events"

// PostBody posts a body of any Content-Type. If chunked is set, the request does not state the body's
// length.
func (h *Host) PostBody(kind string, chunked bool, path, body string) Answer {
	h.w.Helper()
	var from io.Reader = strings.NewReader(body)
	if chunked {
		from = io.MultiReader(from)
	}
	req := httptest.NewRequestWithContext(h.w.Context(), wire.Post, "http://ddocker"+path, from)
	req.RequestURI = ""
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	resp, err := h.Client.RoundTrip(req)
	if err != nil {
		h.w.Fatalf("%s: %v", path, err)
	}
	defer resp.Body.Close()
	var text bytes.Buffer
	text.ReadFrom(resp.Body)
	return Answer{resp.StatusCode, resp.Header, text.String()}
}

// AsCaller makes the first host's API serve a request of who, without a connection. Later requests
// come from who, too.
func (w *World) AsCaller(who fleet.Caller, method, path, body string) *httptest.ResponseRecorder {
	w.As(who.Name, who.Role)
	r := httptest.NewRequest(method, "http://docker"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	got := httptest.NewRecorder()
	w.Hosts[0].API.ServeHTTP(got, r)
	return got
}

// User-Agents of the docker command and of its Python library.
const (
	DockerCLI = "Docker-Client/28.2.2 (linux)"
	DockerPy  = "docker-sdk-python/7.1.0"
)

// CLI returns Docker's own client for the host's API. agent is its User-Agent.
func (h *Host) CLI(agent string) *client.Client {
	h.w.Helper()
	c, err := client.NewClientWithOpts(client.WithHost("tcp://ddocker:1"), client.WithHTTPClient(&http.Client{Transport: h.Client}),
		client.WithVersion("1.41"), client.WithUserAgent(agent))
	if err != nil {
		h.w.Fatal(err)
	}
	return c
}

// Drain reads a stream of Docker's messages to its end, and returns its text with plain line ends.
func (w *World) Drain(r io.ReadCloser, err error) string {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil && !errors.Is(err, context.Canceled) {
		w.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

// OverHTTP2 returns a transport to the host's API that speaks HTTP/2 from the start.
func (h *Host) OverHTTP2() *http.Transport {
	pipe := enginetest.Listen()
	both, one := new(http.Protocols), new(http.Protocols)
	both.SetHTTP1(true)
	both.SetUnencryptedHTTP2(true)
	one.SetUnencryptedHTTP2(true)
	s := &http.Server{Handler: h.API, Protocols: both}
	go s.Serve(pipe)
	way := &http.Transport{DialContext: dialer(pipe), Protocols: one}
	h.w.Cleanup(func() { way.CloseIdleConnections(); s.Close() })
	return way
}

// Call calls a method of BuildKit, and returns the status and the message of gRPC, and the body.
func (h *Host) Call(way *http.Transport, method string) (status, message, body string) {
	h.w.Helper()
	req, err := http.NewRequestWithContext(h.w.Context(), wire.Post, "http://docker"+method, strings.NewReader("ask"))
	if err != nil {
		h.w.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/grpc")
	resp, err := way.RoundTrip(req)
	if err != nil {
		h.w.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		h.w.Fatalf("%s: %s, %v", method, resp.Status, err)
	}
	says := resp.Trailer
	if says.Get("Grpc-Status") == "" {
		says = resp.Header
	}
	message, _ = url.PathUnescape(says.Get("Grpc-Message"))
	return says.Get("Grpc-Status"), message, string(text)
}

// Upgrade opens a connection to BuildKit through the host's API. What BuildKit sends must be read
// from the reader.
func (h *Host) Upgrade(path string) (io.ReadWriteCloser, *bufio.Reader) {
	h.w.Helper()
	conn, err := h.Client.DialContext(h.w.Context(), "", "")
	if err != nil {
		h.w.Fatal(err)
	}
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", path)
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, &http.Request{Method: wire.Get})
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols || resp.Header.Get("Upgrade") != "h2c" {
		h.w.Fatalf("%s: got %v, %v", path, resp, err)
	}
	return conn, in
}

// WantList fails the test unless got has exactly the wanted elements, in this order. what names
// the list in the failure.
func WantList(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// WantWords fails the test for each of the words that is not in text.
func (w *World) WantWords(text string, words ...string) {
	w.Helper()
	for _, one := range words {
		if !strings.Contains(text, one) {
			w.Errorf("no %q in\n%s", one, text)
		}
	}
}
