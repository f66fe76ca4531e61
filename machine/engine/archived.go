package engine

import (
	"context"
	"net/http"
)

// A client's list has the archived members of jobs. The lists of an [Engine]'s own methods leave them out, so that the agent's
// work does not grow with them.

// QueryUnarchived leaves the archived members out of a list that an agent asks of any host. Engines ignore it.
const QueryUnarchived = "unarchived"

// These scopes of events are only for the agent's own client.
const (
	// ScopeArchive marks the events of archived members. They say nothing about gaps in the engine's.
	ScopeArchive = "archive"
	// ScopeHidden marks the engine's events that the archive has caused. They only show that there is no gap.
	ScopeHidden = "hidden"
)

// archivedKey is the key of a context's value that says whether lists have the archived members.
type archivedKey struct{}

// WithArchived returns a context with which the agent's own lists have the archived members, too.
func WithArchived(ctx context.Context) context.Context {
	return context.WithValue(ctx, archivedKey{}, true)
}

// ListsArchived reports whether the answer to a request with this context should have the archived members.
func ListsArchived(ctx context.Context) bool {
	lists, isSet := ctx.Value(archivedKey{}).(bool)
	return lists || !isSet
}

// EmptyImage returns the ID of a new image like that of a trial. [Engine.SweepTrials] removes it once no container has it.
func (e *Engine) EmptyImage(ctx context.Context) (id string, err error) {
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	return e.emptyImage(ctx, c)
}

// ownTransport marks the requests of an [Engine]'s own client.
type ownTransport struct{ next http.RoundTripper }

func (t ownTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if ctx := req.Context(); ctx.Value(archivedKey{}) == nil {
		req = req.WithContext(context.WithValue(ctx, archivedKey{}, false))
	}
	return t.next.RoundTrip(req)
}
