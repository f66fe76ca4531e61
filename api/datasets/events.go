package datasets

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
)

const (
	// eventEvery is the time between events. They also show the client that the host is alive.
	eventEvery = 250 * time.Millisecond
	// lingerTime is how long a sender has to notice a refusal.
	lingerTime = 10 * time.Second
)

// progress counts bytes as [protocol.DatasetEvent] does.
type progress struct{ done, total atomic.Int64 }

// answerEvents reports the progress of create, and then its result.
func answerEvents(w http.ResponseWriter, create func(*progress) (*protocol.Dataset, error)) {
	var p progress
	result := make(chan protocol.DatasetEvent)
	go func() {
		if created, err := create(&p); err != nil {
			result <- protocol.DatasetEvent{Error: wire.SentenceOf(err).Nameless(), Status: wire.StatusFor(err)}
		} else {
			result <- protocol.DatasetEvent{Created: created}
		}
	}()
	w.Header().Set("Content-Type", wire.TypeJSON)
	events := json.NewEncoder(watchedAnswer{w}) // a failed write ends the request's context
	for tick := time.Tick(eventEvery); ; {
		select {
		case <-tick:
			events.Encode(protocol.DatasetEvent{Total: p.total.Load(), Done: p.done.Load()})
		case last := <-result:
			events.Encode(last)
			return
		}
	}
}

// answerUpload is answerEvents for a request whose body has the files.
func answerUpload(w http.ResponseWriter, r *http.Request, create func(body io.Reader) (*protocol.Dataset, error)) {
	body := watchedBody{r.Body, http.NewResponseController(w), protocol.DatasetSilence}
	answerEvents(wire.Duplex(w), func(*progress) (*protocol.Dataset, error) { return create(body) })

	// Closing a connection with unread data resets it, and the sender could lose the last event.
	body.limit = lingerTime
	for began := time.Now(); time.Since(began) < lingerTime; {
		if _, err := io.CopyN(io.Discard, body, 32<<10); err != nil {
			return
		}
	}
}

// watchedBody fails if the sender is silent for too long. The receiver's own pauses do not count.
type watchedBody struct {
	body    io.Reader
	control *http.ResponseController
	limit   time.Duration
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.control.SetReadDeadline(time.Now().Add(b.limit))
	n, err := b.body.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, errors.New("the sender was silent for a minute: run the same command again")
	}
	b.control.SetReadDeadline(time.Time{})
	return n, err
}

// watchedAnswer sends each write at once, and fails if the client stops reading.
type watchedAnswer struct{ w http.ResponseWriter }

func (a watchedAnswer) Write(p []byte) (int, error) {
	control := http.NewResponseController(a.w)
	control.SetWriteDeadline(time.Now().Add(protocol.DatasetSilence))
	defer control.SetWriteDeadline(time.Time{})
	n, err := a.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, control.Flush()
}

// auditEvents puts the last event of a verb's answer into the audit log, whichever host has written that event.
func auditEvents(verb fleet.Verb) fleet.Verb {
	return func(w http.ResponseWriter, c *fleet.Call) error {
		answer := &lastLine{ResponseWriter: w}
		defer func() { // a proxy panics if the client leaves first
			var last protocol.DatasetEvent
			json.Unmarshal(answer.line, &last) // other answers have their own status
			if d := last.Created; d != nil {
				c.Audit.Conclude(http.StatusCreated, protocol.DatasetRef{Name: d.Name, Version: d.Version}.String(), "")
			} else if last.Error != "" {
				c.Audit.Conclude(last.Status, "", last.Error)
			}
		}()
		return verb(answer, c)
	}
}

// lastLine remembers the last line of an answer.
type lastLine struct {
	http.ResponseWriter
	line []byte
}

func (l *lastLine) Write(p []byte) (int, error) {
	for line := range bytes.Lines(append(l.line, p...)) {
		l.line = line
	}
	return l.ResponseWriter.Write(p)
}

// Unwrap lets an http.ResponseController use the methods of the wrapped writer.
func (l *lastLine) Unwrap() http.ResponseWriter { return l.ResponseWriter }
