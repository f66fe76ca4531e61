package wire

import (
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/docker/docker/pkg/progress"
	"github.com/docker/docker/pkg/streamformatter"

	"ddocker/consensus/ledger"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// beat is the time between two progress reports to the client that watches a transfer.
const beat = 100 * time.Millisecond

// mailbox keeps progress reports until they are taken, so that a transfer never waits for the
// client that watches it. It keeps only the newest report for each layer and status, so it stays
// small.
type mailbox struct {
	mu   sync.Mutex // guards list
	list []image.Progress
}

func (m *mailbox) put(p image.Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.list {
		if m.list[i].Layer == p.Layer && m.list[i].Status == p.Status {
			m.list[i] = p
			return
		}
	}
	m.list = append(m.list, p)
}

func (m *mailbox) take() []image.Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	list := m.list
	m.list = nil
	return list
}

// Follow runs bring and passes its progress reports to write: after every beat, even if there are
// none, and once more when bring has returned. Follow calls write only on its own goroutine.
func Follow(bring func(report func(image.Progress)) error, write func([]image.Progress)) error {
	var box mailbox
	done := make(chan error, 1)
	go func() { done <- bring(box.put) }()
	tick := time.NewTicker(beat)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			write(box.take())
		case err := <-done:
			write(box.take())
			return err
		}
	}
}

// Messages writes Docker's JSON messages to a client, and flushes after each. Several goroutines
// may use it.
type Messages struct {
	mu    sync.Mutex // guards W and Begun
	W     http.ResponseWriter
	Begun bool
}

// Write writes complete messages. The first call also sends the status, which is 200.
func (m *Messages) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.Begun {
		m.Begun = true
		m.W.Header().Set("Content-Type", "application/json")
		m.W.WriteHeader(http.StatusOK)
	}
	n, err := m.W.Write(p)
	http.NewResponseController(m.W).Flush() // an error means that the writer has no buffer to flush
	return n, err
}

// Status writes a message about the thing with the ID, such as a layer.
func (m *Messages) Status(id, format string, args ...any) {
	m.Write(streamformatter.FormatStatus(id, format, args...)) // an error means that the client has gone
}

// Stream writes a piece of a build's output.
func (m *Messages) Stream(text string) {
	line, err := json.Marshal(jsonmessage.JSONMessage{Stream: text})
	if err != nil {
		line = streamformatter.FormatError(err)
	}
	m.Write(append(line, "\r\n"...))
}

// Fail reports an error. Before the first message it becomes the status of the answer, later a
// message. An error that an engine reported in a message always becomes a message.
func (m *Messages) Fail(err error) {
	m.mu.Lock()
	begun := m.Begun
	m.mu.Unlock()
	var reported *jsonmessage.JSONError
	switch {
	case errors.As(err, &reported):
		m.Write(ErrorMessage(m.W, reported))
	case begun:
		m.Write(ErrorMessage(m.W, err))
	default:
		FailWith(m.W, err)
	}
}

// ErrorMessage returns an error as one of Docker's messages, for the client of w.
func ErrorMessage(w http.ResponseWriter, err error) []byte {
	told := &jsonmessage.JSONError{Message: Tell(w, err)}
	if reported, ok := errors.AsType[*jsonmessage.JSONError](err); ok {
		told.Code = reported.Code
	}
	return streamformatter.FormatError(told)
}

// WriteLayers writes the progress of layers as docker pull shows it.
func WriteLayers(out progress.Output, list []image.Progress) {
	for _, p := range list {
		if p.Layer == "" || p.Status == "" {
			continue
		}
		out.WriteProgress(progress.Progress{ID: ledger.Short(p.Layer), Action: p.Status, Current: p.Current, Total: p.Total})
	}
}

// WriteHost writes a message about a host.
func (m *Messages) WriteHost(what protocol.HostMessage) {
	line, err := json.Marshal(what)
	if err != nil {
		line = streamformatter.FormatError(err)
	}
	m.Write(append(line, "\r\n"...))
}
