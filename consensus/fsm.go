package consensus

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// fsm applies committed commands to this replica's ledger. They come from raft and from servers
// that feed this node, in the same order, so commands that the ledger already has are skipped. The
// ledger's index is that of the last command: raft's own log entries do not change it.
type fsm struct {
	changed signal
	conf    atomic.Uint64 // log index of raft's newest configuration, which raft does not reveal
	stored  func() uint64 // the same, read from the stores
	crash   crash.Point

	mu     sync.RWMutex // guards the fields below
	book   *ledger.Ledger
	recent recent
	// halt is why no further command is applied. It never goes back to nil.
	halt error
}

func newFSM(stores *Stores, point crash.Point) *fsm {
	return &fsm{book: ledger.New(), stored: stores.lastConf, crash: point}
}

// Apply implements raft.FSM. It applies one committed command. A command of a newer version halts
// the fsm: no later command is applied, and Snapshot fails, so that raft keeps the entry in its
// log for a newer ddocker on this machine.
func (f *fsm) Apply(log *raft.Log) any {
	defer f.changed.fire()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.take(entry{log.Index, log.AppendedAt, log.Data})
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *fsm) StoreConfiguration(index uint64, _ raft.Configuration) {
	f.crash.At(crash.VoteLearnt)
	f.learnConf(index)
}

// learnConf raises conf to index unless it is higher already.
func (f *fsm) learnConf(index uint64) {
	for {
		old := f.conf.Load()
		if index <= old || f.conf.CompareAndSwap(old, index) {
			return
		}
	}
}

// errTaken is the result of a command that the ledger already has.
var errTaken = errors.New("the command has already been applied")

// take applies one command to the ledger. The caller must hold mu.
func (f *fsm) take(e entry) any {
	before := f.book.Index()
	switch {
	case f.halt != nil:
		return f.halt
	case e.Index <= before:
		return errTaken
	}
	res := f.book.Apply(e.Index, e.At, e.Data)
	if res.Refusal != nil && f.haltIfNewer(res.Refusal) {
		return f.halt
	}
	f.recent.add(before, e)
	f.crash.At(crash.LogApplied)
	return res
}

// feed applies commands that another server sent.
func (f *fsm) feed(entries []entry) error {
	defer f.changed.fire()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range entries {
		f.take(e)
	}
	return f.halt
}

// since returns the commands after index, as many as fit one answer. It returns false if the first
// of them is no longer remembered.
func (f *fsm) since(index uint64) ([]entry, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if index >= f.book.Index() {
		return nil, true
	}
	return f.recent.since(index)
}

// haltIfNewer halts the fsm if err says that only a newer ddocker can read the data, and reports
// whether it is halted. The caller must hold mu.
func (f *fsm) haltIfNewer(err error) bool {
	refusal := (*ledger.Refusal)(nil)
	if f.halt == nil && errors.As(err, &refusal) && refusal.Code == ledger.Newer {
		f.halt = fmt.Errorf("follow the log: %w", refusal)
	}
	return f.halt != nil
}

// halted returns the reason why no further command is applied, or nil.
func (f *fsm) halted() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.halt
}

// Snapshot implements raft.FSM. It returns the present state of the ledger, which can be written
// while further commands are applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.halt != nil {
		return nil, f.halt
	}
	return snapshot{f.book.Snapshot()}, nil
}

// Restore implements raft.FSM. It replaces the ledger by a snapshot, unless the snapshot is
// damaged or no newer than the ledger.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	book := ledger.New()
	err := book.Restore(r)
	f.learnConf(f.stored()) // raft stores a configuration with each snapshot
	defer f.changed.fire()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.haltIfNewer(err) { // also if an earlier snapshot halted it
		return f.halt
	}
	if err == nil && book.Index() > f.book.Index() {
		f.book, f.recent = book, recent{}
	}
	return err
}

func (f *fsm) view(look func(*ledger.Ledger)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	look(f.book)
}

func (f *fsm) applied() (index uint64) {
	f.view(func(l *ledger.Ledger) { index = l.Index() })
	return index
}

// snapshot is the ledger's state at one index. It holds nothing to release.
type snapshot struct{ book ledger.Snapshot }

// Persist implements raft.FSMSnapshot. It writes the snapshot to sink and closes it, or cancels it
// on an error.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := s.book.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
