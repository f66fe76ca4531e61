package consensus

import (
	"bytes"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// NewStores returns empty stores in memory.
func NewStores() *Stores {
	return storesOf(raft.NewInmemStore(), &memorySnapshots{}, &fedMemory{})
}

func storesOf(log *raft.InmemStore, snapshots *memorySnapshots, fed *fedMemory) *Stores {
	s := &Stores{log: log, stable: log, snapshots: snapshots, fed: fed, close: func() error { return nil }}
	s.copy = func() *Stores {
		c := raft.NewInmemStore()
		copyLog(c, log)
		// Copy the snapshot after the log: entries that are missing in the copied log are then in
		// the snapshot. Copy the votes last: the term is then at least that of every copied entry.
		kept := &memorySnapshots{}
		kept.latest.Store(snapshots.latest.Load())
		copyVotes(c, log)
		state, journal, _ := fed.load()
		return storesOf(c, kept, &fedMemory{state: state, journal: journal, note: fed.loadNote()})
	}
	return s
}

// Copy returns a copy of stores in memory as a crash at this moment would leave them. Later writes
// do not reach the copy. It returns nil for stores on disk.
func (s *Stores) Copy() *Stores {
	if s.copy == nil {
		return nil
	}
	return s.copy()
}

// In memory these calls fail only when the requested value does not exist.

func copyLog(to, from *raft.InmemStore) {
	first, _ := from.FirstIndex()
	last, _ := from.LastIndex()
	for at := max(first, 1); at <= last; at++ {
		e := new(raft.Log)
		if from.GetLog(at, e) == nil {
			to.StoreLog(e)
		}
	}
}

// Commands calls each for the commands of the log up to the index to, in order. It returns false if
// older ones are only in a snapshot.
func (s *Stores) Commands(to uint64, each func(index uint64, at time.Time, command []byte)) bool {
	for at := uint64(1); at <= to; at++ {
		e := new(raft.Log)
		if s.log.GetLog(at, e) != nil {
			return false
		}
		if e.Type == raft.LogCommand {
			each(e.Index, e.AppendedAt, e.Data)
		}
	}
	return true
}

func copyVotes(to, from *raft.InmemStore) {
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} { // raft's names
		n, _ := from.GetUint64([]byte(key))
		to.SetUint64([]byte(key), n)
	}
	if vote, err := from.Get([]byte("LastVoteCand")); err == nil {
		to.Set([]byte("LastVoteCand"), vote)
	}
}

// memorySnapshots keeps one snapshot, the latest one that was written completely.
type memorySnapshots struct {
	latest atomic.Pointer[memorySnapshot]
}

// memorySnapshot is a snapshot, and the raft.SnapshotSink through which it is written.
type memorySnapshot struct {
	of       *memorySnapshots
	meta     raft.SnapshotMeta
	contents bytes.Buffer
}

// Create implements raft.SnapshotStore.
func (m *memorySnapshots) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &memorySnapshot{of: m, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: conf, ConfigurationIndex: confIndex,
	}}, nil
}

// List implements raft.SnapshotStore.
func (m *memorySnapshots) List() ([]*raft.SnapshotMeta, error) {
	s := m.latest.Load()
	if s == nil {
		return nil, nil
	}
	meta := s.meta
	return []*raft.SnapshotMeta{&meta}, nil
}

// Open implements raft.SnapshotStore.
func (m *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s := m.latest.Load()
	if s == nil || s.meta.ID != id {
		return nil, nil, fmt.Errorf("there is no snapshot %s", id)
	}
	meta := s.meta
	return &meta, io.NopCloser(bytes.NewReader(s.contents.Bytes())), nil
}

// Write implements raft.SnapshotSink.
func (s *memorySnapshot) Write(p []byte) (int, error) { return s.contents.Write(p) }

// Close implements raft.SnapshotSink. It makes the snapshot the latest one.
func (s *memorySnapshot) Close() error {
	s.meta.Size = int64(s.contents.Len())
	s.of.latest.Store(s)
	return nil
}

// ID implements raft.SnapshotSink.
func (s *memorySnapshot) ID() string { return s.meta.ID }

// Cancel implements raft.SnapshotSink.
func (s *memorySnapshot) Cancel() error { return nil }
