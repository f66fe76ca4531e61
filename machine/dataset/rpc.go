package dataset

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/containerd/errdefs"
)

const (
	pathManifest = "/rpc/dataset/manifest"
	pathContent  = "/rpc/dataset/content"
	pathJoin     = "/rpc/dataset/join"
	pathSuspect  = "/rpc/dataset/suspect"
	pathRead     = "/rpc/dataset/read"
	// trailerFailure follows a reply that has failed, however much of it was sent. It is a query with a kind and a message.
	trailerFailure = "Ddocker-Failure"

	maxRequest   = 4 << 20
	stallTimeout = 30 * time.Second
)

var (
	errStalled   = fmt.Errorf("nothing has arrived for %v", stallTimeout)
	failureKinds = map[string]error{"missing": ErrMissing, "damaged": ErrDamaged, "not-found": errdefs.ErrNotFound}
)

// request is the body of every call.
type request struct {
	Version
	// Source is the fetch that joins, or the fetch whose files are asked for.
	Source source `json:"source,omitzero"`
	Files  []byte `json:"files,omitempty"` // a list of package filestream
	Path   []byte `json:"path,omitempty"`
}

// Handler serves the paths below /rpc/dataset/. Only nodes of the cluster may reach it.
func (s *Store) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathManifest, serve(s.sendManifest))
	mux.Handle("POST "+pathContent, serve(s.sendContent))
	mux.Handle("POST "+pathJoin, serve(s.enlist))
	mux.Handle("POST "+pathSuspect, serve(s.checkSuspects))
	mux.Handle("POST "+pathRead, serve(s.sendArchive))
	return mux
}

// serve sends each write at once.
func serve(answer func(context.Context, io.Writer, request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Trailer", trailerFailure)
		send := writerFunc(func(p []byte) error {
			if _, err := w.Write(p); err != nil {
				return err
			}
			return http.NewResponseController(w).Flush()
		})
		var q request
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
		if err == nil {
			err = json.Unmarshal(body, &q)
		}
		if err == nil {
			err = answer(r.Context(), send, q)
		}
		if err == nil {
			return
		}
		failure := url.Values{"message": {fmt.Sprintf("%.600s", err)}}
		for kind, target := range failureKinds {
			if errors.Is(err, target) {
				failure.Set("kind", kind)
			}
		}
		w.Header().Set(trailerFailure, failure.Encode())
	}
}

// peerError is a failure of another node, or of the way there.
type peerError struct {
	message string
	kind    error
}

func (e *peerError) Error() string { return e.message }
func (e *peerError) Unwrap() error { return e.kind }

// reply is the body of an answer. A read that gets nothing for stallTimeout fails. All failures are a [peerError].
type reply struct {
	resp   *http.Response
	first  []byte // read ahead
	ctx    context.Context
	cancel context.CancelCauseFunc
	stall  *time.Timer
}

// ask returns when the answer has begun.
func (s *Store) ask(ctx context.Context, node, path string, q request) (io.ReadCloser, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequest(http.MethodPost, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header["Idempotency-Key"] = nil // the transport may repeat it if an idle connection was closed
	r := &reply{}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	r.stall = time.AfterFunc(stallTimeout, func() { r.cancel(errStalled) })
	defer r.stall.Stop()
	if r.resp, err = s.cfg.Peer(node).RoundTrip(req.WithContext(r.ctx)); err != nil {
		defer r.cancel(nil)
		return nil, r.explain(err)
	}
	if r.resp.StatusCode != http.StatusOK {
		r.Close()
		return nil, &peerError{message: "the other host answers " + r.resp.Status}
	}
	if r.first, err = io.ReadAll(io.LimitReader(r, 1)); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *reply) Read(p []byte) (int, error) {
	if n := copy(p, r.first); n > 0 {
		r.first = r.first[n:]
		return n, nil
	}
	r.stall.Reset(stallTimeout)
	defer r.stall.Stop()
	n, err := r.resp.Body.Read(p[:min(len(p), 64<<10)]) // a read waits for all of a chunk, also on a very slow link
	if err == nil {
		return n, nil
	} else if err != io.EOF {
		return n, r.explain(err)
	}
	if failure, _ := url.ParseQuery(r.resp.Trailer.Get(trailerFailure)); len(failure) > 0 {
		return n, &peerError{failure.Get("message"), failureKinds[failure.Get("kind")]}
	}
	return n, io.EOF
}

func (r *reply) explain(err error) error {
	if r.ctx.Err() != nil {
		err = context.Cause(r.ctx)
	}
	return &peerError{err.Error(), err}
}

func (r *reply) Close() error {
	r.cancel(nil)
	return r.resp.Body.Close()
}
