package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/go-units"

	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// CheckSpace returns an error unless this host can install files, and has space for a stage of that size. What the stage
// has already counts as space. Stage may be empty.
func (s *Store) CheckSpace(ctx context.Context, stage string, size Size) error {
	storage, err := s.cfg.Disks.Storage(ctx)
	if err == nil && size.Remap != nil {
		err = checkRemap(storage.Remap, *size.Remap)
	}
	if err != nil {
		return s.classify(err)
	}
	layers, err := s.cfg.Disks.Space(storage.Layers)
	if err != nil {
		return err
	}
	data, err := s.cfg.Disks.Space(storage.Data)
	if err != nil {
		return err
	}
	purpose := purposeOf(size.IsLocal)
	check := func(size Size) error {
		if layers.Device == data.Device {
			return s.checkSpace(purpose, data, size.Bytes(), size.Files)
		}
		if err := s.checkSpace(purpose, layers, size.Layer, size.Files); err != nil || size.Volumes == 0 {
			return err
		}
		return s.checkSpace(purpose, data, size.Volumes, size.Files)
	}
	if err = check(size); err == nil || stage == "" {
		return err
	}
	r, unread := s.readRecord(stage)
	if unread != nil {
		return err
	}
	for _, p := range partsOf(r.Volumes) {
		size.subtract(ctx, r, p)
	}
	return check(sumOf([]Size{size}))
}

// CheckSpaceFor is [Store.CheckSpace] for passes from one node, with a size for each. What they can link counts as space.
func (s *Store) CheckSpaceFor(ctx context.Context, passes []Pull, sizes []Size) error {
	if err := s.CheckSpace(ctx, "", sumOf(sizes)); !errors.Is(err, ErrNoSpace) {
		return err
	}
	sizes = slices.Clone(sizes)
	for i, pass := range passes {
		for _, p := range partsOf(pass.volumes()) {
			r, lent := s.findBasis(pass, p)
			if r == nil || !pass.sharesFiles() {
				r, _ = s.readRecord(pass.Stage) // an earlier pass may have left files
				lent = p
			}
			sizes[i].subtract(ctx, r, lent)
		}
	}
	return s.CheckSpace(ctx, "", sumOf(sizes))
}

// subtract takes off what a part of a stage has. The record may be nil.
func (s *Size) subtract(ctx context.Context, r *record, p part) {
	if r != nil && r.Generation > 0 && r.Installation == nil {
		has, _ := tree.Measure(ctx, tree.Source{Dir: r.path(r.Generation, p), Shared: true}) // a part may be missing
		s.add(p, -has.Bytes, -has.Files)
	}
}

// sumOf adds sizes from one node. Negative numbers count as 0.
func sumOf(sizes []Size) (sum Size) {
	for _, size := range sizes {
		sum.Layer += max(size.Layer, 0)
		sum.Volumes += max(size.Volumes, 0)
		sum.Files += max(size.Files, 0)
		sum.Remap, sum.IsLocal = cmp.Or(sum.Remap, size.Remap), size.IsLocal
	}
	return sum
}

// CheckSpaceOn is [Store.CheckSpace] for a new stage on any node.
func (s *Store) CheckSpaceOn(ctx context.Context, node string, size Size) error {
	if node == s.cfg.Self {
		return s.CheckSpace(ctx, "", size)
	}
	return s.call(ctx, node, pathSpace, callTimeout, size, &struct{}{})
}

func (s *Size) add(p part, bytes, files int64) {
	if s.Files += files; p.volume == "" {
		s.Layer += bytes
	} else {
		s.Volumes += bytes
	}
}

func purposeOf(isLocal bool) disk.Purpose {
	if isLocal {
		return disk.ForLocal
	}
	return disk.ForFiles
}

func (s *Store) checkSpace(purpose disk.Purpose, space disk.Space, bytes, files int64) error {
	need, usable := bytes+files*tree.FileSpace, s.cfg.Room.Usable(purpose, space)
	switch {
	case usable.Bytes < 0:
		return &SpaceError{need - usable.Bytes, fmt.Errorf("%s: %w: the last %s are reserved for Docker", s.cfg.Name, ErrNoSpace, units.HumanSize(float64(space.Free)))}
	case need > usable.Bytes:
		return &SpaceError{need - usable.Bytes, fmt.Errorf("%s: %w: the files need %s, and only %s can be used", s.cfg.Name, ErrNoSpace, units.HumanSize(float64(need)), units.HumanSize(float64(usable.Bytes)))}
	case files > usable.Files:
		return fmt.Errorf("%s: %w: it has inodes for only %d more files", s.cfg.Name, ErrNoSpace, max(usable.Files, 0))
	}
	return nil
}

// watchSpace returns a function that fails once the disk of a directory has no room left for the purpose.
func (s *Store) watchSpace(purpose disk.Purpose, dir string) func() error {
	return func() error {
		space, err := s.cfg.Disks.Space(dir)
		if err != nil {
			return err
		}
		return s.checkSpace(purpose, space, 0, 0)
	}
}

// SpaceError is an [ErrNoSpace] of this host that says how many bytes are lacking at least.
type SpaceError struct {
	Lack int64
	error
}

// Unwrap returns the error with the message.
func (e *SpaceError) Unwrap() error { return e.error }
