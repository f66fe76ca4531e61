package files

import "context"

// MoveByCopy is what SwapVolumes does on a file system that cannot exchange directories.
func (s *Store) MoveByCopy(ctx context.Context, from, to string) error {
	return s.moveByCopy(ctx, swap{Staged: from, Target: to})
}
