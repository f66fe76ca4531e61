package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/containerd/errdefs"

	"ddocker/crash"
	"ddocker/files/tree"
)

// Pull makes a stage equal to the files of a container. It returns when the pass is on the disk, with the bytes of files
// that it has received, also after an error. What a failed pass has received is not sent again, unless it was atomic and has
// filled the disk.
func (s *Store) Pull(ctx context.Context, pass Pull) (bytes int64, err error) {
	done, err := s.takeTurn(ctx, pass.Stage)
	if err != nil {
		return 0, err
	}
	defer done()
	err = s.pull(ctx, pass, func(n int64) {
		if bytes += n; pass.Report != nil {
			pass.Report(bytes)
		}
	})
	return bytes, s.classify(err)
}

func (s *Store) pull(ctx context.Context, pass Pull, report func(int64)) error {
	r, err := s.readRecord(pass.Stage)
	if err != nil {
		return err
	}
	if r.Installation != nil {
		return fmt.Errorf("stage %s on %s is installed in container %s", r.stage, s.cfg.Name, r.Installation.Container)
	}
	_, before, err := s.describeSource(ctx, pass, nil)
	if err != nil {
		return err
	}
	pass.From.Container = before.ID
	generation, err := s.beginPass(ctx, r, pass)
	if err != nil {
		return err
	}
	logDriver, err := s.receive(ctx, r, generation, pass, report)
	if generation != r.Generation && errors.Is(s.classify(err), ErrNoRoom) { // otherwise the disk would stay full, also for the next pass
		err = errors.Join(err, r.prune(ctx))
	}
	if err != nil {
		return err
	}
	description, _, err := s.describeSource(ctx, pass, &before)
	if err != nil {
		return err
	}
	for _, home := range r.homes() {
		if err := s.cfg.Disks.Sync(ctx, home); err != nil {
			return err
		}
	}
	if err := s.reach(ctx, crash.MigrateReceived); err != nil {
		return err
	}
	r.Generation, r.Volumes, r.LogDriver, r.Description, r.Whole = generation, pass.Parts.Volumes, logDriver, &description, true
	if err := s.writeRecord(r); err != nil {
		return err
	}
	s.cfg.Crash.At(crash.MigrateRecorded)
	r.prune(ctx) // the pass counts; Install and the next pass try again
	return nil
}

// describeSource describes the container of a pass, and checks that its files can be trusted. After the pass, before is
// its inspection from the beginning.
func (s *Store) describeSource(ctx context.Context, pass Pull, before *inspection) (Description, inspection, error) {
	d, err := s.Describe(ctx, pass.From)
	if err != nil {
		return d, inspection{}, err
	}
	in, err := readInspection(d.Inspection)
	switch {
	case err != nil:
	case in.State.Status == "removing" || in.State.Status == "dead": // it may have lost some of them
		err = &kindError{fmt.Sprintf("container %.12s is being removed", in.ID), errdefs.ErrNotFound}
	case pass.Final && (in.State.Running || before != nil && before.State != in.State):
		err = fmt.Errorf("copy the last changes of container %.12s: %w", in.ID, ErrRunning)
	}
	return d, in, err
}

// beginPass returns the generation that a pass writes, and makes its directories. From then on a crash leaves a record
// that is true.
func (s *Store) beginPass(ctx context.Context, r *record, pass Pull) (generation int, err error) {
	storage, err := s.cfg.Disks.Storage(ctx)
	if err != nil {
		return 0, err
	}
	if r.Generation > 0 && r.Storage != storage && !(pass.Atomic && r.Whole && r.hasParts()) {
		if err := r.removeHomes(ctx); err != nil {
			return 0, err
		}
		r.Generation = 0
	}
	if r.Generation == 0 {
		*r = record{stage: r.stage, Storage: storage, Generation: 1}
	}
	if r.Description != nil && !r.hasParts() {
		r.Description, r.Whole = nil, false
	}
	generation, indexed := r.Generation, r.Whole
	if pass.Atomic && r.Whole {
		generation, indexed = generation+1, false
	} else {
		r.Whole, r.Volumes = false, pass.Parts.Volumes
		if err := s.writeRecord(r); err != nil {
			return 0, err
		}
		if err := r.prune(ctx); err != nil {
			return 0, err
		}
	}
	for _, p := range partsOf(pass.Parts.Volumes) {
		if err := os.MkdirAll(filepath.Dir(r.path(generation, p)), 0o700); err != nil {
			return 0, err
		}
		if !indexed { // the index may speak of bytes that have not reached the disk
			if err := os.Remove(r.index(generation, p)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return 0, err
			}
		}
	}
	return generation, nil
}

func (s *Store) receive(ctx context.Context, r *record, generation int, pass Pull, report func(int64)) (logDriver string, err error) {
	from, err := s.connect(ctx, pass.From.Node, question{pass.From.Container, pass.Parts, r.Storage.Remap})
	if err != nil {
		return "", err
	}
	defer from.Close()
	for _, p := range partsOf(pass.Parts.Volumes) {
		target := tree.Target{Dir: r.path(generation, p), Index: r.index(generation, p), Origin: pass.From.Container, Report: report}
		target.CheckRoom = s.watchRoom(target.Dir)
		if generation != r.Generation {
			target.Basis, target.BasisIndex = r.path(r.Generation, p), r.index(r.Generation, p)
		}
		if err := tree.Receive(ctx, from, target); err != nil {
			return "", fmt.Errorf("copy the files of container %.12s to %s: %w", pass.From.Container, s.cfg.Name, p.explain(err))
		}
	}
	return from.logDriver, nil
}
