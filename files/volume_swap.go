package files

import (
	"context"
	"errors"
	"fmt"
)

// IsVolumeUnused reports whether a volume exists, has its files on the engine's disk, and no container has it.
func (s *Store) IsVolumeUnused(ctx context.Context, name string) (bool, error) {
	dir, err := s.cfg.Disks.UnusedVolume(ctx, name)
	return dir != "", err
}

// SwapVolumes gives the files of the unused volume a to the empty volume b, and returns when that is on the disk. Engines
// cannot rename a volume. If the two cannot be exchanged in one step, a keeps its files.
func (s *Store) SwapVolumes(ctx context.Context, a, b string) error {
	first, errFirst := s.cfg.Disks.UnusedVolume(ctx, a)
	second, errSecond := s.cfg.Disks.UnusedVolume(ctx, b)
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
	return s.copyTree(ctx, w, first, second)
}
