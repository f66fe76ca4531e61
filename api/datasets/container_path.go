package datasets

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// openPath returns the archive of a path in a container of this host, under the rules of cp. It follows a link at the path.
func (a *Datasets) openPath(ctx context.Context, t ledger.Target, path string) (io.ReadCloser, error) {
	route := "/containers/" + t.Container + "/archive"
	if head, _, err := a.Hosts.Exchange(ctx, wire.Head, a.Cfg.Self, route, url.Values{"path": {path}}); err == nil { // GET explains errors
		var stat container.PathStat
		text, _ := base64.StdEncoding.DecodeString(head.Get("X-Docker-Container-Path-Stat"))
		if json.Unmarshal(text, &stat) == nil && stat.LinkTarget != "" {
			path = stat.LinkTarget
		}
	}
	request, err := http.NewRequestWithContext(ctx, wire.Get, "http://ddocker"+route+"?"+url.Values{"path": {path}}.Encode(), http.NoBody)
	if err != nil {
		return nil, err
	}
	answer := streamFrom(a.Local, request)
	if answer.StatusCode == http.StatusOK {
		return answer.Body, nil
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusNotFound {
		return nil, wire.Refusef(http.StatusNotFound, "container %s has no file %s", t.Name, path)
	}
	return nil, wire.ReadError(answer)
}

// streamFrom calls a handler of this process, and returns its answer as soon as that begins.
func streamFrom(handler http.Handler, r *http.Request) *http.Response {
	in, out := io.Pipe()
	w := &pipedAnswer{out: out, header: http.Header{}, begun: make(chan *http.Response)}
	go func() {
		defer func() {
			if v := recover(); v == http.ErrAbortHandler {
				out.CloseWithError(io.ErrUnexpectedEOF)
			} else if v != nil {
				panic(v)
			}
			w.WriteHeader(http.StatusOK)
			out.Close()
		}()
		handler.ServeHTTP(w, r)
	}()
	answer := <-w.begun
	answer.Body = in
	return answer
}

type pipedAnswer struct {
	out    io.Writer
	header http.Header
	once   sync.Once
	begun  chan *http.Response
}

func (w *pipedAnswer) Header() http.Header { return w.header }

func (w *pipedAnswer) WriteHeader(status int) {
	w.once.Do(func() { w.begun <- &http.Response{StatusCode: status, Header: w.header.Clone()} })
}

func (w *pipedAnswer) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.out.Write(p)
}
