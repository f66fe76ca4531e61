package files

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"ddocker/internal/durable"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// unusedVolume returns the directory of a volume that no container has. It returns "" for any other volume, for one that is
// missing, and for a placeholder.
func (s *Store) unusedVolume(ctx context.Context, name string) (dir string, err error) {
	v, err := s.cfg.Disks.Volume(ctx, name)
	if engine.IsNotFound(err) || errors.Is(err, engine.ErrMountedVolume) {
		return "", nil
	} else if err != nil || len(v.Users) > 0 || volumeDir(v.Dir).isPlaceholder() {
		return "", err
	}
	return v.Dir, nil
}

// EmptyVolume removes the files of a volume, unless it is missing or a container has it. An engine that does so itself lists
// no volumes meanwhile. The volume is empty from the first moment on, so a container that gets it meanwhile loses nothing.
// After [ErrMounted] the engine must not remove the volume: it would enter the mount.
func (s *Store) EmptyVolume(ctx context.Context, name string) error {
	dir, err := s.unusedVolume(ctx, name)
	if dir == "" {
		return err
	}
	gone := dir + ".ddocker-gone"
	if err = tree.Remove(ctx, gone); err == nil { // a crash may have left it
		err = os.Mkdir(gone, 0o755)
	}
	if err == nil {
		err = errors.Join(swap{Staged: gone, Target: dir}.exchange(), tree.Remove(ctx, gone))
	}
	if errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("%w: %w", ErrMounted, err)
	}
	return err
}

// KeepAsBasis moves the files of a volume that has left this host into a stage, from which a pass can borrow. It takes those
// that are sealed for the transfer, or with 0 those of an unused volume. A stage that is whole stays as it is.
func (s *Store) KeepAsBasis(ctx context.Context, stage, name string, transfer uint64) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readRecord(stage)
	if err != nil || r.Whole && r.hasParts() {
		return err
	}
	if _, err := s.beginPass(ctx, r, Pull{Parts: Parts{[]string{volumeRoot}}}); err != nil {
		return err
	}
	// Write the record before moving the files, so that the stage exists as soon as they are gone from the volume.
	r.Whole, r.Description = true, &Description{}
	if err := s.writeRecord(r); err != nil {
		return err
	}
	kept := r.path(r.Generation, partsOf(r.Volumes)[0])
	return s.changeVolume(ctx, name, func(v engine.Volume) error {
		switch dir := volumeDir(v.Dir); {
		case transfer != 0:
			return durable.Replace(kept, dir.beside(suffixSealed, transfer))
		case len(v.Users) > 0 || dir.isPlaceholder() || dir.hasMounts():
			return s.volumeError(name, ErrInUse)
		}
		return errors.Join(makeDir(kept), swap{Staged: kept, Target: v.Dir}.exchange())
	})
}
