package web

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/docker/docker/client"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/protocol"
)

// offered asks for a download as the page does, and returns its address.
func offered(t *testing.T, s *Server, path string) (address string) {
	t.Helper()
	w := ask(s, "POST", here+"/api/download/"+path, s.key, here, "")
	if err := json.Unmarshal(w.Body.Bytes(), &address); err != nil || strings.Contains(address, s.key) {
		t.Fatalf("%s: got %d %s", path, w.Code, w.Body)
	}
	return here + address
}

// archiveOf returns a tar with one file.
func archiveOf(t *testing.T, content string) string {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	err := w.WriteHeader(&tar.Header{Name: "f", Size: int64(len(content))})
	if err == nil {
		_, err = io.WriteString(w, content)
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return archive.String()
}

func TestTheAddressOfADownloadServesOneFileOnce(t *testing.T) {
	s := echoServer(t)
	address := offered(t, s, "dataset/"+url.PathEscape("bob/model@3"))
	if w := ask(s, "GET", address, "", "http://127.0.0.1:8888", ""); w.Code != http.StatusForbidden {
		t.Errorf("another page gets %d", w.Code)
	}
	if w := ask(s, "GET", here+"/api/ddocker/now", address[strings.LastIndex(address, "/")+1:], "", ""); w.Code != http.StatusUnauthorized {
		t.Errorf("its ticket works as the key: %d", w.Code)
	}

	w := ask(s, "GET", address, "", "", "")
	if w.Body.String() != archiveOf(t, "GET /ddocker/datasets/bob/model@3/archive?") || w.Header().Get("Content-Disposition") != `attachment; filename="model@3.tar"` {
		t.Errorf("got %v %s", w.Header(), w.Body)
	}
	if w := ask(s, "GET", address, "", "", ""); w.Code != http.StatusNotFound {
		t.Errorf("the second use gets %d", w.Code)
	}
}

func TestARefusedDownloadGetsNoAddress(t *testing.T) {
	s := echoServer(t)
	for name, want := range map[string]string{"theirs@1": "belongs to bob", url.PathEscape("a/b/c"): "invalid dataset name"} {
		if w := ask(s, "POST", here+"/api/download/dataset/"+name, s.key, "", ""); w.Code == http.StatusOK || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s", name, w.Code, w.Body)
		}
	}
}

func TestADownloadThatNobodyFetchesIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := echoServer(t)
		var request context.Context
		s.Send = func(ctx context.Context, _, _ string, _ url.Values) (*http.Response, error) {
			request = ctx
			return &http.Response{Body: http.NoBody}, nil
		}
		address := offered(t, s, "dataset/model@1")
		time.Sleep(ticketLife + time.Second)
		if w := ask(s, "GET", address, "", "", ""); w.Code != http.StatusNotFound || request.Err() == nil {
			t.Errorf("got %d, and the agent's request has %v", w.Code, request.Err())
		}
	})
}

func TestADownloadThatBreaksOffIsNotTakenForTheWhole(t *testing.T) {
	whole := archiveOf(t, strings.Repeat("\x00", 1<<16))
	for name, body := range map[string]io.Reader{
		"whole":                 strings.NewReader(whole),
		"a lost connection":     io.MultiReader(strings.NewReader(whole[:1<<15]), iotest.ErrReader(errors.New("the host is gone"))),
		"an end within a file":  strings.NewReader(whole[:1<<15]),
		"an end after a file":   strings.NewReader(whole[:len(whole)-archiveEnd]),
		"an error of an engine": strings.NewReader(whole[:len(whole)-archiveEnd] + `{"message":"input/output error"}`),
	} {
		t.Run(name, func(t *testing.T) {
			s := echoServer(t)
			s.Send = func(context.Context, string, string, url.Values) (*http.Response, error) {
				return &http.Response{Body: io.NopCloser(body)}, nil
			}
			server := httptest.NewServer(s)
			defer server.Close()
			address := strings.TrimPrefix(offered(t, s, "dataset/model@1"), here)

			page, _, err := websocket.Dial(t.Context(), server.URL+"/api"+address, &websocket.DialOptions{Subprotocols: []string{s.key}})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = page.CloseNow() }() // the server may have closed it
			var told step
			if err := wsjson.Read(t.Context(), page, &told); err != nil {
				t.Fatal(err)
			}

			answer, err := http.Get(server.URL + address)
			if err != nil {
				t.Fatal(err)
			}
			defer answer.Body.Close()
			got, err := io.ReadAll(answer.Body)
			isWhole := name == "whole"
			if len(got) == 0 || (err == nil) != isWhole || isWhole && string(got) != whole {
				t.Errorf("got %d bytes and %v", len(got), err)
			}
			if err := wsjson.Read(t.Context(), page, &told); strings.Contains(told.Error, "model@1.tar broke off") == isWhole {
				t.Errorf("the page is told %q, and %v", told.Error, err)
			}
		})
	}
}

func TestAMembersFilesAreFoundFromItsWorkingDirectory(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("path") == "/workspace/best" {
			w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString([]byte(`{"linkTarget":"step-9"}`)))
		}
		io.WriteString(w, `{"Id":"c1","Name":"/lr-1","Config":{"WorkingDir":"/workspace"}}`)
	}))
	defer agent.Close()
	s := echoServer(t)
	var err error
	if s.Docker, err = client.NewClientWithOpts(client.WithHost("tcp://" + agent.Listener.Addr().String())); err != nil {
		t.Fatal(err)
	}

	for from, want := range map[string]string{"out": "/workspace/out", "/tmp/out": "/tmp/out", "best": "/workspace/step-9"} {
		w := ask(s, "GET", offered(t, s, "files/c1?path="+from), "", "", "")
		isNamed := w.Header().Get("Content-Disposition") == "attachment; filename=lr-1-"+path.Base(from)+".tar"
		if !isNamed || w.Body.String() != archiveOf(t, "GET /containers/c1/archive?path="+url.QueryEscape(want)) {
			t.Errorf("%s: got %v %s", from, w.Header(), w.Body)
		}
	}

	s.Send = func(context.Context, string, string, url.Values) (*http.Response, error) {
		return &http.Response{Header: http.Header{protocol.HeaderIncomplete: {"its image is gone"}}, Body: http.NoBody}, nil
	}
	if w := ask(s, "POST", here+"/api/download/files/c1?path=out", s.key, "", ""); w.Code == http.StatusOK || !strings.Contains(w.Body.String(), "its image is gone") {
		t.Errorf("a part is offered: %d %s", w.Code, w.Body)
	}
}

func TestTheWholeLogIsPlainText(t *testing.T) {
	const text = "<b>epoch 1</b>\nout of memory\n"
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hasTerminal, query := strings.Contains(r.URL.Path, "terminal"), r.URL.Query()
		switch {
		case strings.HasSuffix(r.URL.Path, "/json"):
			_ = json.NewEncoder(w).Encode(map[string]any{"Name": "/lr-1", "Config": map[string]bool{"Tty": hasTerminal}}) // the client judges the answer
		case query.Has("follow") || query.Get("tail") == strconv.Itoa(logTail):
			t.Errorf("the log is asked with %v", query)
		case hasTerminal:
			io.WriteString(w, text)
		default:
			_, _ = io.WriteString(stdcopy.NewStdWriter(w, stdcopy.Stdout), text[:15]) // the client judges the answer
			_, _ = io.WriteString(stdcopy.NewStdWriter(w, stdcopy.Stderr), text[15:]) // the client judges the answer
		}
	}))
	defer agent.Close()
	s := echoServer(t)
	var err error
	if s.Docker, err = client.NewClientWithOpts(client.WithHost("tcp://" + agent.Listener.Addr().String())); err != nil {
		t.Fatal(err)
	}

	for _, id := range []string{"framed", "terminal"} {
		w := ask(s, "GET", offered(t, s, "log/"+id), "", "", "")
		if h := w.Header(); w.Body.String() != text || h.Get("Content-Type") != "text/plain; charset=utf-8" || h.Get("Content-Disposition") != "attachment; filename=lr-1.log" {
			t.Errorf("%s: got %v %q", id, h, w.Body)
		}
	}
}
