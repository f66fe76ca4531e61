package streams

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/docker/docker/api/types/filters"
	timestamp "github.com/docker/docker/api/types/time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// MaxWaiting is how many events may wait for a client, as in an engine. A slower client is
	// disconnected.
	MaxWaiting = 1024
	// WriteTimeout is how long a client may accept nothing while events are waiting for it.
	WriteTimeout = 10 * time.Second
	// startTimeout is how long a new stream waits for its feeds. It is a little longer than a feed
	// waits for its host, so that the feed can report that the host does not answer.
	startTimeout = fleet.Patience + 50*time.Millisecond
	// newHostsEvery is how often a stream of events looks for hosts that have joined the cluster, or answer again.
	newHostsEvery = time.Second
)

// errSlow is the reason why the stream of a slow client ends.
var errSlow = errors.New("the client reads events too slowly")

// eventStream merges the events of all hosts for one client.
type eventStream struct {
	api              *Streams
	to               *audience
	owners, accounts wire.OwnerFilter
	jobs             wire.JobFilter
	version          string
	filters          string       // as engines read them
	wants            filters.Args // the same, for the events that no engine sends
	compose          bool         // they select by one of compose's labels
	nodes            fleet.HostFilter
	since            time.Time // zero: only new events
	until            time.Time // zero: no end
	began            time.Time

	cut      context.CancelCauseFunc
	arrived  chan arrival     // the feeds send, only the handler receives
	feeds    map[string]*Feed // by the ID of the host
	verdicts <-chan struct{}  // closed when a machine may have gone silent or come back
	running  sync.WaitGroup
}

// arrival is what a feed sends to its stream: an event, or a mark that says how far the feed is.
type arrival struct {
	line  []byte // an event as the client gets it; nil for a mark
	at    int64  // the event's time, in ns since 1970
	ready bool   // no more past events follow at once: the stream need not wait for this feed
	over  bool   // nothing follows
	err   error  // an engine refused the request
}

// events answers with the events of all hosts: first the past ones, sorted by time, then new ones
// as they happen. The client gets every event that happens after it received the headers.
func (a *Streams) events(w http.ResponseWriter, c *fleet.Call) error {
	s, err := a.eventStream(c)
	if err != nil {
		return err
	}
	ctx, cut := context.WithCancelCause(c.Context())
	s.cut = cut
	one := &Stream{Call: c, Cancel: cut}
	a.Open.Add(one)
	defer a.Open.Remove(one)
	defer s.running.Wait()
	defer cut(nil)
	past, open, err := s.begin(ctx)
	if err != nil {
		return err
	}
	out := http.NewResponseController(w)
	defer context.AfterFunc(ctx, func() { out.SetWriteDeadline(time.Now()) })()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	slices.SortStableFunc(past, func(x, y arrival) int { return cmp.Compare(x.at, y.at) })
	for _, one := range past {
		w.Write(one.line) // on an error the client has gone, which ends ctx
	}
	if out.Flush() == nil && s.follow(ctx, w, out, open) {
		return nil
	}
	if errors.Is(context.Cause(ctx), errSlow) {
		a.Log.Info("event stream closed", "reason", errSlow)
	}
	panic(http.ErrAbortHandler) // so that the client does not take this for the regular end
}

// eventStream reads the parameters of the request.
func (a *Streams) eventStream(c *fleet.Call) (*eventStream, error) {
	query := c.URL.Query()
	s := &eventStream{
		api: a, to: NewAudience(a, c), version: c.Version, began: time.Now(),
		arrived: make(chan arrival, MaxWaiting), feeds: map[string]*Feed{}, verdicts: a.Cfg.Machines.Changed(),
	}
	for key, into := range map[string]*time.Time{"since": &s.since, "until": &s.until} {
		text := query.Get(key)
		if text == "" {
			continue
		}
		seconds, err := timestamp.GetTimestamp(text, s.began)
		if err != nil {
			return nil, wire.Invalid("invalid %s: %s", key, err)
		}
		*into = wire.ParseTime(seconds)
	}
	if !s.until.IsZero() && s.until.Before(s.since) {
		return nil, wire.Invalid("`since` time (%s) cannot be after `until` time (%s)", query.Get("since"), query.Get("until"))
	}
	f, err := wire.ParseFilters(query.Get("filters"))
	if err != nil {
		return nil, wire.Invalid("invalid filter: %s", err)
	}
	s.nodes = a.TakeHostFilter(f)
	a.TranslateVolumeFilter(c, f)
	s.owners, s.accounts, s.jobs = f.TakeOwner(), f.TakeAccount(), f.TakeJob()
	s.filters, s.compose = f.String(), f.NamesCompose()
	s.wants, err = filters.FromJSON(s.filters)
	return s, err
}

// begin starts the feeds and collects past events until every feed is ready or startTimeout is
// over. It returns the past events and how many feeds have not ended.
func (s *eventStream) begin(ctx context.Context) (past []arrival, open int, err error) {
	waiting := s.start(ctx, s.since)
	open = waiting
	enough := time.NewTimer(startTimeout)
	defer enough.Stop()
	for waiting > 0 {
		select {
		case one := <-s.arrived:
			switch {
			case one.err != nil:
				return nil, 0, one.err
			case one.line != nil:
				past = append(past, one)
			}
			if one.ready {
				waiting--
			}
			if one.over {
				open--
			}
		case <-enough.C:
			return past, open, nil
		case <-ctx.Done():
			return nil, 0, ctx.Err()
		}
	}
	return past, open, nil
}

// start starts feeds for the selected hosts that have none, and returns how many it started.
func (s *eventStream) start(ctx context.Context, since time.Time) (started int) {
	for _, h := range s.api.Hosts.All() {
		if s.feeds[h.ID] != nil || !s.nodes.Admits(h.Name, h.ID) {
			continue
		}
		started++
		f := &Feed{Host: h, stream: s, since: since}
		f.reach.silent = s.api.Cfg.Machines.Of(h.ID).For > oldSilence
		s.feeds[h.ID] = f
		s.running.Go(func() { f.run(ctx) })
	}
	return started
}

// follow passes new events to the client. It returns true if the stream reached the end that the
// client asked for.
func (s *eventStream) follow(ctx context.Context, w http.ResponseWriter, out *http.ResponseController, open int) (ended bool) {
	var end <-chan time.Time
	if !s.until.IsZero() {
		// Feeds end by themselves. Those that do not get startTimeout longer.
		timer := time.NewTimer(time.Until(wire.Latest(s.until, s.began)) + startTimeout)
		defer timer.Stop()
		end = timer.C
	}
	tick := time.NewTicker(newHostsEvery)
	defer tick.Stop()
	for open > 0 || end == nil {
		var one arrival
		select {
		case one = <-s.arrived:
		case <-s.verdicts:
			s.verdicts = s.api.Cfg.Machines.Changed()
			one.line = s.reviewHosts(ctx)
		case <-tick.C:
			one.line = s.reviewHosts(ctx)
			open += s.start(ctx, wire.Latest(s.since, s.began))
		case <-end:
			return true
		case <-ctx.Done():
			return false
		}
		if one.line == nil && !one.over {
			continue
		}
		over, err := s.write(w, out, one)
		if err != nil {
			return false
		}
		open -= over
	}
	return true
}

// write sends the first arrival and everything that waits behind it. It returns how many feeds
// have ended.
func (s *eventStream) write(w http.ResponseWriter, out *http.ResponseController, first arrival) (over int, err error) {
	out.SetWriteDeadline(time.Now().Add(WriteTimeout))
	for one, more := first, true; more; {
		if one.over {
			over++
		}
		if one.line != nil {
			if _, err := w.Write(one.line); err != nil {
				return over, err
			}
		}
		select {
		case one = <-s.arrived:
		default:
			more = false
		}
	}
	if err := out.Flush(); err != nil {
		return over, err
	}
	return over, out.SetWriteDeadline(time.Time{})
}

// query returns the query for a host's events.
func (s *eventStream) query(since time.Time) url.Values {
	query := url.Values{"filters": {s.filters}}
	if !since.IsZero() {
		query.Set("since", wire.FormatTime(since))
	}
	if !s.until.IsZero() {
		query.Set("until", wire.FormatTime(s.until))
	}
	return query
}

// present returns a host's event as the client gets it, and its key: see decorate. The key is empty if the client must not
// get the event.
func (s *eventStream) present(ctx context.Context, event []byte, on string) (one arrival, key string) {
	if !s.to.MaySee(ctx, event) || s.isOfPlaceholder(event, on) {
		return one, ""
	}
	event, owner := s.to.withOwner(event)
	event, account := s.to.withAccount(event)
	event, job := s.to.withJob(event)
	if event = s.hideFromCompose(event); event == nil || !s.owners.Matches(owner) || !s.accounts.Matches(account) || !s.jobs.Matches(job) {
		return one, ""
	}
	if event = s.withoutContents(event); event == nil {
		return one, ""
	}
	one, key, err := decorate(s.to.WithUserNames(s.to.withoutImageLabels(event)), on)
	if err != nil {
		s.api.Log.Debug("event skipped", "host", on, "err", err)
	}
	return one, key
}

// isOfPlaceholder reports whether a new event says that a host has made or removed a volume whose files are elsewhere.
func (s *eventStream) isOfPlaceholder(event []byte, on string) bool {
	var e struct {
		Event
		TimeNano int64
	}
	if !bytes.Contains(event, []byte(`"volume"`)) || json.Unmarshal(event, &e) != nil || e.Type != "volume" {
		return false
	}
	if e.Action != "destroy" && (e.Action != "create" || e.TimeNano < s.began.UnixNano()) { // the volume may have been made there
		return false
	}
	return ledger.See(s.api.Cfg.Log, func(l *ledger.Ledger) bool {
		o, n := l.Object(ledger.Volume, e.Actor.ID), l.NodeNamed(on)
		return n != nil && o.IsAwayFrom(n.Node)
	})
}

// decorate returns the event as the client gets it, with its host among the actor's attributes.
// The key identifies the event among those of its host.
func decorate(event []byte, on string) (one arrival, key string, err error) {
	var e, actor wire.Row
	if e, err = wire.Object(event); err != nil {
		return one, "", err
	}
	if actor, err = wire.Object(e["Actor"]); err != nil {
		actor = wire.Row{}
	}
	about, err := wire.Object(actor["Attributes"])
	if err != nil {
		about = wire.Row{}
	}
	about[protocol.LabelNode] = wire.Raw(on)
	actor["Attributes"] = wire.Raw(about)
	e["Actor"] = wire.Raw(actor)
	if one.at, err = strconv.ParseInt(string(e["timeNano"]), 10, 64); err != nil {
		return one, "", err
	}
	one.line = append(wire.Raw(e), '\n')
	key = string(e["timeNano"]) + string(e["Type"]) + string(e["Action"]) + string(actor["ID"])
	return one, key, nil
}
