package local

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"ddocker/api/wire"
)

const (
	// PathEvents returns the events of a node's engine, as lines of JSON.
	PathEvents = "/ddocker/local/events"
	// EventOverlap is how far back an engine is asked again: it does not send its events exactly in
	// the order of their times.
	EventOverlap = time.Second
)

// EventLine is one line of a node's events: an event of its engine, or a mark. The first mark
// separates the events before the request from those that happen afterwards. If the request has an
// end, the last line has Over set.
type EventLine struct {
	Event json.RawMessage `json:",omitempty"`
	Now   int64           `json:",omitempty"` // by the clock of the node, in ns since 1970
	Over  bool            `json:",omitempty"`
}

// events sends this engine's events to another node.
func (l *Local) events(w http.ResponseWriter, r *http.Request, version string) {
	lines, out := json.NewEncoder(w), http.NewResponseController(w)
	begun := false
	err := l.Watch(r.Context(), version, r.URL.Query(), func(line EventLine) error {
		begun = true
		if err := lines.Encode(line); err != nil {
			return err
		}
		return out.Flush()
	})
	if err != nil && !begun {
		wire.FailWith(w, err)
	}
}

// Watch calls each for the events of this node's engine that match the query, and for the marks
// between them. It returns when the engine's stream or ctx ends, or with the first error of each.
func (l *Local) Watch(ctx context.Context, version string, query url.Values, each func(EventLine) error) error {
	now := time.Now()
	since, until := wire.ParseTime(query.Get("since")), wire.ParseTime(query.Get("until"))
	filters := []string{l.OwnImages(ctx, query.Get("filters"), "image")}
	live := url.Values{"filters": filters, "since": {wire.FormatTime(now)}}
	if !until.IsZero() {
		live.Set("until", wire.FormatTime(until))
	}
	if !since.IsZero() || !until.IsZero() { // without a start, the engine sends all events that it remembers
		live.Set("since", wire.FormatTime(wire.Latest(since, now.Add(-EventOverlap))))
		past := url.Values{"filters": filters, "until": {wire.FormatTime(now)}}
		if !since.IsZero() {
			past.Set("since", wire.FormatTime(since))
		}
		if !until.IsZero() && until.Before(now) {
			past.Set("until", wire.FormatTime(until))
		}
		if err := l.tail(ctx, version, past, nil, each); err != nil {
			return err
		}
	}
	if !until.IsZero() && until.Before(now) {
		return each(EventLine{Now: now.UnixNano(), Over: true})
	}
	err := l.tail(ctx, version, live, func() error { return each(EventLine{Now: now.UnixNano()}) }, each)
	if err == nil && !until.IsZero() && !time.Now().Before(until) {
		return each(EventLine{Over: true})
	}
	return err
}

// tail calls begun when the engine starts its answer, and then each for every event in it.
func (l *Local) tail(ctx context.Context, version string, query url.Values, begun func() error, each func(EventLine) error) error {
	u := url.URL{Scheme: "http", Host: "ddocker", Path: "/events", RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return err
	}
	resp, err := l.Open(req, version)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return wire.ReadError(resp)
	}
	if begun != nil {
		if err := begun(); err != nil {
			return err
		}
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, wire.MaxLine)
	for lines.Scan() {
		if l.isOfTrial(lines.Bytes()) {
			continue
		}
		if err := each(EventLine{Event: l.fromEngineEvent(ctx, lines.Bytes())}); err != nil {
			return err
		}
	}
	return lines.Err()
}

// isOfTrial reports whether an event tells of a trial's network or image. [wire.Trials] cannot know that if the
// client's filters or its start time leave out the container's own events.
func (l *Local) isOfTrial(line []byte) bool {
	var event struct {
		Type  string
		Actor struct {
			ID         string
			Attributes struct{ Container string }
		}
	}
	if json.Unmarshal(line, &event) != nil {
		return false
	}
	if event.Type == "image" {
		return l.Cfg.Engine.WasTrial(event.Actor.ID)
	}
	return event.Type == "network" && l.Cfg.Engine.WasTrial(event.Actor.Attributes.Container)
}

// fromEngineEvent replaces the engine's own IDs of images by the cluster's, also in events of
// containers that were made from an image's ID.
func (l *Local) fromEngineEvent(ctx context.Context, line []byte) json.RawMessage {
	var event struct{ Type string }
	if json.Unmarshal(line, &event) != nil || !l.ownIDs() {
		return line
	}
	switch event.Type {
	case "image":
		l.ToClusterIDs(ctx, line, []string{"id", "Actor/ID", "Actor/Attributes/name"})
	case "container":
		ctx, cancel := context.WithTimeout(ctx, lookBriefly)
		defer cancel()
		l.ToClusterIDs(ctx, line, []string{"from", "Actor/Attributes/image"})
	}
	return line
}
