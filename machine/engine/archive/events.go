package archive

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	timestamp "github.com/docker/docker/api/types/time"
	"github.com/docker/docker/api/types/versions"
	"github.com/tidwall/gjson"
	"github.com/tidwall/sjson"

	"ddocker/machine/engine"
)

// Events show neither archiving nor stand-ins. What happens to a member has the events that its container would have had.

// queuedEvents is an engine's limit for a client that does not read.
const queuedEvents = 1024

// readActions are the events of the routes that do not change a member.
var readActions = map[string]events.Action{
	"GET /containers/{}/archive": events.ActionArchivePath,
	"GET /containers/{}/export":  events.ActionExport,
	"POST /containers/{}/attach": events.ActionAttach,
	"POST /commit":               events.ActionCommit,
}

// journal has the events of members.
type journal struct {
	mu        sync.Mutex
	past      []events.Message
	followers []chan events.Message
}

func (j *journal) tell(m *member, action events.Action, details map[string]string) {
	row, _ := m.summary() // the index has parsed it
	j.add(subject{m.id, m.Name, row.Image, row.Labels}, action, details)
}

// TellCommit gives the event of a commit that has passed by the engine to the readers of events. A nil Archive has none.
func (a *Archive) TellCommit(id string, of *engine.Origin, details map[string]string) {
	var config struct {
		Image  string
		Labels map[string]string
	}
	if a != nil && json.Unmarshal(of.Config, &config) == nil {
		a.events.add(subject{id, of.Name, config.Image, config.Labels}, events.ActionCommit, details)
	}
}

// subject is the container of an event.
type subject struct {
	id, name, image string
	labels          map[string]string
}

func (j *journal) add(m subject, action events.Action, details map[string]string) {
	attributes := map[string]string{}
	maps.Copy(attributes, m.labels)
	maps.Copy(attributes, details)
	attributes["name"], attributes["image"] = m.name, m.image

	now := time.Now()
	e := events.Message{
		Type: events.ContainerEventType, Action: action, Actor: events.Actor{ID: m.id, Attributes: attributes},
		Scope: "local", Time: now.Unix(), TimeNano: now.UnixNano(),
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	j.past = append(j.past[max(0, len(j.past)+1-engine.RememberedEvents):], e)
	for _, follower := range j.followers {
		select {
		case follower <- e:
		default:
		}
	}
}

func (j *journal) hasRemoved(id string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.past, func(e events.Message) bool { return e.Actor.ID == id && e.Action == events.ActionDestroy })
}

// follow returns the events so far, and those to come until stop is called.
func (j *journal) follow() (past []events.Message, coming <-chan events.Message, stop func()) {
	follower := make(chan events.Message, queuedEvents)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.followers = append(j.followers, follower)

	return slices.Clone(j.past), follower, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.followers = slices.DeleteFunc(j.followers, func(other chan events.Message) bool { return other == follower })
	}
}

// streamEvents serves GET /events.
func (a *Archive) streamEvents(c *call) (*http.Response, error) {
	resp, err := a.engine.RoundTrip(c.Request)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}

	ctx, cancel := context.WithCancel(c.Context())
	own := resp.Body
	body, out := io.Pipe()
	past, coming, stop := a.events.follow()
	context.AfterFunc(ctx, func() {
		stop()
		own.Close()
		out.CloseWithError(ctx.Err())
	})

	send := newEventWriter(c, out)
	go func() {
		defer cancel()
		if query := c.URL.Query(); query.Get("since")+query.Get("until") != "" {
			for _, e := range past {
				send(e)
			}
		}
		out.CloseWithError(a.copyEvents(ctx, out, own))
	}()
	go func() {
		for {
			select {
			case e := <-coming:
				send(e)
			case <-ctx.Done():
				return
			}
		}
	}()

	resp.Body, resp.ContentLength = closing{body, cancel}, -1
	resp.Header.Del("Content-Length")
	return resp, nil
}

// copyEvents passes the engine's events on, and hides or marks those that the archive has caused.
func (a *Archive) copyEvents(ctx context.Context, to io.Writer, from io.Reader) error {
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return err
		}

		isHidden := isStandIn(gjson.GetBytes(line, "Actor.Attributes.name").Str)
		if gjson.GetBytes(line, "Action").Str == string(events.ActionDestroy) {
			if err := a.open(ctx); err != nil { // the agent's previous life may have ordered the removal
				return err
			}
			a.isGuarded.Store(false)
			id := gjson.GetBytes(line, "Actor.ID").Str
			isHidden = isHidden || a.Has(id) || a.events.hasRemoved(id)
		}
		if isHidden && engine.ListsArchived(ctx) {
			continue
		}
		if isHidden {
			if line, err = sjson.SetBytes(line, "scope", engine.ScopeHidden); err != nil {
				return err
			}
		}

		if _, err := to.Write(line); err != nil {
			return err
		}
	}
}

// newEventWriter returns a function that writes a member's event if the request wants it. The engine has accepted the request.
func newEventWriter(c *call, out *io.PipeWriter) func(events.Message) {
	query := c.URL.Query()
	wanted, _ := filters.FromJSON(query.Get("filters"))
	since, until := parseNanoseconds(query.Get("since")), parseNanoseconds(query.Get("until"))
	hasOldFields := c.version != "" && versions.LessThan(c.version, "1.52")

	return func(e events.Message) {
		if e.TimeNano < since || until > 0 && e.TimeNano > until || !isWanted(e, wanted) {
			return
		}

		if !engine.ListsArchived(c.Context()) {
			e.Scope = engine.ScopeArchive
		}

		line, err := encode(e)
		if err == nil && hasOldFields {
			line, err = fields{"status": e.Action, "id": e.Actor.ID, "from": e.Actor.Attributes["image"]}.applyTo(line[:len(line)-1])
			line = append(line, '\n')
		}
		if err == nil {
			_, err = out.Write(line)
		}
		if err != nil {
			out.CloseWithError(err)
		}
	}
}

// parseNanoseconds returns 0 for an empty time.
func parseNanoseconds(text string) int64 {
	seconds, nanoseconds, _ := timestamp.ParseTimestamps(text, 0)
	return time.Unix(seconds, nanoseconds).UnixNano()
}

func isWanted(e events.Message, wanted filters.Args) bool {
	name, image := e.Actor.Attributes["name"], e.Actor.Attributes["image"]
	repository, _, _ := strings.Cut(image, ":")
	for _, key := range []string{"container", "daemon", "network", "plugin", "volume"} { // engines treat these alike
		if !wanted.FuzzyMatch(key, e.Actor.ID) && !wanted.FuzzyMatch(key, name) {
			return false
		}
	}
	return wanted.ExactMatch("type", string(e.Type)) && wanted.ExactMatch("event", string(e.Action)) && wanted.ExactMatch("scope", e.Scope) &&
		wanted.MatchKVList("label", e.Actor.Attributes) && (wanted.ExactMatch("image", image) || wanted.ExactMatch("image", repository))
}
