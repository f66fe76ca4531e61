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

// An engine whose disk is full cannot start or rename a container, read its files, or remove an image. So some files hold
// space and inodes for that. There are several pieces, because what has filled the disk takes each piece that is freed.
const (
	dirBallast     = "ddocker-ballast"
	ballastPieces  = 8
	ballastPiece   = 512 << 10 // bytes
	pieceInodes    = 24        // empty files beside each piece
	piecesForMoves = 2         // which [Store.MakeRoom] leaves

	trialBytes = ballastPiece / 4
	trialFiles = pieceInodes / 2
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
	root, err := s.locateEngine(ctx)
	if err != nil {
		return err
	}
	request := disk.Request{Purpose: disk.ForLocal, Needs: []disk.Need{needOf(root, ballastPieces*ballastPiece, ballastPieces)}}
	dir := filepath.Join(root, dirBallast)
	if err = s.explainLack(s.cfg.Room.CheckFree(request)); err == nil {
		err = makeDir(dir)
	}
	for i := 0; i < ballastPieces && err == nil; i++ {
		err = makePiece(filepath.Join(dir, strconv.Itoa(i)))
	}
	return err
}

// locateEngine returns the engine's data directory. It asks each time, because an administrator may have moved the directory.
func (s *Store) locateEngine(ctx context.Context) (string, error) {
	storage, err := s.cfg.Disks.Storage(ctx)
	if err == nil {
		s.engineDir.Store(&storage.Data)
	}
	return storage.Data, err
}

func makePiece(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(os.NewSyscallError("fallocate", unix.Fallocate(int(f.Fd()), 0, 0, ballastPiece)), f.Close())
	for i := 0; i < pieceInodes && err == nil; i++ {
		err = os.WriteFile(path+"."+strconv.Itoa(i), nil, 0o600)
	}
	return err
}

// MakeRoom frees a piece of the ballast if the engine's disk is too full for a small request.
func (s *Store) MakeRoom(ctx context.Context) {
	if s.cfg.Ballast && !s.ballasted.Load() && s.engineDir.Load() == nil {
		s.locateEngine(ctx) // the agent may have just started; after an error there is nothing to free
	}
	root := s.engineDir.Load()
	if root == nil {
		return
	}

	err := tryAllocating(*root)
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		s.freePiece(*root, ballastPieces-piecesForMoves)
	}
}

// tryAllocating briefly takes the bytes and inodes that the engine needs for a request. The reported free space does not tell
// whether that works: XFS refuses new files with some hundred KiB free, and btrfs when only its metadata is full.
func tryAllocating(dir string) error {
	for range trialFiles {
		fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600) // nameless, so a crash leaves nothing
		if err != nil {
			return err
		}
		defer unix.Close(fd)

		if err := unix.Fallocate(fd, 0, 0, trialBytes/trialFiles); err != nil {
			return err
		}
	}
	return nil
}

// FreeBallast removes one piece, and reports whether there was one.
func (s *Store) FreeBallast(ctx context.Context) bool {
	if !s.cfg.Ballast {
		return false
	}
	root, err := s.locateEngine(ctx)
	return err == nil && s.freePiece(root, ballastPieces)
}

// freePiece removes a piece whose number is below the limit, and reports whether there was one.
func (s *Store) freePiece(root string, limit int) bool {
	dir := filepath.Join(root, dirBallast)
	defer os.Remove(dir) // if it is empty
	for piece := range limit {
		path := filepath.Join(dir, strconv.Itoa(piece))
		if os.Remove(path) != nil {
			continue
		}
		for i := range pieceInodes {
			os.Remove(path + "." + strconv.Itoa(i)) // a piece of an older release has none
		}
		s.ballasted.Store(false)
		return true
	}
	return false
}
