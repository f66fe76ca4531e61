package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/docker/docker/api/types/system"

	"ddocker/machine/disk"
)

// DataDirs returns the directories that may be on disks of their own. Some may not exist, and a remote engine has none.
// Unlike [Engine.Storage], it works with every storage driver, and without root.
func (e *Engine) DataDirs(ctx context.Context) ([]disk.Dir, error) {
	if !e.local {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.lastingInfo(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask engine for its directories: %w", err)
	}
	root := info.DockerRootDir
	dirs := []disk.Dir{{Path: root}, {Path: filepath.Join(root, "volumes")}, {Path: filepath.Join(root, "containers")}}
	for _, path := range listImageDirs(ctx, info) {
		dirs = append(dirs, disk.Dir{Path: path, HasImages: true})
	}
	return dirs, nil
}

func listImageDirs(ctx context.Context, info system.Info) []string {
	root := info.DockerRootDir
	if !usesSnapshotter(info) {
		return []string{firstExisting(filepath.Join(root, info.Driver), root)}
	}
	if info.Containerd != nil {
		if snapshots, err := snapshotterRoot(ctx, info); err == nil { // only root may ask
			return []string{filepath.Dir(snapshots), snapshots} // compressed layers are beside the snapshots
		}
	}
	return []string{firstExisting(filepath.Join(root, "containerd/daemon"), "/var/lib/containerd", root)}
}

// firstExisting returns the first path that this process can see, or "".
func firstExisting(paths ...string) string {
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}
