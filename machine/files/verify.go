package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"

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
	}
	return sum, nil
}

// Verify checks that a stage has as many files and bytes as its last pass has left. It returns [ErrIncomplete] if the stage
// is gone, and [ErrDamaged] if the numbers differ. Other errors, such as [ErrUncounted], are no verdict. It reads no file, but looks at each.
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
	has, err := r.count(ctx, r.Generation, r.Volumes)
	if err == nil && has.Count != *r.Count {
		return fmt.Errorf("stage %s on %s: %w: it has %d files with %d bytes, and had %d with %d", stage, s.cfg.Name, ErrDamaged, has.Files, has.Length, r.Count.Files, r.Count.Length)
	}
	return err
}
