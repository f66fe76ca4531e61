package wire

import (
	"context"
	"io"
	"net/http"
	"sync"
)

// streamFrom calls a handler of this process, and returns its answer as soon as that begins.
func streamFrom(handler http.Handler, r *http.Request) *http.Response {
	r = r.WithContext(context.WithValue(r.Context(), http.ServerContextKey, new(http.Server))) // or a proxy would hide a broken answer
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
