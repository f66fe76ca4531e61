package apitest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing/synctest"
	"time"

	"ddocker/api/streams"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Watcher is a client of /events that notes the events of containers.
type Watcher struct {
	w     *World
	Leave context.CancelFunc // disconnects
	After time.Duration      // how long the headers took
	ended chan struct{}

	mu    sync.Mutex // guards what follows
	words []string   // "action name on host"
	Times []int64    // when they happened, in nanoseconds since 1970
	err   error      // of the stream
}

// Watch opens a stream of events and waits for its headers.
func (h *Host) Watch(query string) *Watcher {
	h.w.Helper()
	ctx, leave := context.WithCancel(h.w.Context())
	req, err := http.NewRequestWithContext(ctx, wire.Get, "http://ddocker/events?"+query, nil)
	if err != nil {
		h.w.Fatal(err)
	}
	time.Sleep(time.Millisecond) // an engine may repeat events of this very instant
	asked := time.Now()
	resp, err := h.Client.RoundTrip(req)
	if err != nil {
		h.w.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK {
		h.w.Fatalf("events?%s: %s", query, resp.Status)
	}
	e := &Watcher{w: h.w, Leave: leave, After: time.Since(asked), ended: make(chan struct{})}
	h.w.Cleanup(e.Close)
	go e.read(resp.Body)
	return e
}

func (e *Watcher) read(body io.ReadCloser) {
	defer close(e.ended)
	defer body.Close()
	lines := bufio.NewScanner(body)
	for lines.Scan() {
		var m struct {
			Type, Action string
			TimeNano     int64
			Actor        struct{ Attributes map[string]string }
		}
		e.mu.Lock()
		if err := json.Unmarshal(lines.Bytes(), &m); err != nil {
			e.err = err
		}
		if m.Type == "container" {
			e.words = append(e.words, m.Action+" "+m.Actor.Attributes["name"]+" on "+m.Actor.Attributes[protocol.LabelNode])
			e.Times = append(e.Times, m.TimeNano)
		}
		e.mu.Unlock()
	}
	e.mu.Lock()
	e.err = errors.Join(e.err, lines.Err())
	e.mu.Unlock()
}

// NewEvents returns the events since the last call, each as "action name on host".
func (e *Watcher) NewEvents() []string {
	synctest.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	words := append([]string{}, e.words...)
	e.words = nil
	return words
}

// Wait waits for the end of the stream and returns its error.
func (e *Watcher) Wait() error {
	<-e.ended
	return e.err
}

// Close disconnects, and waits until all events are noted.
func (e *Watcher) Close() {
	e.Leave()
	<-e.ended
}

// ReadEvents reads the events of all kinds until ctx ends. The function that it returns waits for that,
// and returns each event as "type action name".
func (h *Host) ReadEvents(ctx context.Context, query string) func() []string {
	h.w.Helper()
	req := httptest.NewRequestWithContext(ctx, wire.Get, "http://ddocker/events?"+query, nil)
	req.RequestURI = ""
	resp, err := h.Client.RoundTrip(req)
	if err != nil {
		h.w.Fatal(err)
	}
	told := make(chan []string, 1)
	go func() {
		defer resp.Body.Close()
		var words []string
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			var e streams.Event
			json.Unmarshal(lines.Bytes(), &e) // other lines become empty events
			name := e.Actor.Attributes["name"]
			if name == "" {
				name = e.Actor.ID
			}
			words = append(words, e.Type+" "+e.Action+" "+name)
		}
		told <- words
	}()
	return func() []string { return <-told }
}
