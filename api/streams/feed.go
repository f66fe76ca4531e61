package streams

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
)

const (
	// ResumeEvery is how often a feed that broke off is resumed, while its host is known to answer.
	ResumeEvery = 500 * time.Millisecond
	// MaxSeen is how many events of a host are remembered, so that none is sent twice. An engine
	// keeps fewer.
	MaxSeen = 512
)

// Feed passes the events of one host to a stream. After an interruption it resumes where it broke
// off, because an engine keeps its last 256 events.
type Feed struct {
	fleet.Host
	stream *eventStream
	since  time.Time       // where to resume, by the host's clock; zero: only new events
	first  time.Time       // the earliest time that the client asked for
	ready  bool            // the stream no longer waits for this feed
	over   bool            // the host has no more events for the stream
	trials wire.Trials     // events of these containers and images are hidden
	Seen   map[string]bool // keys of the events that were sent
	Order  []string        // the keys of Seen, oldest first

	live    atomic.Bool // new events are arriving
	broke   atomic.Bool // they have been interrupted; the stream resets it
	reach   reach
	running runningSet
}

// run passes on the host's events until ctx ends or the host has no more.
func (f *Feed) run(ctx context.Context) {
	f.first, f.Seen, f.trials = f.since, map[string]bool{}, wire.Trials{}
	tick := time.NewTicker(ResumeEvery)
	defer tick.Stop()
	for {
		until := f.stream.until
		last := !until.IsZero() && !time.Now().Before(until)
		if f.stream.api.Hosts.Answers(f.ID) {
			f.follow(ctx)
		}
		if f.over {
			return
		}
		if f.live.Swap(false) && ctx.Err() == nil {
			f.stream.api.Cfg.Machines.Doubt(f.ID)
		}
		f.broke.Store(true)
		if last || !f.ready { // the stream does not wait for this host; its events may come later
			f.mark(ctx, arrival{ready: !f.ready, over: last})
		}
		if last {
			return
		}
		if f.since.IsZero() {
			f.since, f.first = f.stream.began, f.stream.began
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// follow opens the host's events once, and returns when that stream has ended or broken off.
func (f *Feed) follow(parent context.Context) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	connected := f.stream.api.Hosts.AwaitConnecting(ctx, f.ID)
	defer connected()
	silence := time.AfterFunc(fleet.Patience, func() {
		f.stream.api.Hosts.NoteSilent(f.ID)
		cancel()
	})
	defer silence.Stop()
	live := false
	err := f.stream.api.WatchEvents(ctx, f.ID, f.stream.version, f.stream.query(f.since), func(line local.EventLine) error {
		connected()
		if live = live || line.Now != 0; live {
			silence.Stop()
		} else {
			silence.Reset(fleet.Patience)
		}
		return f.take(ctx, line, live)
	})
	var refused *wire.StatusError
	switch {
	case f.over:
	case errors.As(err, &refused) && refused.Status/100 == 4 && !f.ready:
		f.over = true
		f.mark(parent, arrival{ready: true, over: true, err: err})
	case !live && !wire.IsEngineError(err) && parent.Err() == nil:
		f.stream.api.Hosts.NoteSilent(f.ID)
	}
}

// take handles one line of the host's events.
func (f *Feed) take(ctx context.Context, line local.EventLine, live bool) error {
	if line.Event == nil {
		if f.since.IsZero() && line.Now != 0 {
			f.since = time.Unix(0, line.Now)
			f.first = f.since
		}
		f.over = line.Over
		if !f.ready || f.over {
			f.mark(ctx, arrival{ready: !f.ready, over: f.over})
		}
		if !f.over {
			f.listRunning(ctx)
			f.live.Store(true)
		}
		return nil
	}
	f.running.note(line.Event)
	if line.Event = f.stream.api.hideMove(line.Event); line.Event == nil || f.trials.Hide(line.Event) {
		return nil
	}
	one, key := f.stream.present(ctx, line.Event, f.Name)
	if key == "" || f.Seen[key] {
		return nil
	}
	f.Remember(key)
	f.since = wire.Latest(f.since, wire.Latest(f.first, time.Unix(0, one.at).Add(-local.EventOverlap)))
	if !live {
		return f.mark(ctx, one)
	}
	select {
	case f.stream.arrived <- one:
		return nil
	default:
		f.stream.cut(errSlow)
		return errSlow
	}
}

// mark sends something to the stream, and waits until the stream receives it.
func (f *Feed) mark(ctx context.Context, one arrival) error {
	f.ready = f.ready || one.ready
	select {
	case f.stream.arrived <- one:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Remember records that the event with the key was sent. Beyond MaxSeen it forgets the oldest key.
func (f *Feed) Remember(key string) {
	f.Seen[key] = true
	if f.Order = append(f.Order, key); len(f.Order) > MaxSeen {
		delete(f.Seen, f.Order[0])
		f.Order = f.Order[1:]
	}
}

// WatchEvents calls each for every line of a node's events. It returns the first error of each, or the
// reason why the stream broke off.
func (a *Streams) WatchEvents(ctx context.Context, node, version string, query url.Values, each func(local.EventLine) error) error {
	if node == a.Cfg.Self {
		return a.Local.Watch(ctx, version, query, each)
	}
	u := url.URL{Scheme: "http", Host: "ddocker", Path: local.PathEvents, RawQuery: query.Encode()}
	if version != "" {
		u.Path = "/v" + version + u.Path
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return err
	}
	resp, err := a.Cfg.Peer(node).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return wire.ReadError(resp)
	}
	a.Hosts.NoteAnswer(node)
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 2*wire.MaxLine)
	for lines.Scan() {
		var line local.EventLine
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			return err
		}
		if err := each(line); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF // a complete stream ends with a mark, on which each returns an error
}
