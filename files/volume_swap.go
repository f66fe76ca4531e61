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

// SwapVolumes exchanges the files of two unused volumes in one step, and returns when that is on the disk. Engines cannot
// rename a volume.
func (s *Store) SwapVolumes(ctx context.Context, a, b string) error {
	first, errFirst := s.cfg.Disks.UnusedVolume(ctx, a)
	second, errSecond := s.cfg.Disks.UnusedVolume(ctx, b)
	if err := errors.Join(errFirst, errSecond); err != nil {
		return err
	}
	if first == "" || second == "" {
		return fmt.Errorf("volume %s or %s is in use", a, b)
	}
	return swap{Staged: first, Target: second}.exchange()
}
