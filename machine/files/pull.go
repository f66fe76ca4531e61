package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/internal/crash"
	"ddocker/machine/files/tree"
)

// Pull makes a stage equal to the files of a container or a volume. It returns when the pass is on the disk. What a failed pass has
// received is not sent again, unless it was atomic and has filled the disk.
func (s *Store) Pull(ctx context.Context, pass Pull) (pulled Pulled, err error) {
	done, err := s.turns.Lock(ctx, pass.Stage)
	if err != nil {
		return pulled, err
	}
	defer done()
	err = s.pull(ctx, pass, &pulled)
	return pulled, s.classify(err)
}

func (s *Store) pull(ctx context.Context, pass Pull, pulled *Pulled) error {
	r, err := s.readRecord(pass.Stage)
	if err != nil {
		return err
	}
	if pass.From.Volume != "" { // InstallVolume has taken the files or none of them, so there is nothing to retract
		pass.Parts, r.Installation = Parts{[]string{volumeRoot}}, nil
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
	into := &intake{Store: s, r: r, generation: generation, pass: pass, pulled: pulled}
	err = into.fill(ctx)
	if generation != r.Generation && errors.Is(s.classify(err), ErrNoSpace) { // otherwise the disk would stay full, also for the next pass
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
		if !exists(home) { // a volume has nothing among the layers
			continue
		}
		if err := s.cfg.Disks.Sync(ctx, home); err != nil {
			return err
		}
	}
	if err := s.reach(ctx, crash.MigrateReceived); err != nil {
		return err
	}
	r.Generation, r.Volumes, r.LogDriver, r.Description, r.Whole = generation, pass.Parts.Volumes, into.logDriver, &description, true
	r.Count = into.count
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
	if pass.From.Volume != "" {
		return s.describeVolume(ctx, pass.From, before)
	}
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

// intake writes one generation of a stage.
type intake struct {
	*Store
	r          *record
	generation int
	pass       Pull
	pulled     *Pulled

	logDriver string
	count     *tree.Count   // nil unless the pass is atomic
	reading   time.Duration // of the latest pass, without the log
	pausing   bool          // the pass asks for a pause
}

// fill receives the files, for an atomic pass repeatedly.
func (in *intake) fill(ctx context.Context) error {
	began := time.Now()
	first, err := in.receive(ctx, in.findBasis())
	if err != nil || !in.pass.Atomic {
		return err
	}
	repeat := func() (outcomes, error) { return in.receive(ctx, nil) }
	if in.pulled.Change, err = repeatUntilUnchanged(ctx, in.pass.Parts.Volumes, first, time.Since(began), repeat); err != nil {
		return err
	}
	if in.pulled.Change != nil && in.pass.Pause {
		if err := in.receivePaused(ctx); err != nil {
			return err
		}
	}
	count, err := in.r.count(ctx, in.generation, in.pass.Parts.Volumes)
	in.count = &count
	return err
}

// findBasis returns the record whose generation lends its unchanged files, or nil.
func (in *intake) findBasis() *record {
	if in.generation != in.r.Generation {
		return in.r
	}
	if basis, err := in.readWhole(in.pass.Basis); err == nil && basis.Storage == in.r.Storage {
		return basis
	}
	return nil // all files are sent
}

// receive is one pass over all parts. Basis may be nil.
func (in *intake) receive(ctx context.Context, basis *record) (outcomes, error) {
	container, parts := in.pass.From.Container, partsOf(in.pass.Parts.Volumes)
	from, err := in.connect(ctx, in.pass.From.Node, question{container, in.pass.From.Volume, in.pass.From.Transfer, in.pass.Parts, in.r.Storage.Remap, in.pausing})
	if err != nil {
		return nil, err
	}
	defer from.Close()
	if in.pausing {
		parts = withoutLog(parts)
	}
	began, seen := time.Now(), make(outcomes, len(parts))
	for i, p := range parts {
		target := tree.Target{Dir: in.r.path(in.generation, p), Index: in.r.index(in.generation, p), Origin: container, Report: in.report, Outcome: &seen[i]}
		target.CheckSpace = in.watchSpace(purposeOf(in.pass.From.Node == in.cfg.Self), target.Dir)
		if basis != nil {
			target.Basis, target.BasisIndex = basis.path(basis.Generation, p), basis.index(basis.Generation, p)
		}
		if err := tree.Receive(ctx, from, target); err != nil && p.volume == volumeRoot {
			return nil, fmt.Errorf("copy volume %s to %s: %w", in.pass.From.Volume, in.cfg.Name, err)
		} else if err != nil {
			return nil, fmt.Errorf("copy the files of container %.12s to %s: %w", container, in.cfg.Name, p.explain(err))
		}
		if p.name != partLog {
			in.reading = time.Since(began)
		}
	}
	in.logDriver = from.logDriver
	if in.pausing {
		return seen, in.askVerdict(from)
	}
	return seen, nil
}

func (in *intake) report(bytes int64) {
	if in.pulled.Bytes += bytes; in.pass.Report != nil {
		in.pass.Report(in.pulled.Bytes)
	}
}
