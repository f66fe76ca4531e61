package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	timestamp "github.com/docker/docker/api/types/time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/streams"
	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/trust/audit"
)

const (
	// tailAudit is how many entries are shown by default.
	tailAudit = 100
	// wholeLog stands for the number of entries if the client asks for all.
	wholeLog = -1
	// auditEvery is how often to look for new entries while a client follows the log.
	auditEvery = time.Second
)

// showAudit merges the audit logs of all hosts by time, and writes each entry as a line of JSON. A
// user who is not an administrator sees only entries of that user's own requests and stopped containers.
func (a *Cluster) showAudit(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	tail, err := auditTail(query.Get("tail"))
	ask := url.Values{"tail": {strconv.Itoa(tail)}, "user": {query.Get("user")}}
	if who := a.Who(c); !who.Admin() {
		switch user := query.Get("user"); user {
		case "", who.Name:
		case protocol.ClusterUser:
			ask.Set("sender", user)
		default:
			err = wire.Forbidden("only administrators can read the audit log of other users: \"ddocker audit\" shows your own entries")
		}
		ask.Set("user", who.Name)
	}
	for _, key := range []string{"since", "until"} {
		if err == nil && query.Get(key) != "" {
			var at string
			if at, err = timestamp.GetTimestamp(query.Get(key), time.Now()); err != nil || wire.ParseTime(at).IsZero() {
				err = wire.Invalid("invalid time %q for %s: use 10m, 2006-01-02T15:04:05 or seconds since 1970", query.Get(key), key)
			} else {
				ask.Set(key, wire.FormatTime(wire.ParseTime(at)))
			}
		}
	}
	if err != nil {
		return err
	}
	f := &auditFollower{api: a, ask: ask, sees: a.Visibility(c), ends: map[string]string{}}
	if tail == wholeLog {
		f.start = audit.Position{}.String()
	}
	lines, silent := f.round(c.Context())
	if len(silent) > 0 {
		w.Header().Set(protocol.HeaderSilent, strings.Join(silent, ","))
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	if tail == wholeLog {
		err = f.writeAll(c.Context(), w, lines, silent)
	} else {
		err = f.write(w, lines[max(0, len(lines)-tail):])
	}
	if err == nil && query.Get("follow") != "" && query.Get("until") == "" {
		f.follow(c, w)
	}
	return nil
}

// auditTail returns how many entries the client asks for.
func auditTail(text string) (n int, err error) {
	switch text {
	case "":
		return tailAudit, nil
	case "all":
		return wholeLog, nil
	}
	if n, err = strconv.Atoi(text); err != nil || n < 0 || n > local.MaxTail {
		return 0, wire.Invalid("invalid number of entries %q: use a number from 0 to %d, or all", text, local.MaxTail)
	}
	return n, nil
}

// auditFollower reads the audit logs of all hosts for one client.
type auditFollower struct {
	api   *Cluster
	ask   url.Values
	sees  func(owner string) bool
	start string // the position from which each log is read; empty: its newest entries

	mu   sync.Mutex        // guards what follows
	ends map[string]string // how far each host's log was read, by node ID
}

// auditLine is one entry as its host wrote it, but for names that the reader may not see.
type auditLine struct {
	at   time.Time
	text []byte
}

// round asks all hosts for entries that were not read yet. It returns them by time, and the names
// of the hosts that did not answer.
func (f *auditFollower) round(ctx context.Context) (lines []auditLine, silent []string) {
	list := f.api.Hosts.All()
	told, errs := make([][]auditLine, len(list)), make([]error, len(list))
	var asking sync.WaitGroup
	for i, one := range list {
		asking.Go(func() {
			defer f.api.Hosts.AwaitConnecting(ctx, one.ID)()
			errs[i] = f.api.Hosts.WhileBusy(ctx, one.ID, local.PathAudit, func(ctx context.Context) (err error) {
				told[i], err = f.readFrom(ctx, one.ID)
				return err
			})
		})
	}
	asking.Wait()
	for i, one := range list {
		if lines = append(lines, told[i]...); errs[i] != nil {
			silent = append(silent, one.Name)
		}
	}
	slices.SortStableFunc(lines, func(x, y auditLine) int { return x.at.Compare(y.at) })
	return lines, silent
}

// readFrom returns the entries of one host that were not read yet.
func (f *auditFollower) readFrom(ctx context.Context, id string) (lines []auditLine, err error) {
	if !f.api.Hosts.AgentAnswers(id) {
		return nil, fleet.ErrSilent
	}
	query := url.Values{}
	for key := range f.ask {
		query[key] = f.ask[key]
	}
	f.mu.Lock()
	if after := cmp.Or(f.ends[id], f.start); after != "" {
		query.Set(local.QueryAfter, after)
	}
	f.mu.Unlock()
	header, body, err := f.api.Hosts.Exchange(ctx, http.MethodGet, id, local.PathAudit, query)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	f.ends[id] = header.Get(local.HeaderEnd)
	f.mu.Unlock()
	for line := range bytes.Lines(body) {
		var e protocol.AuditEntry
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		if e.User == protocol.ClusterUser {
			if args, _ := url.ParseQuery(e.Args); !f.sees(args.Get("user")) { // what cannot be read is left out
				e.Args = url.Values{"reason": args["reason"]}.Encode()
				line = append(wire.Raw(e), '\n')
			}
		}
		lines = append(lines, auditLine{e.Time, line})
	}
	return lines, nil
}

// write sends entries to the client. It fails if the client does not take them in time.
func (f *auditFollower) write(w http.ResponseWriter, lines []auditLine) error {
	out := http.NewResponseController(w)
	out.SetWriteDeadline(time.Now().Add(streams.WriteTimeout))
	for _, line := range lines {
		if _, err := w.Write(line.text); err != nil {
			return err
		}
	}
	if err := out.Flush(); err != nil {
		return err
	}
	return out.SetWriteDeadline(time.Time{})
}

// writeAll sends the lines of the first round, and further rounds until no host has more. It holds one round at a time, so
// the entries of large logs are sorted only within each round. Missing are the hosts that the client knows to be silent.
func (f *auditFollower) writeAll(ctx context.Context, w http.ResponseWriter, lines []auditLine, missing []string) error {
	for {
		if err := f.write(w, lines); err != nil {
			return err
		}
		before := maps.Clone(f.ends)
		var silent []string
		lines, silent = f.round(ctx)
		if slices.ContainsFunc(silent, func(host string) bool { return !slices.Contains(missing, host) }) {
			panic(http.ErrAbortHandler) // so that the client does not take a part for the whole
		}
		if maps.Equal(before, f.ends) {
			return nil
		}
	}
}

// follow sends new entries until the client disconnects or this agent ends.
func (f *auditFollower) follow(c *fleet.Call, w http.ResponseWriter) {
	ctx, cut := context.WithCancelCause(c.Context())
	defer cut(nil)
	one := &streams.Stream{Call: c, Cancel: cut}
	f.api.streams.Open.Add(one)
	defer f.api.streams.Open.Remove(one)
	tick := time.NewTicker(auditEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			panic(http.ErrAbortHandler) // so that the client does not take this for the end of the log
		}
		if lines, _ := f.round(ctx); len(lines) > 0 && f.write(w, lines) != nil {
			return
		}
	}
}
