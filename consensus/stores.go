package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	logFile       = "raft.db"
	snapshotsDir  = "snapshots" // the name is raft's
	fedFile       = "fed"       // the saved ledger of a reader
	spareFile     = "spare"     // empty: see openSnapshots
	keepSnapshots = 3
	cachedEntries = 512
)

// Stores are a node's log, votes and snapshots. Those of NewStores live in memory, and outlive the
// Consensus that uses them, as a disk does.
type Stores struct {
	log       raft.LogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	fed       fedStore
	close     func() error
	copy      func() *Stores // nil for stores on disk
}

// lastConf returns the log index of the newest configuration in the stores, or 0.
func (s *Stores) lastConf() (index uint64) {
	if list, err := s.snapshots.List(); err == nil && len(list) > 0 {
		index = list[0].ConfigurationIndex
	}
	first, _ := s.log.FirstIndex() // 0 if there is no log or it cannot be read
	last, _ := s.log.LastIndex()
	for at := last; at > index && at >= first && at > 0; at-- {
		var e raft.Log
		if s.log.GetLog(at, &e) != nil {
			break // older entries are in a snapshot
		}
		if e.Type == raft.LogConfiguration {
			return at
		}
	}
	return index
}

// DamagedError means that a node's log could not be read and was moved aside. Such a node may also
// have lost a vote that it cast, so it must not return under its old ID.
type DamagedError struct {
	Dir   string // the data directory, without log and snapshots from now on
	Aside string // where the log and the snapshots are
	Err   error  // the damage that was found
}

// Error also says how to bring the host back.
func (e *DamagedError) Error() string {
	return fmt.Sprintf("the log in %s is damaged (%v) and was moved to %s; join this host again as a new node: "+
		"run `ddocker node rm` with its name and `ddocker token` on another host, then `ddocker agent --join HOST --token TOKEN` here", e.Dir, e.Err, e.Aside)
}

// Unwrap returns the damage that was found.
func (e *DamagedError) Unwrap() error { return e.Err }

// OpenStores opens the stores in dir, and creates them if they do not exist. It locks dir until
// Close is called or Consensus.Run returns, and fails if another process has locked it. It reads
// the whole log, some ten thousand entries at most, and writes it to a new file. If the log cannot
// be read, OpenStores moves it aside and returns a *DamagedError.
func OpenStores(dir string, logger *slog.Logger) (*Stores, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	stores, err := openFiles(dir, newRaftLogger(logger))
	if err != nil {
		lock.Close()
		return nil, err
	}
	closeFiles := stores.close
	stores.close = func() error { return errors.Join(closeFiles(), lock.Close()) }
	return stores, nil
}

// Close closes stores that were not passed to Open.
func (s *Stores) Close() error { return s.close() }

func openFiles(dir string, logger hclog.Logger) (*Stores, error) {
	snapshots, err := openSnapshots(dir, logger)
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	covered := uint64(0)
	if list, err := snapshots.List(); err == nil && len(list) > 0 {
		covered = list[0].Index
	}
	bolt, err := openBolt(filepath.Join(dir, logFile), covered)
	if isDamage(err) {
		return nil, setAside(dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	cached, err := raft.NewLogCache(cachedEntries, bolt)
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return &Stores{log: cached, stable: bolt, snapshots: snapshots, fed: fedOnDisk(filepath.Join(dir, fedFile)), close: bolt.Close}, nil
}

// openSnapshots also works on a disk without free inodes. Raft tests the directory by creating a file, so a spare file holds
// an inode from one start to the next.
func openSnapshots(dir string, logger hclog.Logger) (*raft.FileSnapshotStore, error) {
	unfinished, _ := filepath.Glob(filepath.Join(dir, snapshotsDir, "*.tmp")) // raft leaves them behind on a full disk
	spare := filepath.Join(dir, spareFile)
	for _, path := range append(unfinished, spare) {
		os.RemoveAll(path)
	}
	defer os.WriteFile(spare, nil, 0o600)
	return raft.NewFileSnapshotStoreWithLogger(dir, keepSnapshots, logger)
}

// setAside moves the log and the snapshots into a new directory in dir, and returns a
// DamagedError.
func setAside(dir string, found error) error {
	aside, err := os.MkdirTemp(dir, "damaged-"+time.Now().UTC().Format("20060102T150405")+"-")
	if err != nil {
		return fmt.Errorf("set damaged log aside: %w", err)
	}
	for _, name := range []string{logFile, snapshotsDir, fedFile, fedFile + journalSuffix, fedFile + noteSuffix} {
		err := os.Rename(filepath.Join(dir, name), filepath.Join(aside, name))
		if err != nil && !(strings.HasPrefix(name, fedFile) && errors.Is(err, os.ErrNotExist)) {
			return fmt.Errorf("set damaged log aside: %w", err)
		}
	}
	return &DamagedError{Dir: dir, Aside: aside, Err: found}
}
