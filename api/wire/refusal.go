package wire

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Reply answers with a status and a JSON body.
func Reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body) // an error means that the client has gone
}

// Fail answers with an error in the form that Docker's engine uses.
func Fail(w http.ResponseWriter, status int, format string, args ...any) {
	Reply(w, status, map[string]string{"message": fmt.Sprintf(format, args...)})
}

// FailWith answers with an error, its status and its kind. The message leaves out what an [Audience] may not see.
func FailWith(w http.ResponseWriter, err error) {
	status, kind := StatusFor(err), protocol.Kind("")
	if refusal := ledger.RefusalIn(err); refusal != nil {
		kind, err = protocol.Kind(refusal.Code), refusal
		switch refusal.Code {
		case ledger.Busy:
			w.Header().Set(HeaderBusy, "1")
		case ledger.Full:
			if kind = protocol.Kind(refusal.Prospect); !refusal.OverLimit && !refusal.Advised {
				err = refusal.Between("", `: see "ddocker nodes"`)
			}
		}
	} else if refused, ok := errors.AsType[*StatusError](err); ok {
		kind = refused.Kind
	} else if none, ok := errors.AsType[*consensus.NoLeaderError](err); ok && none.LacksQuorum() {
		err = fmt.Errorf(`%w: see "ddocker raft peers"`, err)
	} else if ok {
		err = fmt.Errorf(`%w: see "ddocker doctor"`, err)
	}
	if kind != "" {
		w.Header().Set(protocol.HeaderRefusal, string(kind))
	}
	s := SentenceOf(err)
	if reader, ok := w.(Audience); ok {
		reader.Refuse(status, s)
		return
	}
	if s.Private() { // the reader may be a host that passes it on
		w.Header().Set(HeaderNameless, url.QueryEscape(s.Nameless()))
	}
	Fail(w, status, "%s", s)
}

// PassOn copies the headers that belong to the body of an answer: its type, and what describes a refusal.
func PassOn(to, from http.Header) {
	for _, key := range []string{"Content-Type", protocol.HeaderRefusal, HeaderNameless} {
		if values := from[key]; values != nil {
			to[key] = values
		}
	}
}

// StatusOf returns the status with which Docker answers such a refusal.
func StatusOf(refusal *ledger.Refusal) int {
	switch refusal.Code {
	case ledger.Unknown:
		return http.StatusNotFound
	case ledger.Invalid:
		return http.StatusBadRequest
	case ledger.Full:
		return http.StatusServiceUnavailable
	}
	return http.StatusConflict
}

// HeaderBusy marks a refusal after which the request may succeed in another place.
const HeaderBusy = "Ddocker-Busy"

// Refusef returns a refusal with a status of its own.
func Refusef(status int, format string, args ...any) error {
	return &StatusError{Status: status, Message: fmt.Sprintf(format, args...)}
}

// StatusFor returns the status with which [FailWith] answers an error.
func StatusFor(err error) int {
	if refusal := ledger.RefusalIn(err); refusal != nil {
		return StatusOf(refusal)
	}
	if refused, ok := errors.AsType[*StatusError](err); ok {
		return refused.Status
	}
	return http.StatusServiceUnavailable
}

// Invalid returns the refusal of a request that makes no sense: status 400.
func Invalid(format string, args ...any) error {
	return &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf(format, args...)}
}

// Forbidden returns the refusal of something that the user may not do: status 403.
func Forbidden(format string, args ...any) error {
	return &StatusError{Status: http.StatusForbidden, Message: fmt.Sprintf(format, args...)}
}

// Forbid is Forbidden for a sentence that names things of users.
func Forbid(s ledger.Sentence) error {
	return &StatusError{Status: http.StatusForbidden, Message: s.String(), Sentence: s}
}

// StatusError is an error with its own status, such as an engine's refusal.
type StatusError struct {
	Status   int
	Message  string
	Kind     protocol.Kind
	Sentence ledger.Sentence // Message with the owners of what it names; may be nil
}

// Error returns the message.
func (e *StatusError) Error() string { return e.Message }

// ReadError reads the error in the answer of an engine or a host.
func ReadError(resp *http.Response) error {
	var m struct{ Message string }
	body, err := io.ReadAll(io.LimitReader(resp.Body, MaxLine))
	if err != nil || json.Unmarshal(body, &m) != nil || m.Message == "" {
		m.Message = resp.Status
	}
	return &StatusError{Status: resp.StatusCode, Message: m.Message, Kind: protocol.Kind(resp.Header.Get(protocol.HeaderRefusal)), Sentence: ReadSentence(resp.Header, m.Message)}
}

// IsEngineError reports whether the error is an engine's answer, rather than a failure on the way to the
// engine.
func IsEngineError(err error) bool {
	var refused *StatusError
	return errors.As(err, &refused) && refused.Status != http.StatusBadGateway
}

// IsRefused reports whether the error is a refusal of the ledger with this code.
func IsRefused(err error, code ledger.Code) bool {
	var refusal *ledger.Refusal
	return errors.As(err, &refusal) && refusal.Code == code
}

// IsUnknown reports whether the error says that something does not exist.
func IsUnknown(err error) bool { return IsRefused(err, ledger.Unknown) }

// IsInvalid reports whether the error says that the request makes no sense.
func IsInvalid(err error) bool { return IsRefused(err, ledger.Invalid) }
