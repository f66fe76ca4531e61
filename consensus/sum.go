package consensus

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"ddocker/internal/durable"
)

// Bolt notices when the structure of its pages is damaged, but not when a single byte of a value
// changes. A term that is read as a higher one could make a node the leader of all others, with
// whatever log it has. So every entry and every value is stored with a checksum. Values of older
// versions of ddocker have none, and those versions ignore it.

// sumMark precedes the checksum of a value. Values without a checksum cannot be mistaken: an
// address does not contain this byte, and a number has 8 bytes.
const sumMark = 0xc5

// summed stores the log and the votes with their checksums.
type summed struct {
	*raftboltdb.BoltStore
	path string
}

// StoreLog implements raft.LogStore.
func (s summed) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (s summed) StoreLogs(entries []*raft.Log) error {
	kept := make([]*raft.Log, len(entries))
	for i, e := range entries { // copy them, because raft goes on using them
		with := *e
		with.Extensions = sumOf(e)
		kept[i] = &with
	}
	durable.Reserve(s.path, logReserve) // after an error, the entries use what is left of the reserve
	return s.BoltStore.StoreLogs(kept)
}

// GetLog implements raft.LogStore.
func (s summed) GetLog(index uint64, entry *raft.Log) error {
	if err := s.BoltStore.GetLog(index, entry); err != nil {
		return err
	}
	if len(entry.Extensions) > 0 && !slices.Equal(entry.Extensions, sumOf(entry)) {
		return fmt.Errorf("%w: entry %d has a wrong checksum", errDamage, index)
	}
	entry.Extensions = nil
	return nil
}

func sumOf(e *raft.Log) []byte {
	var head []byte
	at := e.AppendedAt
	for _, n := range []uint64{e.Index, e.Term, uint64(e.Type), uint64(at.Unix()), uint64(at.Nanosecond())} {
		head = binary.BigEndian.AppendUint64(head, n)
	}
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.ChecksumIEEE(head), crc32.IEEETable, e.Data))
}

// Set implements raft.StableStore.
func (s summed) Set(key, value []byte) error {
	return s.BoltStore.Set(key, binary.BigEndian.AppendUint32(append(slices.Clone(value), sumMark), sumOfValue(key, value)))
}

// SetUint64 implements raft.StableStore.
func (s summed) SetUint64(key []byte, n uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, n))
}

// Get implements raft.StableStore. It accepts a value without a checksum, which an older ddocker
// wrote.
func (s summed) Get(key []byte) ([]byte, error) {
	value, err := s.BoltStore.Get(key)
	end := len(value) - 5
	if err != nil || end < 0 || value[end] != sumMark {
		return value, err
	}
	if binary.BigEndian.Uint32(value[end+1:]) != sumOfValue(key, value[:end]) {
		return nil, fmt.Errorf("%w: %s has a wrong checksum", errDamage, key)
	}
	return value[:end], nil
}

// GetUint64 implements raft.StableStore.
func (s summed) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err == nil && len(value) != 8 {
		err = fmt.Errorf("%w: %s has %d bytes", errDamage, key, len(value))
	}
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}

func sumOfValue(key, value []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(key), crc32.IEEETable, value)
}

// The keys of the values that raft stores beside the log.
var (
	keyTerm     = []byte("CurrentTerm")
	keyVoteTerm = []byte("LastVoteTerm")
	keyVote     = []byte("LastVoteCand")
)

// readVotes checks the term and the votes. If the log has entries there must be a term, and it
// must not be earlier than that of the last entry.
func readVotes(store summed, last uint64) error {
	term, err := store.GetUint64(keyTerm)
	if lost := err != nil && !isDamage(err); lost && last > 0 {
		return fmt.Errorf("%w: the current term is missing: %w", errDamage, err)
	}
	_, err2 := store.GetUint64(keyVoteTerm)
	_, err3 := store.Get(keyVote)
	for _, err := range []error{err, err2, err3} {
		if isDamage(err) {
			return err
		}
	}
	var entry raft.Log
	if err := store.GetLog(last, &entry); err == nil && entry.Term > term {
		return fmt.Errorf("%w: the current term is %d, but entry %d has term %d", errDamage, term, last, entry.Term)
	}
	return nil
}

// known returns an error unless the key belongs to the log or to raft's other values.
func known(bucket, key []byte) error {
	switch string(bucket) {
	case "logs":
		if len(key) == 8 {
			return nil
		}
	case "conf":
		for _, name := range [][]byte{keyTerm, keyVoteTerm, keyVote} {
			if slices.Equal(key, name) {
				return nil
			}
		}
	}
	return fmt.Errorf("%w: unexpected key %x in bucket %q", errDamage, key, bucket)
}
