package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/events"
)

// The stream of events lags, so a reader of the image cache first asks for the events that the engine remembers. If the last
// event that the cache has seen is among them, none was lost, even if the agent has restarted since. The stream only keeps the
// cache from falling further behind than the engine remembers.

const (
	// RememberedEvents is how many events an engine keeps. It forgets them when it restarts.
	RememberedEvents = 256
	// eventDisorder is by how much the times of simultaneous events may be out of order.
	eventDisorder = 100 * time.Millisecond
)

// streamState says how the events of [Engine.Watch] relate to those that the cache has seen.
type streamState uint8

const (
	streamClosed  streamState = iota
	streamOpen                // events from before the stream may be missing
	streamJoining             // a reader is asking for those
	streamJoined
)

// followImages is called when a stream of events begins, and end when that stream has ended.
func (e *Engine) followImages() (end func()) {
	c := e.imageCache
	set := func(state streamState) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.stream = state
	}

	set(streamOpen)
	return func() {
		set(streamClosed)
		select {
		case c.turn <- struct{}{}:
			e.saveImages(0)
			<-c.turn
		default: // the agent's end does not wait for a reader
		}
	}
}

// noteStreamed takes any event of the stream.
func (c *imageCache) noteStreamed(m events.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteEvent(m)
	if c.stream == streamJoined && m.Scope != ScopeArchive {
		c.LastEvent = max(c.LastEvent, m.TimeNano)
	}
}

// noteEvent is called with mu held.
func (c *imageCache) noteEvent(m events.Message) {
	if m.Type != events.ImageEventType {
		return
	}

	ref := m.Actor.ID // a name for a pull, otherwise an ID
	switch m.Action {
	case events.ActionSave, events.ActionPrune:
		return
	case events.ActionTag:
		c.markStale(m.Actor.Attributes["name"], false)
	case events.ActionPull, events.ActionPush: // a push gives the image a digest
		if hasAllTags := !strings.Contains(path.Base(ref), ":"); hasAllTags {
			c.discard()
		}
	case events.ActionUnTag:
		if wasLoaded := c.Stale[ref]; wasLoaded { // no event says from which image the load had taken the name
			c.discard()
		}
	}
	c.changes++
	c.markStale(ref, m.Action == events.ActionLoad)
}

// catchUpWithEvents gives the cache all events up to now, or discards its images. The caller must have the turn.
func (e *Engine) catchUpWithEvents(ctx context.Context) error {
	c := e.imageCache
	c.mu.Lock()
	last := c.LastEvent
	if c.stream == streamOpen {
		c.stream = streamJoining
	}
	c.mu.Unlock()

	past, err := e.pastEvents(ctx, last-int64(eventDisorder))
	if err != nil {
		return fmt.Errorf("list images: read the engine's events: %w", err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	at := slices.IndexFunc(past, func(m events.Message) bool { return m.TimeNano == last })
	areFirstEvents := last == 0 && c.stream == streamJoined && len(past) < RememberedEvents
	if at < 0 && !areFirstEvents {
		c.discard()
		c.LastEvent = 0
	}

	for _, m := range past[at+1:] {
		c.noteEvent(m)
		c.LastEvent = m.TimeNano
	}
	if c.stream == streamJoining {
		c.stream = streamJoined
	}
	return nil
}

// pastEvents returns the events of all kinds that the engine remembers since a time in nanoseconds.
func (e *Engine) pastEvents(ctx context.Context, since int64) (past []events.Message, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	options := events.ListOptions{Until: eventTime(now)}
	if since > 0 && since < now.UnixNano() { // the clock may have been set back
		options.Since = eventTime(time.Unix(0, since))
	}

	stream, errs := c.Events(ctx, options)
	for {
		select {
		case m := <-stream:
			if m.Scope != ScopeArchive {
				past = append(past, m)
			}
		case err := <-errs:
			if errors.Is(err, io.EOF) {
				return past, nil
			}
			return nil, err
		}
	}
}

func eventTime(t time.Time) string { return fmt.Sprintf("%d.%09d", t.Unix(), t.Nanosecond()) }
