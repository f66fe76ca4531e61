package nodetest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"ddocker/consensus/ledger"
)

// ErrCut is the error of a replica that is cut off.
var ErrCut = errors.New("the log has no leader")

// Log is a log without raft. It never drops entries.
type Log struct {
	mu      sync.Mutex // guards what follows, and all of its replicas
	entries []entry
	newest  *ledger.Ledger
	all     []*Replica
	skew    time.Duration
}

type entry struct {
	at       time.Time
	data     []byte
	snapshot []byte // see [Log.Rewrite]
}

// NewLog returns the Log of a new cluster, which is at the newest level.
func NewLog() *Log {
	l := &Log{newest: ledger.New()}
	if _, _, err := l.Unread().Propose(context.Background(), ledger.Command{Raise: &ledger.Raise{To: ledger.Version}}); err != nil {
		panic(err)
	}
	return l
}

// Len returns the number of entries.
func (l *Log) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// Since returns the commands after the first n entries.
func (l *Log) Since(n int) []ledger.Command {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := make([]ledger.Command, len(l.entries[n:]))
	for i, e := range l.entries[n:] {
		if err := json.Unmarshal(e.data, &list[i]); err != nil {
			panic(err)
		}
	}
	return list
}

// Walk visits all entries in order.
func (l *Log) Walk(visit func(index uint64, at time.Time, command []byte)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, e := range l.entries {
		visit(uint64(i+1), e.at, e.data)
	}
}

// Replica returns a new replica that is up to date and stays so.
func (l *Log) Replica() *Replica {
	r := &Replica{log: l, ledger: ledger.New(), changed: make(chan struct{})}
	l.mu.Lock()
	defer l.mu.Unlock()
	r.apply(len(l.entries))
	l.all = append(l.all, r)
	return r
}

// Unread returns a new replica that knows nothing until it is read, as after the start of an agent.
func (l *Log) Unread() *Replica {
	return &Replica{log: l, ledger: ledger.New(), changed: make(chan struct{})}
}

// Rewrite changes each record of the ledger's snapshot, and replicas load the result after the last entry. It is for states
// that only the stored data of an earlier release has.
func (l *Log) Rewrite(edit func(record map[string]any)) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	var text, edited bytes.Buffer
	if _, err := l.newest.Snapshot().WriteTo(&text); err != nil {
		return err
	}
	in, out := json.NewDecoder(&text), json.NewEncoder(&edited)
	in.UseNumber()
	for in.More() {
		var record map[string]any
		if err := in.Decode(&record); err != nil {
			return err
		}
		edit(record)
		if err := out.Encode(record); err != nil {
			return err
		}
	}

	l.entries[len(l.entries)-1].snapshot = edited.Bytes()
	err := l.newest.Restore(bytes.NewReader(edited.Bytes()))
	for _, r := range l.all {
		if r.applied == len(l.entries) {
			err = errors.Join(err, r.ledger.Restore(bytes.NewReader(edited.Bytes())))
		}
	}
	return err
}

// Skew lets the leader's clock be ahead by d.
func (l *Log) Skew(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skew = d
}

// Replica is one node's copy of a Log. Both package node and package api can use it as their log.
type Replica struct {
	log       *Log
	ledger    *ledger.Ledger
	applied   int
	lags, cut bool
	hook      func(ledger.Command)
	changed   chan struct{} // closed and replaced when something is applied
}

// Lag makes the replica apply entries only when it is read or waited for.
func (r *Replica) Lag() {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	r.lags = true
}

// Cut takes the leader away from the replica, or gives it back.
func (r *Replica) Cut(cut bool) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	r.cut = cut
}

// Before sets a function that is called with every command before it is proposed here. The function
// may itself propose commands, on another replica.
func (r *Replica) Before(do func(ledger.Command)) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	r.hook = do
}

// Propose carries out the command. It fails if the replica is cut off or the ledger refuses.
func (r *Replica) Propose(_ context.Context, c ledger.Command) (ledger.Result, uint64, error) {
	r.log.mu.Lock()
	hook := r.hook
	r.log.mu.Unlock()
	if hook != nil {
		hook(c)
	}
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	if r.cut {
		return ledger.Result{}, 0, ErrCut
	}
	l := r.log
	data, err := ledger.Encode(c)
	if err != nil {
		return ledger.Result{}, 0, err
	}
	l.entries = append(l.entries, entry{at: time.Now().Add(l.skew), data: data})
	index := len(l.entries)
	result := l.newest.Apply(uint64(index), l.entries[index-1].at, data)
	for _, one := range l.all {
		if !one.lags {
			one.apply(index)
		}
	}
	if result.Refusal != nil {
		return result, uint64(index), result.Refusal
	}
	return result, uint64(index), nil
}

// Read applies all entries. It fails only if the replica is cut off.
func (r *Replica) Read(context.Context) error {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	if r.cut {
		return ErrCut
	}
	r.apply(len(r.log.entries))
	return nil
}

// Wait applies the entries up to the index at once. It fails if the log is shorter.
func (r *Replica) Wait(_ context.Context, index uint64) error {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	if index > uint64(len(r.log.entries)) {
		return fmt.Errorf("wait for index %d: the log ends at %d", index, len(r.log.entries))
	}
	r.apply(int(index))
	return nil
}

// View calls look with the replica's ledger, which may lag behind.
func (r *Replica) View(look func(*ledger.Ledger)) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	look(r.ledger)
}

// Changed returns a channel that is closed when the replica next applies an entry.
func (r *Replica) Changed() <-chan struct{} {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	return r.changed
}

// apply is called with the log's mutex held.
func (r *Replica) apply(upTo int) {
	if r.applied < upTo {
		close(r.changed)
		r.changed = make(chan struct{})
	}
	for ; r.applied < upTo; r.applied++ {
		e := r.log.entries[r.applied]
		r.ledger.Apply(uint64(r.applied+1), e.at, e.data)
		if e.snapshot != nil {
			_ = r.ledger.Restore(bytes.NewReader(e.snapshot)) // Rewrite has reported the error
		}
	}
}
