package streams

import (
	"errors"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A container may be recreated, or on another host, before it starts. A client that attaches before the start,
// follows the logs or waits for the end means the new one.

// followQueued waits until the container is as far as the request needs it. It returns the request for the engine,
// and the container for which that is.
func (a *Streams) followQueued(c *fleet.Call, t ledger.Target) (*fleet.Call, ledger.Target, error) {
	var err error
	switch query := c.URL.Query(); {
	case c.Row.Path == fleet.PathWait:
		return a.followForWait(c, t)
	case c.Row.Path == fleet.PathAttach && wire.ParseBool(query.Get("stream")): // otherwise only its logs
		return a.followForAttach(c, t)
	case c.Row.Path == fleet.PathLogs && wire.ParseBool(query.Get("follow")) && t.Placement.HasQueueEntry():
		t, err = a.AwaitStart(c.Context(), t)
	}
	return c, t, err
}

func (a *Streams) followForWait(c *fleet.Call, t ledger.Target) (*fleet.Call, ledger.Target, error) {
	var err error
	p, query := t.Placement, c.URL.Query()
	until := query.Get("condition")
	switch {
	case !p.HasQueueEntry() && (!fleet.IsLate(p) || time.Since(p.Woke) > fleet.LateFor):
		return c, t, nil
	case !p.HasQueueEntry(): // the exit that it means may be over
	case until == "" || until == "not-running", until == "next-exit" && p.Job != nil && !p.IsStartDue():
		t, err = a.AwaitStart(c.Context(), t) // to its engine, it has ended with the code 0 until then
	default: // the client sends its start when it has the headers of the answer
		await := a.AwaitDispatchToStart
		if p.Start != ledger.StartDue || p.Clients > 0 { // the client that starts the container is another one, if there is any
			await = a.AwaitDispatch
		}
		if t, err = await(c.Context(), t); t.Placement.HasQueueEntry() {
			return c, t, err
		}
	}
	if until == "next-exit" {
		query.Del("condition")
	}
	return c.WithQuery(query), t, err
}

func (a *Streams) followForAttach(c *fleet.Call, t ledger.Target) (*fleet.Call, ledger.Target, error) {
	var err error
	if !fleet.IsLate(t.Placement) {
		waited := t.Placement.HasQueueEntry()
		t, err = a.Prepare(c.Context(), t)
		if _, refused := errors.AsType[*wire.StatusError](err); refused {
			return c, t, nil // the start says why
		}
		switch {
		case wire.IsRefused(err, ledger.Conflict) && fleet.IsLate(a.Refresh(t).Placement): // it has left the queue
			t = a.Refresh(t)
		case err != nil, !waited, t.Placement.HasQueueEntry():
			return c, t, err
		}
	}
	query := c.URL.Query()
	runs, err := a.CheckLate(c.Context(), t.Placement)
	switch {
	case ledger.RefusalIn(err) != nil:
		err = nil // the start says why: Docker's command does not show the refusal of an attach
	case !runs || time.Since(t.Placement.Woke) < fleet.LateFor:
		query.Set("logs", "1") // what the client has missed
	}
	if !runs {
		query.Del("stream")
	}
	return c.WithQuery(query), t, err
}
