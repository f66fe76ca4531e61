package files

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"ddocker/machine/files/tree"
)

// EmptyVolume removes the files of a volume, unless it is missing or a container has it. An engine that does so itself lists
// no volumes meanwhile. The volume is empty from the first moment on, so a container that gets it meanwhile loses nothing.
// After [ErrMounted] the engine must not remove the volume: it would enter the mount.
func (s *Store) EmptyVolume(ctx context.Context, name string) error {
	dir, err := s.cfg.Disks.UnusedVolume(ctx, name)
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
