package apiclient

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"ddocker/protocol"
)

type pruneKey struct{}

type approvedPrune struct {
	request protocol.Prune
	keys    map[string][]string
}

// WithApprovedPrune returns a context in which a prune removes only what the user has approved: the keys, by the path of each prune.
func WithApprovedPrune(ctx context.Context, request protocol.Prune, keys map[string][]string) context.Context {
	return context.WithValue(ctx, pruneKey{}, approvedPrune{request, keys})
}

// PruneLimiter is for docker's client, whose hooks cannot change a body.
type PruneLimiter struct{ http.RoundTripper }

// RoundTrip sends the request as limitPrune has changed it.
func (t PruneLimiter) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	limitPrune(r)
	return t.RoundTripper.RoundTrip(r)
}

// limitPrune turns Docker's request for a prune into one for what was approved, if its context says so.
func limitPrune(r *http.Request) {
	approved, ok := r.Context().Value(pruneKey{}).(approvedPrune)
	if !ok || !strings.HasSuffix(r.URL.Path, "/prune") {
		return
	}
	at := strings.LastIndexByte(strings.TrimSuffix(r.URL.Path, "/prune"), '/')
	version, path := r.URL.Path[:at], "/ddocker"+r.URL.Path[at:]
	if keys, ok := approved.keys[path]; ok {
		approved.request.Only = keys
	}
	body, _ := json.Marshal(approved.request) // it always encodes
	r.URL.Path, r.URL.RawPath = version+path, ""
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
}
