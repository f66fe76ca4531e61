package fleet

import (
	"encoding/json"
	"net/http"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// Tell returns the text of a sentence that the caller may read.
func (a *Fleet) Tell(c *Call, s ledger.Sentence) string {
	if !a.OnlyOwn(c) {
		return s.String()
	}
	var whole ledger.Sentence
	for _, p := range s {
		if p.Instead != "" {
			whole = append(whole, p)
		} else { // it may come from an engine or the log
			whole = append(whole, ledger.See(a.Cfg.Log, splitMessage(p.Words).lookUpOwners)...)
		}
	}
	return whole.For(a.Visibility(c))
}

// audience writes the answer for a caller who sees only the caller's own things. It keeps back a
// refusal that is passed on until the whole of it is there.
type audience struct {
	*witness
	call *Call
	// failed has the headers of a refusal, and refusal its body so far. Both are nil for other answers.
	failed  http.Header
	refusal []byte
}

// WriterFor returns where the answer to a call is written. Done must be called at the end of the answer.
func (a *Fleet) WriterFor(c *Call) (w http.ResponseWriter, done func()) {
	if c.Caller.Admin() || !a.OnlyOwn(c) {
		return c.Audit, func() {}
	}
	reader := &audience{witness: c.Audit, call: c}
	return reader, reader.sendRefusal
}

// Tell returns the text that the caller may read.
func (w *audience) Tell(s ledger.Sentence) string { return w.api.Tell(w.call, s) }

// Refuse answers with a refusal of this host.
func (w *audience) Refuse(status int, s ledger.Sentence) {
	wire.Fail(w.witness, status, "%s", w.Tell(s))
}

// WriteHeader notes whether a refusal follows.
func (w *audience) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		w.failed = w.Header().Clone()
		w.Header().Del("Content-Length")
		w.Header().Del(wire.HeaderNameless)
	}
	w.witness.WriteHeader(status)
}

// Write passes on all but refusals.
func (w *audience) Write(p []byte) (int, error) {
	if w.failed == nil {
		return w.witness.Write(p)
	}
	w.refusal = append(w.refusal, p[:min(len(p), wire.MaxBody-len(w.refusal))]...)
	return len(p), nil
}

// sendRefusal sends the refusal that was kept back, if there is one.
func (w *audience) sendRefusal() {
	if len(w.refusal) == 0 {
		return
	}
	var body struct {
		Message string `json:"message"`
	}
	if json.Unmarshal(w.refusal, &body) != nil || body.Message == "" { // old versions of the API have plain text
		w.witness.Write([]byte(w.Tell(wire.ReadSentence(w.failed, string(w.refusal)))))
		return
	}
	body.Message = w.Tell(wire.ReadSentence(w.failed, body.Message))
	json.NewEncoder(w.witness).Encode(body) // an error means that the client has gone
}
