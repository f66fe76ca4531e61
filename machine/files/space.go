package files

import (
	"context"
	"fmt"

	"github.com/docker/go-units"

	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// A stage leaves a twentieth of a disk to the engine, but no more than this.
const (
	reservedBytes = 2 << 30
	reservedFiles = 100_000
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
	check := func(size Size) error {
		if layers.Device == data.Device {
			return s.checkSpace(data, size.Bytes(), size.Files)
		}
		if err := s.checkSpace(layers, size.Layer, size.Files); err != nil || size.Volumes == 0 {
			return err
		}
		return s.checkSpace(data, size.Volumes, size.Files)
	}
	if err = check(size); err == nil || stage == "" {
		return err
	}
	r, unread := s.readRecord(stage)
	if unread != nil || r.Installation != nil {
		return err
	}
	for _, p := range partsOf(r.Volumes) {
		has, _ := tree.Measure(ctx, tree.Source{Dir: r.path(r.Generation, p), Shared: true}) // a part may be missing
		size.add(p, -has.Bytes, -has.Files)
	}
	return check(Size{Layer: max(size.Layer, 0), Volumes: max(size.Volumes, 0), Files: max(size.Files, 0)})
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

func (s *Store) checkSpace(space disk.Space, bytes, files int64) error {
	need, spare := bytes+files*tree.FileSpace, space.Free-min(space.Total/20, reservedBytes)
	spareFiles := space.FreeFiles - min(space.TotalFiles/20, reservedFiles)
	switch {
	case spare < 0:
		return fmt.Errorf("%s: %w: the last %s are reserved for Docker", s.cfg.Name, ErrNoSpace, units.HumanSize(float64(space.Free)))
	case need > spare:
		return fmt.Errorf("%s: %w: the files need %s, and only %s can be used", s.cfg.Name, ErrNoSpace, units.HumanSize(float64(need)), units.HumanSize(float64(spare)))
	case space.TotalFiles > 0 && files > spareFiles:
		return fmt.Errorf("%s: %w: it has inodes for only %d more files", s.cfg.Name, ErrNoSpace, max(spareFiles, 0))
	}
	return nil
}

// watchSpace returns a function that fails once the disk of a directory has only the engine's reserve left.
func (s *Store) watchSpace(dir string) func() error {
	return func() error {
		space, err := s.cfg.Disks.Space(dir)
		if err != nil {
			return err
		}
		return s.checkSpace(space, 0, 0)
	}
}
