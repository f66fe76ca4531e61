package files

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
)

// An engine whose disk is full can neither rename a container nor change its restart policy, and a move needs both. So some
// files hold space for that. There are several, because what has filled the disk takes each piece that is freed.
const (
	dirBallast    = "ddocker-ballast"
	ballastPieces = 8
	ballastPiece  = 512 << 10 // bytes
)

// KeepBallast makes the pieces that are missing, unless the disk is nearly full. It costs nothing while all are there.
func (s *Store) KeepBallast(ctx context.Context) error {
	if !s.cfg.Ballast || s.ballasted.Swap(true) {
		return nil
	}
	err := s.makeBallast(ctx)
	if _, never := errors.AsType[*engine.OutOfReachError](err); err == nil || never {
		return nil
	}
	s.ballasted.Store(false)
	return err
}

func (s *Store) makeBallast(ctx context.Context) error {
	storage, err := s.cfg.Disks.Storage(ctx)
	if err != nil {
		return err
	}
	space, err := s.cfg.Disks.Space(storage.Data)
	if err != nil {
		return err
	}
	dir := filepath.Join(storage.Data, dirBallast)
	if err = s.checkSpace(disk.ForLocal, space, ballastPieces*ballastPiece, ballastPieces); err == nil {
		err = makeDir(dir)
	}
	for i := 0; i < ballastPieces && err == nil; i++ {
		err = allocate(filepath.Join(dir, strconv.Itoa(i)), ballastPiece)
	}
	return err
}

func allocate(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(os.NewSyscallError("fallocate", unix.Fallocate(int(f.Fd()), 0, 0, size)), f.Close())
}

// FreeBallast removes one piece, and reports whether there was one.
func (s *Store) FreeBallast(ctx context.Context) bool {
	if !s.cfg.Ballast {
		return false
	}
	storage, err := s.cfg.Disks.Storage(ctx)
	if err != nil {
		return false
	}
	dir := filepath.Join(storage.Data, dirBallast)
	defer os.Remove(dir) // if it is empty
	for i := range ballastPieces {
		if os.Remove(filepath.Join(dir, strconv.Itoa(i))) == nil {
			s.ballasted.Store(false)
			return true
		}
	}
	return false
}
