package files

import "context"

// PullTogether makes atomic passes from one node that show one moment: all are repeated until none finds a change, and one
// pause covers all. The results are in the order of the passes.
func (s *Store) PullTogether(ctx context.Context, passes []Pull) ([]Pulled, error) {
	return nil, ErrUnsupported
}
