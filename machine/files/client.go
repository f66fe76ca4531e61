package files

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	callTimeout    = 40 * time.Second // more than the other node waits for its engine
	measureTimeout = 10 * time.Minute
	stallTimeout   = 30 * time.Second
)

var errStalled = fmt.Errorf("nothing has arrived for %v", stallTimeout)

func (s *Store) call(ctx context.Context, node, path string, timeout time.Duration, message, reply any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header["Idempotency-Key"] = nil // the transport may repeat it if an idle connection was closed
	resp, err := s.cfg.Peer(node).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return readFailure(resp)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxMessage))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, reply)
}

func readFailure(resp *http.Response) error {
	var f failure
	json.NewDecoder(io.LimitReader(resp.Body, maxMessage)).Decode(&f)
	if f.Message == "" {
		return fmt.Errorf("the other host answers %s", resp.Status)
	}
	return &kindError{f.Message, kinds[f.Kind]}
}

// stream is a connection to the sender of a container's files. A read that gets nothing for stallTimeout fails.
type stream struct {
	in        io.Reader
	io.Writer                         // for requests
	logDriver string                  // of the container
	ctx       context.Context         // ends with the stream
	end       context.CancelCauseFunc // closes the connection
	stall     *time.Timer
}

// connect makes a node begin to send.
func (s *Store) connect(ctx context.Context, node string, q question) (*stream, error) {
	st := &stream{}
	st.ctx, st.end = context.WithCancelCause(ctx)
	st.stall = time.AfterFunc(callTimeout, func() { st.end(errStalled) })
	defer st.stall.Stop()
	connect := s.connectThere
	if node == s.cfg.Self {
		connect = s.connectHere
	}
	if err := connect(st, node, q); err != nil {
		defer st.Close()
		return nil, st.explain(err)
	}
	return st, nil
}

func (s *Store) connectHere(st *stream, _ string, q question) error {
	sources, logDriver, err := s.locate(st.ctx, q)
	if err != nil {
		return err
	}
	here, there := net.Pipe()
	context.AfterFunc(st.ctx, func() { here.Close() })
	st.in, st.Writer, st.logDriver = here, here, logDriver
	go s.send(st.ctx, there, sources, q)
	return nil
}

func (s *Store) connectThere(st *stream, node string, q question) error {
	body, requests := io.Pipe()
	context.AfterFunc(st.ctx, func() { requests.CloseWithError(context.Cause(st.ctx)) })
	req, err := http.NewRequestWithContext(st.ctx, http.MethodPost, "http://node"+pathSend+"?"+q.encode(), body)
	if err != nil {
		return err
	}
	req.Close = true
	header, err := st.open(s.cfg.Peer(node), req)
	st.Writer, st.logDriver = requests, header.Get(headerLogDriver)
	return err
}

// download sends a message to a route of [serveStream], and returns the answer. The caller closes it.
func (s *Store) download(ctx context.Context, node, path string, message any) (io.ReadCloser, error) {
	body, err := json.Marshal(message)
	if err != nil {
		return nil, err
	}
	st := &stream{}
	st.ctx, st.end = context.WithCancelCause(ctx)
	st.stall = time.AfterFunc(callTimeout, func() { st.end(errStalled) })
	defer st.stall.Stop()
	req, err := http.NewRequestWithContext(st.ctx, http.MethodPost, "http://node"+path, bytes.NewReader(body))
	if err == nil {
		req.Header["Idempotency-Key"] = nil // see call
		_, err = st.open(s.cfg.Peer(node), req)
	}
	if err != nil {
		defer func() { _ = st.Close() }() // the first error counts
		return nil, st.explain(err)
	}
	return st, nil
}

// open sends a request, and makes the stream read the body of its reply.
func (st *stream) open(peer http.RoundTripper, req *http.Request) (http.Header, error) {
	resp, err := peer.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(st.ctx, func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		return nil, readFailure(resp)
	}
	st.in = resp.Body
	return resp.Header, nil
}

func (st *stream) Read(p []byte) (int, error) {
	st.stall.Reset(stallTimeout)
	defer st.stall.Stop()
	n, err := st.in.Read(p)
	return n, st.explain(err)
}

// explain returns why the stream was ended, if that is the reason for an error.
func (st *stream) explain(err error) error {
	if err != nil && st.ctx.Err() != nil {
		return context.Cause(st.ctx)
	}
	return err
}

func (st *stream) Close() error {
	st.end(nil)
	return nil
}
