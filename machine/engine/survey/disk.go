package survey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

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
