package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"

	"ddocker/machine/files/tree"
)

// count returns what a generation of the stage has on the disk.
func (r *record) count(ctx context.Context, generation int, volumes []string) (sum tree.Size, err error) {
	for _, p := range partsOf(volumes) {
		size, err := tree.Measure(ctx, tree.Source{Dir: r.path(generation, p)})
		if err != nil {
			return sum, err
		}
		sum.Files += size.Files
		sum.Length += size.Length
		sum.Unshared += size.Unshared
		sum.HasFiles = sum.HasFiles || size.HasFiles
	}
	return sum, nil
}

// Verify checks that a stage has as many files and bytes as its last pass has left. It returns [ErrIncomplete] if the stage
// is gone, and [ErrDamaged] if the numbers differ or [Store.CheckContent] has found damage. Other errors, such as
// [ErrUncounted], are no verdict. It reads no file, but looks at each.
func (s *Store) Verify(ctx context.Context, stage string) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()
	if _, err := s.Staged(stage); errors.Is(err, errDamaged) {
		return s.incomplete(stage)
	} else if err != nil {
		return err
	}
	r, err := s.readRecord(stage)
	if err != nil || r.Count == nil || r.Installation != nil {
		return cmp.Or(err, ErrUncounted)
	}
	if r.Damage != "" {
		return fmt.Errorf("stage %s on %s: %w: %s", stage, s.cfg.Name, ErrDamaged, r.Damage)
	}
	has, err := r.count(ctx, r.Generation, r.Volumes)
	if err == nil && has.Count != *r.Count {
		return fmt.Errorf("stage %s on %s: %w: it has %d files with %d bytes, and had %d with %d", stage, s.cfg.Name, ErrDamaged, has.Files, has.Length, r.Count.Files, r.Count.Length)
	}
	return err
}

// A check reads about sliceBytes, and more of a copy with many files, so that the walk does not take most of the time.
const sliceBytes, slicePerFile = 256 << 20, 16 << 10

// CheckContent compares the next slice of a backup's stages with their checksums, for [Store.Verify] to report. Bytes is the size
// of the largest stage. It takes no turn while it reads.
func (s *Store) CheckContent(ctx context.Context, stages []string, bytes int64) (err error) {
	var records []*record
	var files int64
	var checked float64
	for _, stage := range stages {
		if r, err := s.readWhole(stage); err == nil && r.Count != nil { // Verify judges the others
			records, files, checked = append(records, r), max(files, r.Count.Files), max(checked, r.Checked)
		}
	}
	share := 1 / float64(1+max(files/tree.SliceFiles, bytes/(sliceBytes+files*slicePerFile)))
	slice := tree.Slice{From: checked, Share: share, Sums: map[uint64]uint64{}}
	for _, r := range records {
		var found error
		for _, p := range partsOf(r.Volumes) {
			found = errors.Join(found, slice.Check(ctx, r.path(r.Generation, p), r.index(r.Generation, p)))
		}
		switch {
		case errors.Is(found, tree.ErrChanged), errors.Is(found, syscall.EIO):
			r.Damage = found.Error()
		case found != nil:
			err = errors.Join(err, found)
			continue
		case share == 1:
			r.Damage = ""
		}
		if share < 1 { // a small backup costs no write
			r.Checked = checked + share
		}
		err = errors.Join(err, s.recordCheck(ctx, r))
	}
	return err
}

// recordCheck stores the result of a check, unless the stage was renewed, installed or dropped meanwhile.
func (s *Store) recordCheck(ctx context.Context, checked *record) error {
	done, err := s.turns.Lock(ctx, checked.stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readWhole(checked.stage)
	if err != nil || r.Generation != checked.Generation || r.Damage == checked.Damage && r.Checked == checked.Checked {
		return err
	}
	r.Damage, r.Checked = checked.Damage, checked.Checked
	return s.writeRecord(r)
}
