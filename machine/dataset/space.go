package dataset

import (
	"context"
	"fmt"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"ddocker/machine/disk"
)

const (
	blockSize = 4 << 10
	// After so many bytes, a writer looks at the free space, and begins a sync.
	spaceStep = 2 << 20
	syncStep  = 64 << 20
)

// SpaceError is an [ErrNoSpace].
type SpaceError struct {
	// Missing is how much more must be free. It is too small if the disk has filled up on the way.
	Missing disk.Mark

	host, why string
}

// Error names the host.
func (e *SpaceError) Error() string {
	return fmt.Sprintf("%v on host %s: %s", ErrNoSpace, e.host, e.why)
}

// Unwrap returns [ErrNoSpace].
func (e *SpaceError) Unwrap() error { return ErrNoSpace }

// explainFull turns the kernel's errors for a full disk into a [SpaceError].
func (s *Store) explainFull(err error) error {
	if isAny(err, unix.ENOSPC, unix.EDQUOT) {
		return &SpaceError{host: s.cfg.Name, why: "its disk is full, or has no inodes left"}
	}
	return err
}

// padding returns what an entry takes beyond its content.
func padding(size int64) int64 { return blockSize - 1 - (size+blockSize-1)%blockSize }

// budget accounts for what one draft or fetch writes.
type budget struct {
	store    *Store
	at       slot
	purpose  disk.Purpose
	reserved disk.Mark // its part of Store.reserved

	unchecked disk.Mark
	unsynced  int64
	synced    chan error // nil unless a sync has begun
}

// reserve sets space aside until it is spent or released.
func (b *budget) reserve(need disk.Mark) error {
	s := b.store
	space, err := s.cfg.Disks.Space(string(b.at))
	if err != nil {
		return err
	}
	usable := s.cfg.Room.Usable(b.purpose, space)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.reserved == (disk.Mark{}) { // a writer with a reservation does not yield to others
		usable.Bytes -= s.reserved.Bytes
		usable.Files -= s.reserved.Files
	}
	missing := disk.Mark{Bytes: max(need.Bytes-usable.Bytes, 0), Files: max(need.Files-usable.Files, 0)}
	size := func(bytes int64) string { return units.HumanSize(float64(max(bytes, 0))) }
	switch {
	case missing.Bytes > 0 && need.Bytes > 0:
		return &SpaceError{missing, s.cfg.Name, fmt.Sprintf("the dataset needs %s, and only %s can be used", size(need.Bytes), size(usable.Bytes))}
	case missing.Bytes > 0:
		return &SpaceError{missing, s.cfg.Name, fmt.Sprintf("the last %s are reserved for Docker and other copies", size(space.Free))}
	case missing.Files > 0:
		return &SpaceError{missing, s.cfg.Name, fmt.Sprintf("its disk has inodes for only %d more files", max(usable.Files, 0))}
	}
	b.adjust(need.Bytes, need.Files)
	return nil
}

func (b *budget) release(amount disk.Mark) {
	b.store.mu.Lock()
	defer b.store.mu.Unlock()
	b.adjust(-min(amount.Bytes, b.reserved.Bytes), -min(amount.Files, b.reserved.Files))
}

func (b *budget) adjust(bytes, files int64) {
	for _, mark := range []*disk.Mark{&b.reserved, &b.store.reserved} {
		mark.Bytes += bytes
		mark.Files += files
	}
}

// spend counts a write. It fails once the disk is too full, and keeps the disk busy so that the final sync is short.
func (b *budget) spend(ctx context.Context, bytes, files int64) error {
	b.unchecked.Bytes += bytes
	b.unchecked.Files += files
	if max(b.unchecked.Bytes, b.unchecked.Files*blockSize) < spaceStep {
		return nil
	}
	b.release(b.unchecked)
	b.unsynced += b.unchecked.Bytes
	b.unchecked = disk.Mark{}
	if isSyncing := b.synced != nil && len(b.synced) == 0; b.unsynced >= syncStep && !isSyncing {
		if err := b.awaitSync(); err != nil {
			return err
		}
		b.at.touch()
		synced := make(chan error, 1)
		b.synced, b.unsynced = synced, 0
		go func() { synced <- b.store.cfg.Disks.Sync(ctx, b.at.root()) }()
	}
	return b.reserve(disk.Mark{})
}

// awaitSync returns the result of the last early sync, because the kernel reports a failed write only once.
func (b *budget) awaitSync() error {
	if b.synced == nil {
		return nil
	}
	err := <-b.synced
	if b.synced = nil; isAny(err, unix.EIO, unix.ENOSPC, unix.EDQUOT, unix.EROFS) {
		return err
	}
	return nil // the final sync makes up for a cancelled one
}
