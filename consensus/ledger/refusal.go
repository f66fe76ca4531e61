package ledger

import (
	"errors"
	"fmt"

	"ddocker/protocol"
	"ddocker/sched"
)

// Refusal is the reason why the ledger does not carry out a command. Message is for readers who see
// everything. Replicas store Code and Message of the refusals of commands with a request ID. The other fields are
// missing from these.
type Refusal struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`
	// Sentence is Message with the owners of what it names. It is nil if that is nothing of a user's.
	Sentence Sentence `json:"sentence,omitempty"`
	// Prospect says, with the code Full, whether the container could wait in the queue.
	Prospect Prospect `json:"prospect,omitempty"`
	// OverLimit says, with the code Full, that the owner's hard limit is in the way, and not a lack of capacity.
	OverLimit bool `json:"overLimit,omitempty"`
	// Advised says that the asked node has added the next command: see [Refusal.WithAdvice].
	Advised bool `json:"-"`
}

// Prospect says whether waiting helps a container that finds no free capacity. The zero value leaves that open.
type Prospect string

// The prospects.
const (
	Later = Prospect(protocol.KindFull)  // a host could take it if other containers ended
	Unfit = Prospect(protocol.KindUnfit) // no host could take it even if it were empty: it cannot wait in the queue
)

// Refuse returns the refusal with a sentence.
func Refuse(code Code, s Sentence) *Refusal {
	r := &Refusal{Code: code, Message: s.String()}
	if s.Private() {
		r.Sentence = s
	}
	return r
}

// NoCapacity returns the refusal of a request that fits no host.
func NoCapacity(m *sched.NoFit, prospect Prospect) *Refusal {
	r := Refuse(Full, Sentence{NameUnowned(m.Error(), m.Nameless().Error())})
	r.Prospect = prospect
	return r
}

// WithAdvice returns a copy of the refusal that ends in advice, unless that is empty. It gets no general advice then.
func (r *Refusal) WithAdvice(advice string) *Refusal {
	longer := r.Between("", advice)
	longer.Advised = r.Advised || advice != ""
	return longer
}

// Between returns a copy of the refusal with words before and after its message. All may read these.
func (r *Refusal) Between(before, after string) *Refusal {
	longer := *r
	if longer.Message = before + r.Message + after; r.Sentence != nil {
		longer.Sentence = Sentencef("%s%s%s", before, r.Sentence, after)
	}
	return &longer
}

// stored returns what replicas keep of the refusal, which may be nil. All releases must keep the same code. The message is
// only returned to a repeated request, so its wording needs no level.
func (r *Refusal) stored() *Refusal {
	if r == nil {
		return nil
	}
	return &Refusal{Code: r.Code, Message: r.Message}
}

// Error returns the message.
func (r *Refusal) Error() string { return r.Message }

// RefusalIn returns the refusal that err is or wraps, or nil.
func RefusalIn(err error) *Refusal {
	var refusal *Refusal
	errors.As(err, &refusal)
	return refusal
}

// ExceptRefusal returns err, or nil if it is a refusal. It is for commands that the ledger refuses
// only if their work is already done.
func ExceptRefusal(err error) error {
	if RefusalIn(err) != nil {
		return nil
	}
	return err
}

// Code is the kind of a refusal.
type Code string

// The codes of refusals.
const (
	Conflict = Code(protocol.KindConflict) // the name is taken, or the present state forbids it
	Full     = Code(protocol.KindFull)     // no candidate has the resources free
	Unknown  = Code(protocol.KindUnknown)  // what the command refers to does not exist
	Invalid  = Code(protocol.KindInvalid)  // the command is malformed
	Gone     = Code(protocol.KindGone)     // the request was carried out before, and its result has been removed since
	Busy     = Code(protocol.KindBusy)     // a granted resource was not free after all: another place may be found
	Newer    = Code(protocol.KindNewer)    // the entry has a version that this ledger does not read: see Apply
)

// Texts that several refusals share.
const (
	releasedWords = "the container has been removed in the meantime (record %s)"
	goneWords     = "the container has been removed or moved in the meantime (record %s)"
	noBackupWords = "no other host has a backup of container %s"
	keptWords     = "reserved for a queued container" // not named: the caller may not be allowed to see it
)

func refuse(code Code, format string, args ...any) Result {
	return Result{Refusal: &Refusal{Code: code, Message: fmt.Sprintf(format, args...)}}
}
