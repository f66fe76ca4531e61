package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/tidwall/gjson"
)

// maxBody limits the requests that the archive reads, in bytes.
const maxBody = 16 << 20

// refusal is an error in the form of an engine's.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string { return r.message }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

func noSuchContainer(id string) error {
	return refuse(http.StatusNotFound, "No such container: %s", id)
}

func isNotFound(err error) bool {
	refused, is := errors.AsType[*refusal](err)
	return is && refused.status == http.StatusNotFound
}

// ask sends a request to the engine itself. Body and into may be nil.
func (a *Archive) ask(ctx context.Context, method, path string, body []byte, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := a.engine.RoundTrip(req)
	if err != nil {
		return err
	}

	text, err := readBody(resp)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= http.StatusBadRequest:
		return &refusal{resp.StatusCode, gjson.GetBytes(text, "message").Str}
	case into == nil:
		return nil
	}
	return json.Unmarshal(text, into)
}

func (a *Archive) inspectInEngine(ctx context.Context, id, query string) (in container.InspectResponse, err error) {
	err = a.ask(ctx, http.MethodGet, "/containers/"+id+"/json?"+query, nil, &in)
	return in, err
}

func readBody(resp *http.Response) ([]byte, error) {
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

// editBody gives a response the body that edit makes of its own.
func editBody(resp *http.Response, edit func([]byte) ([]byte, error)) (*http.Response, error) {
	body, err := readBody(resp)
	if err == nil {
		body, err = edit(body)
	}
	if err != nil {
		return nil, err
	}

	resp.Body, resp.ContentLength, resp.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	resp.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return resp, nil
}

// closing is a body that calls a function after it has been closed.
type closing struct {
	io.ReadCloser
	after func()
}

func (c closing) Close() error {
	defer c.after()
	return c.ReadCloser.Close()
}

// call is a request to the engine.
type call struct {
	*http.Request
	version string // of the API, or ""
	path    string // without the version
	// These are set if the request is about a member. Route has "{}" in place of the member's ID.
	route  string
	member *member
}

func newCall(req *http.Request) *call {
	c := &call{Request: req, path: req.URL.Path}
	if strings.HasPrefix(c.path, "/v1.") {
		version, rest, _ := strings.Cut(strings.TrimPrefix(c.path, "/v"), "/")
		c.version, c.path = version, "/"+rest
	}
	return c
}

// flag reports whether a parameter is true to an engine.
func (c *call) flag(name string) bool {
	return !slices.Contains([]string{"", "0", "no", "false", "none"}, strings.ToLower(strings.TrimSpace(c.URL.Query().Get(name))))
}

// peekBody returns the request's body, which can still be sent afterwards.
func (c *call) peekBody() ([]byte, error) {
	if c.Body == nil {
		return nil, nil
	}

	defer c.Body.Close()
	body, err := io.ReadAll(io.LimitReader(c.Body, maxBody))
	c.setBody(body)
	return body, err
}

func (c *call) setBody(body []byte) {
	c.Request = c.Clone(c.Context())
	c.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	c.Body, c.ContentLength, c.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
}

// handler answers a call in the engine's place. It writes nothing before an error, unless a stream breaks off.
type handler func(http.ResponseWriter, *call) error

// respond returns the response of a handler as soon as that has written its header, or else the handler's error.
func respond(c *call, handle handler) (*http.Response, error) {
	ctx, cancel := context.WithCancel(c.Context())
	body, out := io.Pipe()
	context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	w := &pipeWriter{out: out, begun: make(chan error, 1), resp: &http.Response{
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: c.Request, Header: http.Header{}, ContentLength: -1, Body: closing{body, cancel},
	}}

	own := *c
	own.Request = c.WithContext(ctx)
	go func() {
		defer cancel()
		err := handle(w, &own)
		if err != nil && !w.hasBegun {
			w.begun <- err
			return
		}
		w.WriteHeader(http.StatusOK)
		out.CloseWithError(err)
	}()

	if err := <-w.begun; err != nil {
		return nil, err
	}
	return w.resp, nil
}

// pipeWriter makes a response of what a handler writes.
type pipeWriter struct {
	resp     *http.Response
	out      *io.PipeWriter
	begun    chan error
	hasBegun bool
}

func (w *pipeWriter) Header() http.Header { return w.resp.Header }

func (w *pipeWriter) WriteHeader(status int) {
	if !w.hasBegun {
		w.hasBegun, w.resp.StatusCode, w.resp.Status = true, status, fmt.Sprint(status, " ", http.StatusText(status))
		w.begun <- nil
	}
}

func (w *pipeWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.out.Write(p)
}

func reply(w http.ResponseWriter, status int, value any) error {
	text, err := encode(value)
	if err != nil {
		return err
	}

	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, err = w.Write(text)
	return err
}

// respondWithError returns an error as an engine would.
func respondWithError(c *call, err error) (*http.Response, error) {
	status := http.StatusInternalServerError
	if refused, is := errors.AsType[*refusal](err); is {
		status = refused.status
	}

	resp := &http.Response{
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: c.Request, StatusCode: status,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: http.NoBody,
	}
	return editBody(resp, func([]byte) ([]byte, error) { return encode(map[string]string{"message": err.Error()}) })
}
