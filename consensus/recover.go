package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"ddocker/consensus/ledger"
)

// StoredState is what the stores of one node hold. Examine reads it, without a cluster.
type StoredState struct {
	Index, Term uint64   // of the last entry
	Voters      []string // of the newest configuration in the stores
	Ledger      *ledger.Ledger

	covered uint64 // log index of the snapshot that was read
}

// errNothing means that the stores have never belonged to a cluster.
var errNothing = errors.New("this host has no saved cluster state")

// Examine reads the stores of a node that is off. It also applies the entries of which the node
// does not know whether they were committed.
func Examine(stores *Stores) (*StoredState, error) {
	f := newFSM(stores, nil)
	c := &Consensus{stores: stores, fsm: f}
	rem := &StoredState{}
	if err := c.restoreState(); err != nil {
		return nil, err
	}
	heard, _ := c.remote.get(c.remote.at)
	rem.Index, rem.Term, rem.Voters = f.applied(), heard.Term, heard.voters()
	if err := rem.readSnapshot(stores, f); err != nil {
		return nil, err
	}
	if err := rem.readLog(stores, f); err != nil {
		return nil, err
	}
	if err := f.halted(); err != nil {
		return nil, err
	}
	if rem.Index == 0 {
		return nil, errNothing
	}
	f.view(func(l *ledger.Ledger) { rem.Ledger = l })
	return rem, nil
}

// readSnapshot restores the newest snapshot that is readable. It returns an error if there are
// snapshots and none is readable.
func (rem *StoredState) readSnapshot(stores *Stores, f *fsm) error {
	list, err := stores.snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	for _, meta := range list {
		var source io.ReadCloser
		if _, source, err = stores.snapshots.Open(meta.ID); err != nil {
			continue
		}
		if err = f.Restore(source); err == nil {
			rem.covered = meta.Index
			rem.see(meta.Index, meta.Term, meta.Configuration)
			return nil
		}
	}
	if len(list) > 0 {
		return fmt.Errorf("read snapshots: %w", err)
	}
	return nil
}

func (rem *StoredState) readLog(stores *Stores, f *fsm) error {
	first, err := stores.log.FirstIndex()
	last, err2 := stores.log.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		return fmt.Errorf("read log: %w", err)
	}
	if first > rem.covered+1 {
		return fmt.Errorf("read log: entries %d to %d are only in a snapshot that cannot be read: choose another host", rem.covered+1, first-1)
	}
	for at := max(first, rem.covered+1); first != 0 && at <= last; at++ {
		var e raft.Log
		if err := stores.log.GetLog(at, &e); err != nil {
			return fmt.Errorf("read log entry %d: %w", at, err)
		}
		switch e.Type {
		case raft.LogCommand:
			f.Apply(&e)
			rem.see(e.Index, e.Term, raft.Configuration{})
		case raft.LogConfiguration:
			rem.see(e.Index, e.Term, raft.DecodeConfiguration(e.Data))
		default:
			rem.see(e.Index, e.Term, raft.Configuration{})
		}
	}
	return nil
}

// see records the index and term of an entry or snapshot, and its configuration if it has one.
func (rem *StoredState) see(index, term uint64, conf raft.Configuration) {
	rem.Index, rem.Term = max(rem.Index, index), max(rem.Term, term)
	if len(conf.Servers) == 0 {
		return
	}
	rem.Voters = nil
	for _, s := range conf.Servers {
		if s.Suffrage == raft.Voter {
			rem.Voters = append(rem.Voters, string(s.ID))
		}
	}
}

// Recover makes node id, at the given address, the only voter of the cluster, with the ledger of
// rem. It is for the case that most voters are lost for good, and must be called while the node is
// off. Entries that only the lost voters had are lost.
//
// Unlike raft's RecoverCluster, it also moves the ledger forward in the log, so that it is newer
// than anything that other nodes may have seen of the lost entries.
func Recover(stores *Stores, rem *StoredState, id, address string) error {
	index, term := rem.Index+ledger.RecoveryLeap, max(rem.Term, 1)
	conf := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: peerAddress(id, address)}}}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(address))
	sink, err := stores.snapshots.Create(raft.SnapshotVersionMax, index, term, conf, index, trans)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	if err := (snapshot{rem.Ledger.Snapshot().At(index)}).Persist(sink); err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	first, err := stores.log.FirstIndex()
	last, err2 := stores.log.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	if first != 0 {
		if err := stores.log.DeleteRange(first, last); err != nil {
			return fmt.Errorf("recover: shorten the log: %w", err)
		}
	}
	return raiseTerm(stores.stable, term)
}

// raiseTerm makes sure that the node's term is at least that of its last entry. A node that was
// only fed has no term of its own.
func raiseTerm(stable raft.StableStore, term uint64) error {
	now, err := stable.GetUint64(keyTerm)
	if err != nil && err.Error() != "not found" {
		return fmt.Errorf("recover: %w", err)
	}
	if now >= term {
		return nil
	}
	return stable.SetUint64(keyTerm, term)
}
