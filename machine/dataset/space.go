package dataset

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"ddocker/machine/disk"
)

const (
	blockSize = 4 << 10
	// After so many bytes, a writer looks at the free space, and begins a sync.
	spaceStep = 2 << 20
	syncStep  = 64 << 20
)

// explainFull turns the room's refusal, and the kernel's errors for a full disk, into [ErrNoSpace].
func (s *Store) explainFull(err error) error {
	if lack, isLack := errors.AsType[*disk.Lack](err); isLack {
		return fmt.Errorf("%w on host %s: %w", ErrNoSpace, s.cfg.Name, lack)
	}
	if isAny(err, unix.ENOSPC, unix.EDQUOT) {
		return fmt.Errorf("%w on host %s: its disk is full, or has no inodes left", ErrNoSpace, s.cfg.Name)
	}
	return err
}

// padding returns what an entry takes beyond its content.
func padding(size int64) int64 { return blockSize - 1 - (size+blockSize-1)%blockSize }

// budget accounts for what one draft or fetch writes.
type budget struct {
	store *Store
	at    slot
	claim *disk.Claim

	unchecked disk.Mark
	unsynced  int64
	synced    chan error // nil unless a sync has begun
}

// spend counts a write. It fails once the disk is too full, and keeps the disk busy so that the final sync is short.
func (b *budget) spend(ctx context.Context, bytes, files int64) error {
	b.unchecked.Bytes += bytes
	b.unchecked.Files += files
	if max(b.unchecked.Bytes, b.unchecked.Files*blockSize) < spaceStep {
		return nil
	}

	written := b.unchecked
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
	return b.claim.Spend(ctx, string(b.at), written)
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
