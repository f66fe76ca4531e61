package cli

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"

	"github.com/containerd/errdefs"

	"ddocker/protocol"
)

// kindWaits is no refusal: it is the kind of the answer to a create whose container stands in line.
const kindWaits protocol.Kind = "waits"

// adviseUpgrade ends the sentences about an agent that lacks something.
const adviseUpgrade = `an admin can upgrade it with "ddocker setup --upgrade"`

// kindOf returns the kind of an answer. Text is its message, or the warnings of a create.
func kindOf(status int, h http.Header, text string) protocol.Kind {
	switch {
	case h.Get(protocol.HeaderWaits) == "true":
		return kindWaits
	case h.Get(protocol.HeaderWaits) != "", h.Get(protocol.HeaderRefusal) != "":
		return protocol.Kind(h.Get(protocol.HeaderRefusal))
	}
	return parseKind(status, text)
}

// passingLack matches a refusal for lack of room in which some host lacks only what containers give back.
var passingLack = regexp.MustCompile(`(?s)(no host (has .*? free|can take a container): | cannot start on host .*?, and )` +
	`.*( has [^;]*free| in use| no core left| has no port from| that stands in line)`)

// parseKind tells the kind from the text, for a host of release 533faef or before, which sends no header.
func parseKind(status int, text string) protocol.Kind {
	switch {
	case status == http.StatusServiceUnavailable && passingLack.MatchString(text):
		return protocol.KindFull
	case status == http.StatusNotFound && strings.HasPrefix(text, "page not found"): // also a plain engine's words
		return protocol.KindNoRoute
	case status == http.StatusCreated && strings.Contains(text, " waits for room"):
		return kindWaits
	}
	return ""
}

// apiError is an error response of a route, with the agent's own message.
type apiError struct {
	status  int
	kind    protocol.Kind
	message string
}

// Error returns the agent's message.
func (e *apiError) Error() string { return e.message }

// Unwrap lets errdefs.IsNotFound recognize a missing object.
func (e *apiError) Unwrap() error {
	if e.status == http.StatusNotFound {
		return errdefs.ErrNotFound
	}
	return nil
}

// refusalKind returns the kind of the refusal that err is or wraps, or "".
func refusalKind(err error) protocol.Kind {
	if refusal, ok := errors.AsType[*apiError](err); ok {
		return refusal.kind
	}
	return ""
}

// isFull reports whether the cluster has no room for a container, and may have some later.
func isFull(err error) bool { return refusalKind(err) == protocol.KindFull }

// answerHead is the status and the headers of an answer, which Docker's client keeps to itself.
type answerHead struct {
	status int
	header http.Header
}

type headKey struct{}

// record returns a context whose requests through Docker's clients leave the head of their last answer in h.
func (h *answerHead) record(ctx context.Context) context.Context {
	return context.WithValue(ctx, headKey{}, h)
}

// withKind returns an error of Docker's client as an *apiError if the cluster has no room.
func (h *answerHead) withKind(err error) error {
	if err == nil {
		return nil
	}
	if kind := kindOf(h.status, h.header, err.Error()); kind == protocol.KindFull || kind == protocol.KindUnfit {
		return &apiError{h.status, kind, err.Error()}
	}
	return err
}

// headRecorder is the transport of Docker's client.
type headRecorder struct{ http.RoundTripper }

// RoundTrip sends the request, and records the head of the answer if the request's context asks for it.
func (t headRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		recordHead(answer)
	}
	return answer, err
}

func recordHead(answer *http.Response) {
	if h, ok := answer.Request.Context().Value(headKey{}).(*answerHead); ok {
		*h = answerHead{answer.StatusCode, answer.Header}
	}
}
