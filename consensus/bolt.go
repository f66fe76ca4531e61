package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"ddocker/internal/durable"
)

// logReserve is the space that is allocated ahead of the log, in bytes. On a full disk, the node needs it to record that its
// host is full and what the owners remove.
const logReserve = 8 << 20

// errDamage marks errors that mean a damaged log: entries or votes that are missing or unreadable,
// and panics of bolt.
var errDamage = errors.New("unreadable log")

func isDamage(err error) bool {
	for _, damage := range []error{
		errDamage,
		bolterrors.ErrInvalid, bolterrors.ErrChecksum, bolterrors.ErrVersionMismatch,
		bolterrors.ErrKeyRequired, bolterrors.ErrKeyTooLarge, bolterrors.ErrValueTooLarge,
		bolterrors.ErrBucketExists, bolterrors.ErrBucketNotFound, bolterrors.ErrIncompatibleValue,
	} {
		if errors.Is(err, damage) {
			return true
		}
	}
	return false
}

// openBolt opens the log and reads all of it. On a damaged file bolt panics or reads beyond the
// end of its mapping; openBolt returns both as errDamage. Entries up to covered may be missing,
// because a snapshot has them.
func openBolt(path string, covered uint64) (store summed, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			store, err = summed{}, fmt.Errorf("%w: %v", errDamage, p)
		}
	}()
	if err := rewrite(path); err != nil && !durable.IsDiskFull(err) {
		return summed{}, err
	}
	store.path = path
	store.BoltStore, err = raftboltdb.New(raftboltdb.Options{
		Path: path, BoltOptions: boltOptions(), MsgpackUseNewTimeFormat: true,
	})
	if err != nil {
		return summed{}, err
	}
	if err := readAll(store, covered); err != nil {
		return summed{}, errors.Join(err, store.Close())
	}
	return store, nil
}

// rewrite copies the contents of the log into a new file that replaces the old one. When bolt
// opens a file for writing, it looks for free pages in a goroutine of its own, where a panic
// cannot be recovered. So a file that may be damaged is only opened for reading, unless it has passed the
// checks and the disk has no room for a copy.
func rewrite(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil // bolt creates the file
	}
	if err != nil {
		return err
	}
	if least := 4 * int64(os.Getpagesize()); info.Size() < least {
		return fmt.Errorf("%w: the file has %d bytes, fewer than the %d of an empty log", errDamage, info.Size(), least)
	}
	old, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer old.Close()
	if err := old.View(walk); err != nil {
		return err
	}
	fresh := path + ".new"
	if err := errors.Join(os.RemoveAll(fresh), copyTo(fresh, old)); err != nil {
		return errors.Join(err, os.RemoveAll(fresh)) // the disk may be full
	}
	return durable.Replace(path, fresh)
}

// walk checks every key and looks it up again. Keys in the wrong order would send a reader in
// circles.
func walk(tx *bbolt.Tx) error {
	if err := checkPages(tx); err != nil {
		return err
	}
	return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
		var last []byte
		return bucket.ForEach(func(key, value []byte) error {
			if bytes.Compare(last, key) >= 0 || bucket.Get(key) == nil {
				return fmt.Errorf("%w: key %x is out of place", errDamage, key)
			}
			if len(value) > maxBody {
				return fmt.Errorf("%w: key %x has %d bytes", errDamage, key, len(value))
			}
			last = key
			return known(name, key)
		})
	})
}

// copyTo copies all that db holds into a new file, and syncs it. The copy must have a reserve of its own, because
// another writer may take the space that the old file frees.
func copyTo(path string, db *bbolt.DB) error {
	fresh, err := bbolt.Open(path, 0o600, boltOptions())
	if err != nil {
		return err
	}
	defer fresh.Close()
	const perTransaction = 1 << 20 // bytes
	if err := bbolt.Compact(fresh, db, perTransaction); err != nil {
		return err
	}
	if err := durable.Reserve(path, logReserve); durable.IsDiskFull(err) { // some file systems cannot reserve at all
		return err
	}
	return nil
}

func boltOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: time.Second, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
}

// readAll reads every entry of a log, some ten thousand at most, and the votes. Where raft
// restored a snapshot, the log has a gap. The gap must end at covered, the last index of the
// newest snapshot.
func readAll(store summed, covered uint64) error {
	first, err := store.FirstIndex()
	if err != nil {
		return fmt.Errorf("%w: %w", errDamage, err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return fmt.Errorf("%w: %w", errDamage, err)
	}
	for index := first; index != 0 && index <= last; index++ {
		var entry raft.Log
		err := store.GetLog(index, &entry)
		if errors.Is(err, raft.ErrLogNotFound) && index <= covered {
			index = covered
			continue
		}
		if err != nil {
			return fmt.Errorf("%w: entry %d of %d to %d: %w", errDamage, index, first, last, err)
		}
		if entry.Index != index {
			return fmt.Errorf("%w: entry %d has index %d", errDamage, index, entry.Index)
		}
	}
	return readVotes(store, last)
}
