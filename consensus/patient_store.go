package consensus

import (
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// diskPause is the pause between two attempts to write on a full disk.
const diskPause = time.Second

// patientStore wraps the stores in which raft keeps its log and its votes, and handles a disk that
// refuses writes, most often because it is full. The node does not end: while entries are refused,
// it is fed like a node without a leader. Two kinds of writes must not fail, because raft would
// not repeat them correctly:
//   - A term. Raft would panic. It also writes terms from several goroutines: a late
//     retry could replace a newer term by an older one, and the node could vote twice.
//   - Entries that replace a truncated end of the log. Raft would believe that it has
//     them, and would acknowledge the entries that follow.
//
// In both cases the calling goroutine of raft blocks for ever, and this node's raft is cut off
// from the others, so that it promises nothing more. When there is space again, the agent must
// restart: see ErrRestartNeeded.
type patientStore struct {
	raft.LogStore
	raft.StableStore
	log        *slog.Logger
	isolate    func()        // cuts raft off from the other nodes
	refusing   atomic.Bool   // the last write failed
	truncated  atomic.Bool   // the end of the log was deleted, and no entry has replaced it yet
	writes     atomic.Uint64 // how often entries were stored
	termMu     sync.Mutex    // held while a term is written
	ended      chan struct{} // closed when raft ends
	spaceAgain chan struct{} // buffered; receives a value when there is space again and raft is blocked
}

func newPatientStore(s *Stores, log *slog.Logger, isolate func()) *patientStore {
	return &patientStore{LogStore: s.log, StableStore: s.stable, log: log, isolate: isolate, ended: make(chan struct{}), spaceAgain: make(chan struct{}, 1)}
}

// StoreLog implements raft.LogStore.
func (k *patientStore) StoreLog(entry *raft.Log) error { return k.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (k *patientStore) StoreLogs(entries []*raft.Log) error {
	err := k.note(k.LogStore.StoreLogs(entries))
	if err == nil {
		k.truncated.Store(false)
		k.writes.Add(1)
	} else if k.truncated.Load() {
		k.halt()
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (k *patientStore) DeleteRange(first, last uint64) error {
	end, err := k.LastIndex()
	if err == nil {
		err = k.note(k.LogStore.DeleteRange(first, last))
	}
	if err == nil && last >= end {
		k.truncated.Store(true)
	}
	return err
}

// SetUint64 implements raft.StableStore.
func (k *patientStore) SetUint64(key []byte, value uint64) error {
	k.termMu.Lock()
	err := k.note(k.StableStore.SetUint64(key, value))
	k.termMu.Unlock()
	if err != nil {
		k.halt()
	}
	return nil
}

// halt never returns. It ends the calling goroutine, one of raft's, when raft ends.
func (k *patientStore) halt() {
	k.isolate()
	t := time.NewTicker(diskPause)
	defer t.Stop()
	for told := false; ; {
		select {
		case <-t.C:
		case <-k.ended:
			runtime.Goexit()
		}
		if !told && k.writable() == nil {
			told = true
			select {
			case k.spaceAgain <- struct{}{}:
			default: // another goroutine has sent it
			}
		}
	}
}

// writable returns an error if a term cannot be written. It writes the current one again.
func (k *patientStore) writable() error {
	k.termMu.Lock()
	defer k.termMu.Unlock()
	term, err := k.GetUint64(keyTerm)
	if err != nil {
		return nil // there is no term yet
	}
	return k.StableStore.SetUint64(keyTerm, term)
}

// note logs when writes begin to fail and when they succeed again, once each. It returns err.
func (k *patientStore) note(err error) error {
	switch refused := err != nil; {
	case k.refusing.Swap(refused) == refused:
	case refused:
		k.log.Error("cannot write this host's raft log, so the host cannot vote or lead: is the disk of the data directory full?", "err", err)
	default:
		k.log.Info("the log of this host can be written again")
	}
	return err
}
