package apiclient

import (
	"context"
	"errors"
	"net/http"

	"github.com/containerd/errdefs"

	"ddocker/protocol"
)

// APIError is an error response of a route, with the agent's own message.
type APIError struct {
	Status  int
	Kind    protocol.Kind
	Message string
}

// Error returns the agent's message.
func (e *APIError) Error() string { return e.Message }

// Unwrap lets errdefs.IsNotFound recognize a missing object.
func (e *APIError) Unwrap() error {
	if e.Status == http.StatusNotFound {
		return errdefs.ErrNotFound
	}
	return nil
}

// RefusalKind returns the kind of the refusal that err is or wraps, or "".
func RefusalKind(err error) protocol.Kind {
	if refusal, ok := errors.AsType[*APIError](err); ok {
		return refusal.Kind
	}
	return ""
}

// IsFull reports whether the cluster has no capacity for a container, and may have some later.
func IsFull(err error) bool { return RefusalKind(err) == protocol.KindFull }

// AnswerHead is the status and the headers of an answer, which Docker's client keeps to itself.
type AnswerHead struct {
	Status int
	Header http.Header
}

type headKey struct{}

// Record returns a context whose requests through Docker's clients leave the head of their last answer in h.
func (h *AnswerHead) Record(ctx context.Context) context.Context {
	return context.WithValue(ctx, headKey{}, h)
}

// WithKind returns an error of Docker's client as an *APIError if the cluster has no capacity.
func (h *AnswerHead) WithKind(err error) error {
	if err == nil {
		return nil
	}
	if kind := protocol.Kind(h.Header.Get(protocol.HeaderRefusal)); kind == protocol.KindFull || kind == protocol.KindUnfit {
		return &APIError{h.Status, kind, err.Error()}
	}
	return err
}

// HeadRecorder is the transport of Docker's client.
type HeadRecorder struct{ http.RoundTripper }

// RoundTrip sends the request, and records the head of the answer if the request's context asks for it.
func (t HeadRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		RecordHead(answer)
	}
	return answer, err
}

// RecordHead stores the status and headers of a response, if its request's context comes from [AnswerHead.Record].
func RecordHead(answer *http.Response) {
	if h, ok := answer.Request.Context().Value(headKey{}).(*AnswerHead); ok {
		*h = AnswerHead{answer.StatusCode, answer.Header}
	}
}

// Waits reports whether the answer to a create says that the container waits in the queue.
func (h *AnswerHead) Waits() bool { return h.Header.Get(protocol.HeaderWaits) == "true" }
