package consensus

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// Disk simulates the disk under stores in memory, for tests. It can be full or slow, and the clock of its
// machine can be wrong. Its methods may be called from any goroutine.
type Disk struct {
	full      atomic.Bool
	off, slow atomic.Int64
}

// Slow sets how long it takes to write entries or a vote.
func (d *Disk) Slow(by time.Duration) { d.slow.Store(int64(by)) }

// Fill makes the disk full, or makes room on it again.
func (d *Disk) Fill(full bool) { d.full.Store(full) }

// SetClock sets how far the machine's clock is ahead of the true time; a negative value means
// behind. As a leader, the machine stamps new log entries with that clock.
func (d *Disk) SetClock(ahead time.Duration) { d.off.Store(int64(ahead)) }

func (d *Disk) space(file string) error {
	if d.full.Load() {
		return fmt.Errorf("write %s: %w", file, syscall.ENOSPC)
	}
	return nil
}

// NewStoresOn returns empty stores in memory on the disk d.
func NewStoresOn(d *Disk) *Stores {
	return d.under(NewStores())
}

func (d *Disk) under(s *Stores) *Stores {
	copy := s.copy
	s.copy = func() *Stores { return d.under(copy()) }
	s.log, s.stable = diskLog{s.log, d}, diskStable{s.stable, d}
	return s
}

type diskLog struct {
	raft.LogStore
	disk *Disk
}

// StoreLogs applies the machine's clock to the entries that it appends as leader. These are the
// ones stamped with the current time; all others come from another leader.
func (l diskLog) StoreLogs(entries []*raft.Log) error {
	if err := l.disk.space(logFile); err != nil {
		return err
	}
	now := time.Now()
	for _, e := range entries {
		if e.AppendedAt.Equal(now) {
			e.AppendedAt = now.Add(time.Duration(l.disk.off.Load()))
		}
	}
	time.Sleep(time.Duration(l.disk.slow.Load()))
	return l.LogStore.StoreLogs(entries)
}

// StoreLog stores one entry.
func (l diskLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

type diskStable struct {
	raft.StableStore
	disk *Disk
}

// Set stores a vote.
func (s diskStable) Set(key, val []byte) error {
	if err := s.disk.space(logFile); err != nil {
		return err
	}
	time.Sleep(time.Duration(s.disk.slow.Load()))
	return s.StableStore.Set(key, val)
}

// SetUint64 stores a term.
func (s diskStable) SetUint64(key []byte, val uint64) error {
	if err := s.disk.space(logFile); err != nil {
		return err
	}
	return s.StableStore.SetUint64(key, val)
}
