package dataset

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
)

// MeasureLayers returns what the changes in scratch mounts take, by placement. DataDir is the engine's directory. What cannot be
// read counts as nothing.
func MeasureLayers(ctx context.Context, dataDir string) map[string]disk.Mark {
	dir := filepath.Join(dataDir, dirRoot, dirScratch)
	entries, _ := os.ReadDir(dir)

	used := map[string]disk.Mark{}
	for _, entry := range entries {
		if link, isReady := engine.ParseDataLinkName(entry.Name()); isReady {
			changes := layer(filepath.Join(dir, entry.Name())).measure(ctx)
			used[link.Placement] = used[link.Placement].Plus(changes)
		}
	}
	return used
}

// measure counts blocks, because a file whose mode alone has changed has its whole size in the layer, but no content.
func (at layer) measure(ctx context.Context) (used disk.Mark) {
	const blockSize = 512
	_ = filepath.WalkDir(string(at.upper()), func(_ string, entry fs.DirEntry, err error) error { // only ctx ends it early
		if err != nil {
			return nil // it was removed meanwhile
		}
		if info, err := entry.Info(); err == nil {
			used = used.Plus(disk.Mark{Bytes: info.Sys().(*syscall.Stat_t).Blocks * blockSize, Files: 1})
		}
		return ctx.Err()
	})
	return used
}
