package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/internal/crash"
	"ddocker/machine/files/tree"
)

// Pull makes a stage equal to the files of a container or a volume. It returns when the pass is on the disk. What a failed pass has
// received is not sent again, unless it was atomic and has filled the disk.
func (s *Store) Pull(ctx context.Context, pass Pull) (Pulled, error) {
	pulled, err := s.PullTogether(ctx, []Pull{pass})
	return pulled[0], err
}

func (p Pull) volumes() []string {
	if p.From.Volume != "" {
		return []string{volumeRoot}
	}
	return p.Parts.Volumes
}

// sharesFiles reports whether unchanged files stay links to the basis. A container's move copies them at once: [Store.Separate]
// loses the index, so the final pass would read every file.
func (p Pull) sharesFiles() bool { return p.Atomic || p.From.Volume != "" }

// begin checks the source and prepares the stage.
func (in *intake) begin(ctx context.Context) (err error) {
	if in.r, err = in.readRecord(in.pass.Stage); errors.Is(err, errDamaged) {
		return in.occupied(in.pass.Stage)
	} else if err != nil {
		return err
	}
	// InstallVolume has taken the files or none of them, so a volume has nothing to retract.
	if in.r.Installation != nil && in.pass.From.Volume == "" {
		return fmt.Errorf("stage %s on %s is installed in container %s", in.r.stage, in.cfg.Name, in.r.Installation.Container)
	}
	if _, in.before, err = in.describeSource(ctx, in.pass, nil); err != nil {
		return err
	}
	in.pass.From.Container, in.pass.Parts.Volumes = in.before.ID, in.pass.volumes()
	in.trusted = map[part]string{}
	in.generation, err = in.beginPass(ctx, in.r, in.pass)
	return err
}

// commit makes the received generation the one that counts.
func (in *intake) commit(ctx context.Context) error {
	r := in.r
	description, _, err := in.describeSource(ctx, in.pass, &in.before)
	if err != nil {
		return err
	}
	r.Generation, r.Volumes, r.LogDriver, r.Count = in.generation, in.pass.Parts.Volumes, in.logDriver, nil
	if r.Damage = ""; in.pass.Atomic {
		for _, p := range partsOf(r.Volumes) {
			if err := tree.RecordChecksums(ctx, r.path(r.Generation, p), r.index(r.Generation, p), in.trusted[p]); err != nil {
				return err
			}
		}
		count, err := r.count(ctx, r.Generation, r.Volumes)
		if err != nil {
			return err
		}
		r.Count, in.pulled.Empty, in.pulled.Unshared = &count.Count, !count.HasFiles, count.Unshared
	}
	return in.complete(ctx, r, description)
}

// complete records a stage as whole, once its files are on the disk.
func (s *Store) complete(ctx context.Context, r *record, description Description) error {
	for _, home := range r.homes.all() {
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
	r.Description, r.Whole = &description, true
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
	if err := s.openStage(ctx, r, pass); err != nil {
		return 0, err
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

// openStage reads a record again from the engine's present directories, and makes the stage unless it exists.
func (s *Store) openStage(ctx context.Context, r *record, pass Pull) error {
	storage, err := s.askStorage(ctx)
	if err != nil {
		return err
	}
	found, err := s.readRecord(r.stage)
	if err != nil {
		return err
	}
	if err := s.checkVacant(found, pass.Atomic); err != nil {
		return err
	}

	*r = *found
	r.Installation = nil
	hasOtherOwners := r.Storage.Remap != storage.Remap && !r.Whole
	if r.Generation == 0 || hasOtherOwners {
		*r = record{stage: r.stage, Storage: storage, Generation: 1}
		if r.homes, err = s.planHomes(storage, r.stage, pass.Parts.Volumes); err != nil {
			return err
		}
	}
	r.Draft = string(pass.Draft)
	return r.homes.makeMain()
}

// intake writes one generation of a stage.
type intake struct {
	*Store
	r          *record
	generation int
	pass       Pull
	pulled     *Pulled

	before           inspection // of the source, from the beginning
	logDriver        string
	trusted          map[part]string // the indexes by which files were linked without a comparison
	seen, seenBefore []tree.Outcome  // of the last two passes, in the order of the parts
	reading          time.Duration   // of the latest pass, without the log
}

// findBasis returns the record and the part that lend their unchanged files to a part of a pass, or nil.
func (s *Store) findBasis(pass Pull, p part) (*record, part) {
	own, err := s.planHomes(s.findPlaces(placesLife).storage, pass.Stage, pass.volumes())
	if err != nil {
		return nil, p
	}

	seed := pass.Seeds[p.volume]
	if r, err := s.readPart(seed.Stage, seed.part()); err == nil && own.canLink(p, r.homes) {
		return r, seed.part()
	}
	if r, err := s.readPart(pass.Basis, p); err == nil && own.canLink(p, r.homes) {
		return r, p
	}
	return nil, p // all files are sent
}

// setBasis gives a part its basis for the first pass. Later passes have an index of their own.
func (in *intake) setBasis(target *tree.Target, p part) error {
	if in.seenBefore != nil || !in.pass.Atomic && in.r.Description != nil {
		return nil
	}
	basis, lent := in.r, p
	if in.generation == in.r.Generation {
		basis, lent = in.findBasis(in.pass, p)
	}
	if basis == nil || !in.r.homes.canLink(p, basis.homes) {
		return nil
	}
	target.Basis = basis.path(basis.Generation, lent)
	in.r.Checked = basis.Checked
	if in.pass.Atomic && basis.Damage == "" { // a move compares every file too, so that damage never becomes live data
		target.BasisIndex = basis.index(basis.Generation, lent)
		in.trusted[p] = target.BasisIndex
	}
	if in.pass.Atomic || !target.Share || slices.Contains(in.r.Linked, p.name) {
		return nil
	}
	in.r.Linked = append(in.r.Linked, p.name)
	return in.writeRecord(in.r) // before the first link is made
}

func (in *intake) question(pause bool) question {
	from := in.pass.From
	return question{Container: from.Container, Volume: from.Volume, Transfer: from.Transfer, Parts: in.pass.Parts, Remap: in.r.Storage.Remap, Pause: pause}
}

// receive is one pass over all parts.
func (in *intake) receive(ctx context.Context) error {
	q := in.question(false)
	from, err := in.connect(ctx, in.pass.From.Node, q)
	if err != nil {
		return err
	}
	defer from.Close()
	in.logDriver = from.logDriver
	return in.receiveParts(ctx, from, q.parts())
}

func (in *intake) receiveParts(ctx context.Context, from *stream, parts []part) error {
	container, began := in.pass.From.Container, time.Now()
	in.seenBefore, in.seen = in.seen, make([]tree.Outcome, len(parts))
	for i, p := range parts {
		target := in.targetOf(in.r, in.generation, p, in.pass.purpose(in.pass.From.Node == in.cfg.Self))
		target.Origin, target.Share, target.Report, target.Outcome = container, in.pass.sharesFiles(), in.report, &in.seen[i]
		if err := in.setBasis(&target, p); err != nil {
			return err
		}
		if err := tree.Receive(ctx, from, target); err != nil && p.volume == volumeRoot {
			return fmt.Errorf("copy volume %s to %s: %w", in.pass.From.Volume, in.cfg.Name, err)
		} else if err != nil {
			return fmt.Errorf("copy the files of container %.12s to %s: %w", container, in.cfg.Name, p.explain(err))
		}
		if p.name != partLog {
			in.reading = time.Since(began)
		}
	}
	return nil
}

func (in *intake) report(bytes int64) {
	if in.pulled.Bytes += bytes; in.pass.Report != nil {
		in.pass.Report(in.pulled.Bytes)
	}
}
