package survey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/machine/engine"
)

// logFiles begin the names of a container's log files, below its directory. Rotated files have a suffix.
// They are those of the drivers json-file and local, and the copy that engines keep for other drivers.
func logFiles(id string) []string {
	return []string{id + "-json.log", "local-logs/container.log", "container-cached.log"}
}

// Logs returns the bytes of the containers' logs by their IDs. Root is the engine's data directory. The
// API does not report these sizes, and the engine need not run.
func Logs(root string) (map[string]int64, error) {
	all := filepath.Join(root, "containers")
	containers, err := os.ReadDir(all)
	if err != nil {
		return nil, err
	}
	sizes := map[string]int64{}
	for _, c := range containers {
		if !c.IsDir() {
			continue
		}
		for _, name := range logFiles(c.Name()) {
			size, err := sizeOfFiles(filepath.Split(filepath.Join(all, c.Name(), name)))
			if err != nil {
				return nil, err
			}
			sizes[c.Name()] += size
		}
	}
	return sizes, nil
}

// sizeOfFiles adds up the files in dir whose names have the prefix. What is removed meanwhile counts as 0.
func sizeOfFiles(dir, prefix string) (size int64, err error) {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	for _, f := range files {
		if !strings.HasPrefix(f.Name(), prefix) {
			continue
		}
		switch info, err := f.Info(); {
		case err == nil:
			size += info.Size()
		case !errors.Is(err, fs.ErrNotExist):
			return 0, err
		}
	}
	return size, nil
}

// EngineLogs is [Logs] for an engine that answers.
func EngineLogs(ctx context.Context, e *engine.Engine) (map[string]int64, error) {
	root, err := e.Root(ctx)
	if err != nil {
		return nil, err
	}
	if !root.Local {
		return nil, fmt.Errorf("%s is on another machine than the agent", root.Dir)
	}
	return Logs(root.Dir)
}

// All returns all containers, without their sizes.
func All(ctx context.Context, e *engine.Engine) ([]Container, error) {
	return list(ctx, e, container.ListOptions{All: true})
}

// Measured returns the containers in one of the states, with their sizes. The engine reads all their
// directories for that.
func Measured(ctx context.Context, e *engine.Engine, states ...string) ([]Container, error) {
	which := filters.NewArgs()
	for _, state := range states {
		which.Add("status", state)
	}
	return list(ctx, e, container.ListOptions{All: true, Size: true, Filters: which})
}

// Volume is a volume of the engine.
type Volume struct {
	Name  string
	Owner string // not set here: engines do not know it
	Size  int64  // bytes; 0 if its driver does not say
}

// Volumes returns the volumes with their sizes. The engine reads all their directories for that.
func Volumes(ctx context.Context, e *engine.Engine) (all []Volume, err error) {
	c, err := e.Client(ctx)
	if err != nil {
		return nil, err
	}
	used, err := c.DiskUsage(ctx, types.DiskUsageOptions{Types: []types.DiskUsageObject{types.VolumeObject}})
	for _, v := range used.Volumes {
		if v.UsageData != nil {
			all = append(all, Volume{Name: v.Name, Size: max(0, v.UsageData.Size)})
		}
	}
	return all, err
}
