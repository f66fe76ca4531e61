package streams

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
)

// Proxies such as Traefik and nginx-proxy read the containers again after a start, a die or a health_status. So the cluster
// tells by a health_status that a host has gone or is back. A die would tell compose that the service has exited.
const (
	actionUnreachable = events.ActionHealthStatus + ": unreachable"
	actionReachable   = events.ActionHealthStatus + ": reachable"
)

// oldSilence is how long a machine must have been silent to be no news for a new stream. A client that has listed the
// containers just before it opened the stream may have missed a younger silence.
const oldSilence = 10 * time.Second

// reach is what a stream has told of a host. Only the stream's handler uses it.
type reach struct {
	silent bool // the client knows that the machine is silent
	missed bool // the client may have found the host without an answer, and has not heard that it is back
}

// next returns what to tell of a host's containers, or "". Heard says that its engine answers and that its events arrive.
// Broke says that they were interrupted since the last call.
func (r *reach) next(silent, heard, broke bool) (action events.Action) {
	heard = heard && !silent
	switch {
	case silent && !r.silent:
		action = actionUnreachable
	case !silent && r.silent, heard && (r.missed || broke):
		action = actionReachable
	}
	r.silent, r.missed = silent, !heard
	return action
}

// runningSet has the IDs of the containers that run on a host. The ledger does not know of all that have ended, and a
// proxy reads all containers again for each event.
type runningSet struct {
	mu  sync.Mutex
	ids map[string]bool // nil if they are not known
}

func (r *runningSet) mayHave(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids == nil || r.ids[id]
}

// note follows an event of the host's engine.
func (r *runningSet) note(event []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var e Event
	if r.ids == nil || json.Unmarshal(event, &e) != nil || e.Type != "container" {
		return
	}
	switch events.Action(e.Action) {
	case events.ActionStart:
		r.ids[e.Actor.ID] = true
	case events.ActionDie:
		delete(r.ids, e.Actor.ID)
	}
}

// listRunning asks the host what runs there, if the stream gets the events that keep the answer true.
func (f *Feed) listRunning(ctx context.Context) {
	for _, action := range []events.Action{events.ActionStart, events.ActionDie, events.ActionHealthStatus} {
		if !f.stream.wants.ExactMatch("event", string(action)) {
			return
		}
	}
	var rows []struct{ ID string }
	var ids map[string]bool
	if body, err := f.stream.api.Hosts.Get(ctx, f.ID, "/containers/json", nil); err == nil && json.Unmarshal(body, &rows) == nil {
		ids = map[string]bool{}
		for _, row := range rows {
			ids[row.ID] = true
		}
	}
	f.running.mu.Lock()
	defer f.running.mu.Unlock()
	f.running.ids = ids
}

// healthEvent is an event as an engine writes it.
type healthEvent struct {
	Status events.Action `json:"status,omitempty"` // the API has these three below version 1.52
	ID     string        `json:"id,omitempty"`
	From   string        `json:"from,omitempty"`
	events.Message
}

// reviewHosts returns the events for the containers of the hosts that have gone or come back.
func (s *eventStream) reviewHosts(ctx context.Context) (lines []byte) {
	now := time.Now()
	if now.Before(s.since) || !s.until.IsZero() && now.After(s.until) {
		return nil
	}
	for _, f := range s.feeds {
		silent := s.api.Cfg.Machines.Of(f.ID).State == silence.Silent
		action := f.reach.next(silent, f.live.Load() && s.api.Hosts.Answers(f.ID), f.broke.Swap(false))
		if action == "" {
			continue
		}
		for _, actor := range s.api.runningOn(f.ID) {
			e := healthEvent{Message: events.Message{
				Type: events.ContainerEventType, Action: action, Actor: actor, Scope: "local", Time: now.Unix(), TimeNano: now.UnixNano(),
			}}
			if s.version < "1.52" {
				e.Status, e.ID, e.From = action, actor.ID, actor.Attributes["image"]
			}
			if f.running.mayHave(actor.ID) && passes(s.wants, &e.Message) {
				one, _ := s.present(ctx, wire.Raw(e), f.Name)
				lines = append(lines, one.line...)
			}
		}
	}
	return lines
}

// runningOn returns the containers of a node, except those of which the ledger knows that they do not run.
func (a *Streams) runningOn(node string) (actors []events.Actor) {
	add := func(id, name, image string, labels map[string]string) {
		about := map[string]string{}
		maps.Copy(about, labels)
		about["name"], about["image"] = name, image
		actors = append(actors, events.Actor{ID: id, Attributes: about})
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.SelectOn(node, (*ledger.Placement).MayBeRunning) {
			add(p.Container, p.Name, p.Image, wire.WithOwner(p.Labels, p.Owner))
		}
		if n := l.Node(node); n != nil {
			for _, o := range n.Observed.Containers {
				add(o.ID, o.Name, o.Image, nil)
			}
		}
	})
	return actors
}

// passes reports whether an engine would send a container's health_status to a client with these filters.
func passes(f filters.Args, e *events.Message) bool {
	about := e.Actor.Attributes
	for _, key := range []string{"container", "daemon", "plugin", "volume", "network", "service", "secret", "config"} {
		if !f.FuzzyMatch(key, e.Actor.ID) && !f.FuzzyMatch(key, about["name"]) {
			return false
		}
	}
	repository, _, _ := strings.Cut(about["image"], "@")
	if i := strings.LastIndexByte(repository, ':'); i > strings.LastIndexByte(repository, '/') {
		repository = repository[:i]
	}
	isEvent := f.ExactMatch("event", string(e.Action)) || f.ExactMatch("event", string(events.ActionHealthStatus))
	isKind := f.ExactMatch("type", string(e.Type)) && f.ExactMatch("scope", e.Scope)
	isImage := f.ExactMatch("image", about["image"]) || f.ExactMatch("image", repository)
	return isEvent && isKind && isImage && f.MatchKVList("label", about)
}
