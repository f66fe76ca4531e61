package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// Unshare gives a stage files of its own in place of those that it shares with another. Call it before that one is
// installed, if this one is to stay: the container would write to the shared files. A stage that is not whole needs nothing.
func (s *Store) Unshare(ctx context.Context, stage string) error {
	return s.unshare(ctx, stage, func(r *record) []part { return partsOf(r.Volumes) })
}

// Separate gives a stage files of its own in place of those that it shares with restore points.
func (s *Store) Separate(ctx context.Context, stage string) error {
	err := s.unshare(ctx, stage, func(r *record) []part {
		return slices.DeleteFunc(partsOf(r.Volumes), func(p part) bool { return !slices.Contains(r.Linked, p.name) })
	})
	if errors.Is(err, ErrNoSpace) {
		return fmt.Errorf(`%w (the restore points there need their own files: see "ddocker system df")`, err)
	}
	return err
}

// IsLinked reports whether a stage, which may be installed, shares files with restore points. These must be given up before
// anything writes to the files.
func (s *Store) IsLinked(stage string) (bool, error) {
	r, err := s.readRecord(stage)
	return err == nil && len(r.Linked) > 0, err
}

func (s *Store) unshare(ctx context.Context, stage string, sharedParts func(*record) []part) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readWhole(stage)
	if errors.Is(err, ErrIncomplete) {
		return nil
	} else if err != nil || len(sharedParts(r)) == 0 {
		return err
	}
	if err = r.prune(ctx); err == nil {
		err = s.copyGeneration(ctx, r, sharedParts(r))
	}
	if err != nil {
		return errors.Join(s.classify(err), r.prune(ctx))
	}
	r.Generation, r.Linked = r.Generation+1, nil
	if err := s.writeRecord(r); err != nil {
		return err
	}
	return r.prune(ctx)
}

// copyGeneration returns when the next generation of a stage is on the disk, with copies of the shared parts.
func (s *Store) copyGeneration(ctx context.Context, r *record, shared []part) error {
	release, err := s.reserveCopy(ctx, r, shared)
	if err != nil {
		return err
	}
	defer release()

	for _, p := range partsOf(r.Volumes) {
		to := s.targetOf(r, r.Generation+1, p, disk.ForLocal)
		fill := linkTree
		if slices.Contains(shared, p) {
			fill = tree.Copy
		}
		if err := os.MkdirAll(filepath.Dir(to.Dir), 0o700); err != nil {
			return err
		}
		if err := fill(ctx, tree.Source{Dir: r.path(r.Generation, p)}, to); err != nil {
			return err
		}
	}
	return s.syncStorage(ctx, r.Storage)
}
