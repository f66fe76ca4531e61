package streams

import (
	"encoding/json"
	"net/http"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// limitOutput returns the call for that part of a container's output that the caller may read.
func (a *Streams) limitOutput(c *fleet.Call, t ledger.Target) (*fleet.Call, error) {
	if c.Row.Path == fleet.PathWait {
		return c, nil
	}
	start, err := a.FindLogStart(c, t)
	if err == nil && c.Row.Path != fleet.PathLogs {
		err = a.CheckEntry(c, t)
	}
	if err != nil {
		return nil, err
	}

	query := c.URL.Query()
	if !c.Caller.Manages(t.Owner()) {
		query.Del("details") // the log's options may put variables there
	}
	if !start.IsZero() {
		query.Del("logs") // an attach would repeat the whole log
		query.Set("since", wire.FormatTime(wire.Latest(start, wire.ParseTime(query.Get("since")))))
	}
	return c.WithQuery(query), nil
}

// wait is stream for the end of a container. Who may not read the container gets its exit code, but not why it could not start.
func (a *Streams) wait(w http.ResponseWriter, c *fleet.Call) error {
	if a.ReadsContainer(c, c.Container.Target) {
		return a.stream(w, c)
	}

	out := &joinedAnswer{ResponseWriter: w, holds: true}
	err := a.stream(out, c)
	if p := a.Refresh(c.Container.Target).Placement; err != nil && p != nil && p.Why != "" {
		return wire.Refusef(http.StatusConflict, "container %s left the queue but could not start: %s", p.Name, status.HideReason(p.Why))
	}

	if json.Valid(out.held) {
		out.held = wire.EditString(out.held, "Error/Message", status.HideReason)
	}
	if len(out.held) > 0 {
		w.Write(out.held)
	}
	return err
}

// eventAttributes are those attributes of an event that are neither labels nor a user's words.
var eventAttributes = []string{"name", "oldName", "image", "exitCode", "signal", "execID", "execDuration", "container", "type", "driver"}

// withoutContents returns an event about another user's container without the command of a session, and without labels
// and paths. The result is nil if the event passes the filters only because of those.
func (s *eventStream) withoutContents(event []byte) []byte {
	if s.to.call.Caller.Admin() {
		return event
	}
	var e Event
	if json.Unmarshal(event, &e) != nil {
		return nil
	}
	if box, label := e.container(); box == "" || s.to.ofContainer(box, label) {
		return event
	}

	if action, _, _ := strings.Cut(e.Action, ":"); strings.HasPrefix(action, "exec_") {
		event = wire.Set(wire.Set(event, "Action", action), "status", action)
	}
	event = wire.Edit(event, "Actor/Attributes", func(all []byte) []byte { return wire.PublicLabels(all, eventAttributes...) })
	if !(wire.Filters{"label": s.wants.Get("label")}).MatchLabels(wire.Field(event, "Actor/Attributes")) {
		return nil
	}
	return event
}
