package apiclient

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	moby "github.com/moby/moby/client"

	"ddocker/protocol"
)

type pruneKey struct{}

// PruneQuery returns the query for the plan of a prune. A planned request has no body, so filters stand for its scope.
func PruneQuery(filters moby.Filters, scope protocol.Prune) url.Values {
	if len(scope.Nodes) > 0 {
		filters.Add("node", scope.Nodes...)
	}
	if scope.AllUsers {
		filters.Add("label", protocol.LabelAllUsers)
	}
	text, _ := json.Marshal(filters) // it always encodes
	return url.Values{"filters": {string(text)}}
}

// CarryOut has the agent remove what the user has approved of a plan, and returns what it has done.
func (c *Connection) CarryOut(ctx context.Context, path string, query url.Values, approved *protocol.Plan) (done protocol.Plan, err error) {
	body, _ := json.Marshal(protocol.Prune{Only: approved.Keys()}) // it always encodes
	err = c.AwaitAnswer(ctx, path, query, body, &done)
	return done, err
}

// WithApprovedPrune returns a context in which Docker's prunes remove only what the user has approved.
func WithApprovedPrune(ctx context.Context, approved protocol.Prune) context.Context {
	return context.WithValue(ctx, pruneKey{}, approved)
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
	approved, ok := r.Context().Value(pruneKey{}).(protocol.Prune)
	if !ok || !strings.HasSuffix(r.URL.Path, "/prune") {
		return
	}
	at := strings.LastIndexByte(strings.TrimSuffix(r.URL.Path, "/prune"), '/')
	version, path := r.URL.Path[:at], "/ddocker"+r.URL.Path[at:]
	body, _ := json.Marshal(approved) // it always encodes
	r.URL.Path, r.URL.RawPath = version+path, ""
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
}
