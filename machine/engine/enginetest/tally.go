package enginetest

import (
	"net/http"
	"reflect"
)

// Work is how often a route was called, and how many rows its lists have returned.
type Work struct{ Calls, Rows int }

// TakeTally returns the engine's work since the last call, by the patterns of its routes. The first call begins the count.
func (t *Twin) TakeTally() map[string]Work {
	t.mu.Lock()
	defer t.mu.Unlock()
	tally := t.tally
	t.tally = map[string]Work{}
	return tally
}

func (t *Twin) count(r *http.Request, more Work) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tally == nil {
		return
	}

	_, route := t.mux.Handler(r)
	sum := t.tally[route]
	t.tally[route] = Work{sum.Calls + more.Calls, sum.Rows + more.Rows}
}

// countRows returns the length of a reply that is a list, or else 0.
func (r reply) countRows() int {
	if list := reflect.ValueOf(r.body); list.Kind() == reflect.Slice && list.Type().Name() == "" { // not an archive or a stream
		return list.Len()
	}
	return 0
}
