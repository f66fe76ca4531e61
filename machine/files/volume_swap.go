package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ddocker/machine/files/tree"
)

// IsVolumeUnused reports whether a volume exists, has its files on the engine's disk, and no container has it.
func (s *Store) IsVolumeUnused(ctx context.Context, name string) (bool, error) {
	dir, err := s.unusedVolume(ctx, name)
	return dir != "", err
}

// SwapVolumes gives the files of the unused volume a to the empty volume b, and returns when that is on the disk. Engines
// cannot rename a volume.
func (s *Store) SwapVolumes(ctx context.Context, a, b string) error {
	first, errFirst := s.unusedVolume(ctx, a)
	second, errSecond := s.unusedVolume(ctx, b)
	if err := errors.Join(errFirst, errSecond); err != nil {
		return err
	}
	if first == "" || second == "" {
		return fmt.Errorf("volume %s or %s is in use", a, b)
	}
	w := swap{Staged: first, Target: second}
	if err := w.exchange(); !cannotExchange(err) {
		return err
	}
	return s.moveByCopy(ctx, w)
}

// moveByCopy leaves the files in only one of the two directories. A volume with files is never removed unasked, so each
// further try would add another copy.
func (s *Store) moveByCopy(ctx context.Context, w swap) error {
	if err := s.copyTree(ctx, w, w.Staged, w.Target); err != nil {
		return errors.Join(err, clearDir(context.WithoutCancel(ctx), w.Target))
	}
	return clearDir(context.WithoutCancel(ctx), w.Staged)
}

func clearDir(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		err = errors.Join(err, tree.Remove(ctx, filepath.Join(dir, entry.Name())))
	}
	return err
}
