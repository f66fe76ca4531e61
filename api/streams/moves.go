package streams

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A wait, and a log that is followed, end when a move stops the container. They go on with the one that is started then.

// outlastsMoves reports whether a call is one of these.
func outlastsMoves(c *fleet.Call) bool {
	query := c.URL.Query()
	return c.Row.Path == fleet.PathWait || c.Row.Path == fleet.PathLogs && wire.ParseBool(query.Get("follow"))
}

// followMoves is sendStream for such a call and a container of the cluster.
func (a *Streams) followMoves(w http.ResponseWriter, c *fleet.Call, t ledger.Target) {
	out := &joinedAnswer{ResponseWriter: w, holds: c.Row.Path == fleet.PathWait}
	for {
		a.sendStream(out, c, t.Node, t.Container)
		if out.status != http.StatusOK {
			break
		}
		next, query := a.findSequel(c, t)
		if query == nil {
			break
		}
		out.later, out.status, out.held = http.Header{}, 0, nil
		c, t = c.WithQuery(query), next
	}
	end, until := t.Placement.EndBeforeMove(), c.URL.Query().Get("condition")
	if end != nil && (until == "" || until == "not-running") && json.Valid(out.held) && a.StateOf(c.Context(), t.Placement) == "created" {
		out.held = wire.Set(out.held, "StatusCode", end.Code)
	}
	if len(out.held) > 0 {
		w.Write(out.held)
	}
}

// findSequel returns the container and the query with which an answer goes on that has just ended. The query is nil unless a
// move has ended it.
func (a *Streams) findSequel(c *fleet.Call, t ledger.Target) (ledger.Target, url.Values) {
	ctx, query := c.Context(), c.URL.Query()
	now := a.Refresh(t)
	if now.Placement.IsMigrating() && !now.Placement.IsFrozen() {
		a.ReadSoon(ctx)
		now = a.Refresh(t)
	}
	stopped := now.Placement.IsFrozen()
	now = a.AwaitResumed(ctx, now)
	p, until := now.Placement, query.Get("condition")
	started := p.WasResumed() && !p.Woke.Equal(t.Placement.Woke) && (!p.Rests() || p.End != nil)
	replaced := (p.HidesRecreate() || p.Job != nil) && p.IsMade() && now.Container != t.Container
	switch {
	case ctx.Err() != nil:
	case c.Row.Path == fleet.PathLogs:
		if started && a.skipOldLog(ctx, query, now, replaced) {
			return now, query
		}
	case started && until == "next-exit" && !p.HasQueueEntry():
		query.Del("condition") // that exit may be over
		return now, query
	case started, replaced && (until == "removed" || until == "next-exit" && !stopped):
		return now, query
	}
	return t, nil
}

// skipOldLog makes a query ask for what a container has written since its move, and reports whether it could.
func (a *Streams) skipOldLog(ctx context.Context, query url.Values, t ledger.Target, replaced bool) bool {
	var in struct {
		Created time.Time
		State   struct {
			Running               bool
			StartedAt, FinishedAt time.Time
		}
	}
	body, err := a.Hosts.GetOf(ctx, t.Node, "/containers/"+t.Container+"/json", 0)
	if err != nil || json.Unmarshal(body, &in) != nil {
		return false
	}
	since := in.State.StartedAt // the last choice: engines take that time after the first lines
	if replaced {
		since = in.Created
	} else if in.State.Running {
		since = in.State.FinishedAt
	}
	query.Set("since", wire.FormatTime(since))
	query.Del("tail")
	return true
}

// joinedAnswer makes one answer of several. The client gets the head of the first.
type joinedAnswer struct {
	http.ResponseWriter
	status int         // of the present one
	later  http.Header // its headers, unless it is the first
	holds  bool        // bodies are kept in held
	held   []byte
}

// Header returns the headers of the present answer.
func (w *joinedAnswer) Header() http.Header {
	if w.later != nil {
		return w.later
	}
	return w.ResponseWriter.Header()
}

// WriteHeader sends the head of the first answer.
func (w *joinedAnswer) WriteHeader(status int) {
	if w.status = status; w.later == nil {
		w.Header().Del("Content-Length")
		w.ResponseWriter.WriteHeader(status)
	}
}

// Write sends or keeps a part of a body. A later refusal is no part of a log, and for a wait no result: Docker's clients
// show a text that is not JSON as the error.
func (w *joinedAnswer) Write(p []byte) (int, error) {
	switch refused := w.later != nil && w.status != http.StatusOK; {
	case w.holds && refused:
		w.held = []byte("ddocker: the container has moved, and its new host does not report its exit code: see \"ddocker ps -a\"\n")
	case w.holds:
		w.held = append(w.held, p[:min(len(p), wire.MaxBody-len(w.held))]...)
	case !refused:
		return w.ResponseWriter.Write(p)
	}
	return len(p), nil
}

// Unwrap lets an http.ResponseController use the methods of the wrapped writer.
func (w *joinedAnswer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// hideMove returns an event with its container's own name, or nil if it only tells how a move sets a container aside or
// removes what is left.
func (a *Streams) hideMove(event []byte) []byte {
	var e Event
	if !bytes.Contains(event, []byte(engine.LabelPlacement)) || json.Unmarshal(event, &e) != nil || e.Type != "container" {
		return event
	}
	about := e.Actor.Attributes
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement {
		if l.IsDisplaced(e.Actor.ID) { // its label names its successor
			return nil
		}
		return l.Placement(about[engine.LabelPlacement])
	})
	if p == nil || !p.HidesRecreate() && p.Job == nil {
		return event
	}
	own, aside := ledger.CutAside(about["name"], e.Actor.ID)
	_, wasAside := ledger.CutAside(strings.TrimPrefix(about["oldName"], "/"), e.Actor.ID)
	switch {
	case e.Action == "rename" && (aside || wasAside), e.Action == "destroy" && (aside || e.Actor.ID != p.Container):
		return nil
	case aside:
		return wire.Set(event, "Actor/Attributes/name", own)
	}
	return event
}

// hideFromCompose returns an event as if a displaced container had none of compose's labels, or nil if the filters then miss it.
func (s *eventStream) hideFromCompose(event []byte) []byte {
	var e Event
	if !bytes.Contains(event, []byte(wire.LabelProject)) || json.Unmarshal(event, &e) != nil {
		return event
	}
	switch displaced := ledger.See(s.api.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsDisplaced(e.Actor.ID) }); {
	case !displaced:
		return event
	case s.compose:
		return nil
	}
	return wire.Edit(event, "Actor/Attributes", wire.WithoutCompose)
}
