package disk

import (
	"context"
	"slices"
	"sync/atomic"
)

// Dir is a directory to which the engine or its containerd writes.
type Dir struct {
	Path      string
	HasImages bool
}

// Source is an engine's directories, or those of a test.
type Source interface {
	// DataDirs begins with the data directory.
	DataDirs(context.Context) ([]Dir, error)
	Space(dir string) (Space, error)
	// Sync returns when all that was written to the file system of a directory is on the disk.
	Sync(ctx context.Context, dir string) error
}

// Disk is a file system that the engine uses, with the first of the engine's directories on it.
type Disk struct {
	Dir
	Space
}

// Monitor measures the engine's disks. It remembers the directories, so a reading costs no request, and also works after a full
// disk has stopped the engine. It is safe for concurrent use.
type Monitor struct {
	source    Source
	dirs      atomic.Pointer[[]Dir]
	isCurrent atomic.Bool
	last      atomic.Pointer[[]Disk]
}

// NewMonitor returns a monitor that knows no disk until its first [Monitor.Locate].
func NewMonitor(source Source) *Monitor {
	m := &Monitor{source: source}
	m.dirs.Store(new([]Dir))
	return m
}

// Locate asks the engine for its directories, unless they are known.
func (m *Monitor) Locate(ctx context.Context) error {
	if m.isCurrent.Load() {
		return nil
	}
	dirs, err := m.source.DataDirs(ctx)
	if err != nil {
		return err
	}
	m.dirs.Store(&dirs)
	m.isCurrent.Store(true)
	return nil
}

// NoteRestart makes the next Locate ask again, because the engine may have other directories now.
func (m *Monitor) NoteRestart() { m.isCurrent.Store(false) }

// Read returns each file system once. It leaves out those that cannot be measured.
func (m *Monitor) Read() (disks []Disk) {
	for _, dir := range *m.dirs.Load() {
		space, err := m.source.Space(dir.Path)
		if err != nil {
			continue
		}
		if at := slices.IndexFunc(disks, func(d Disk) bool { return d.Device == space.Device }); at >= 0 {
			disks[at].HasImages = disks[at].HasImages || dir.HasImages
		} else {
			disks = append(disks, Disk{dir, space})
		}
	}
	m.last.Store(new(slices.Clone(disks)))
	return disks
}
