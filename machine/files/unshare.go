package files

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// Unshare gives a stage files of its own in place of those that it shares with another. Call it before that one is
// installed, if this one is to stay: the container would write to the shared files. A stage that is not whole needs nothing.
func (s *Store) Unshare(ctx context.Context, stage string) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readWhole(stage)
	if errors.Is(err, ErrIncomplete) {
		return nil
	} else if err != nil {
		return err
	}
	if err = r.prune(ctx); err == nil {
		err = s.copyGeneration(ctx, r)
	}
	if err != nil {
		return errors.Join(s.classify(err), r.prune(ctx))
	}
	r.Generation++
	if err := s.writeRecord(r); err != nil {
		return err
	}
	return r.prune(ctx)
}

// copyGeneration returns when the next generation of a stage is on the disk, as a copy of the present one.
func (s *Store) copyGeneration(ctx context.Context, r *record) error {
	for _, p := range partsOf(r.Volumes) {
		to := tree.Target{Dir: r.path(r.Generation+1, p), Index: r.index(r.Generation+1, p)}
		to.CheckSpace = s.watchSpace(disk.ForLocal, to.Dir)
		if err := os.MkdirAll(filepath.Dir(to.Dir), 0o700); err != nil {
			return err
		}
		if err := tree.Copy(ctx, tree.Source{Dir: r.path(r.Generation, p)}, to); err != nil {
			return err
		}
	}
	return errors.Join(s.cfg.Disks.Sync(ctx, r.Storage.Layers), s.cfg.Disks.Sync(ctx, r.Storage.Data))
}
