package files_test

import (
	"context"
	"path/filepath"
	"testing"

	"ddocker/machine/disk"
	"ddocker/machine/files"
	"ddocker/machine/files/filestest"
)

func tryReserve(ctx context.Context, s *files.Store, passes []files.Pull, sizes []files.Size) error {
	release, err := s.Reserve(ctx, passes, sizes)
	if err == nil {
		release()
	}
	return err
}

// oneLargeDisk has a terabyte for one of the engine's directories, and a small, short disk for the others.
type oneLargeDisk struct {
	*filestest.Disks
	name string
}

func (d oneLargeDisk) Space(dir string) (disk.Space, error) {
	if filepath.Base(dir) == d.name {
		return disk.Space{Device: 1, Free: 1 << 40, Total: 1 << 40}, nil
	}
	return disk.Space{Device: 2, Free: 6 << 20, Total: 100 << 20}, nil
}

func TestSpaceIsClaimedOnTheDiskThatGetsTheBytes(t *testing.T) {
	const large = 600 << 30
	sizes := map[string]files.Size{
		"layers":  {Layer: large, Files: 1000, LayerFiles: 1000},
		"volumes": {Volumes: large, Files: 1000},
		"data":    {Layer: large, Log: large},
	}

	for name, fitting := range sizes {
		ctx, dir := t.Context(), t.TempDir()
		s := files.New(files.Config{Dir: filepath.Join(dir, "stages"), Disks: oneLargeDisk{filestest.NewDisks(nil, filepath.Join(dir, "data")), name}})
		for other, size := range sizes {
			if err := s.CheckSpace(ctx, size); (err == nil) != (other == name) {
				t.Errorf("files for %s, with a large disk for %s: %v", other, name, err)
			}
		}

		release, err := s.Reserve(ctx, []files.Pull{{Stage: "first"}}, []files.Size{fitting})
		must(t, err)
		checkIs(t, s.CheckSpace(ctx, fitting), files.ErrNoSpace)
		release()
		must(t, s.CheckSpace(ctx, fitting))
	}
}
