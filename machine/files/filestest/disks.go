// Package filestest helps to test what moves the files of containers. [Disks] gives the containers of an engine in memory
// real directories.
package filestest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/containerd/errdefs"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

// Disks is the [files.Disks] of a Twin. It makes no directory before one is asked for, and syncs nothing.
type Disks struct {
	twin         *enginetest.Twin
	dir          string
	full, hidden atomic.Bool
	movedData    atomic.Pointer[string]
	noOverlays   atomic.Pointer[error]
}

// NewDisks returns disks that keep everything below dir. Twin may be nil if no container or volume is asked for.
func NewDisks(twin *enginetest.Twin, dir string) *Disks {
	d := &Disks{twin: twin, dir: dir}
	if twin != nil {
		twin.KeepOnDisk(d.ArchiveDir())
	}
	return d
}

// ArchiveDir returns the directory of the archived members, which may not exist.
func (d *Disks) ArchiveDir() string { return d.storage().ArchiveDir() }

func (d *Disks) storage() engine.Storage {
	return engine.Storage{Layers: filepath.Join(d.dir, "layers"), Data: d.dir, Volumes: filepath.Join(d.dir, "volumes")}
}

// SetFull sets whether the disks have no space left. Otherwise they have a terabyte.
func (d *Disks) SetFull(full bool) { d.full.Store(full) }

// MoveDataRoot gives the engine's first directory another path.
func (d *Disks) MoveDataRoot() error {
	moved := filepath.Join(d.dir, "moved")
	d.movedData.Store(&moved)
	return os.Symlink(".", moved)
}

// HideLayers puts the files of containers out of reach, as some storage drivers do.
func (d *Disks) HideLayers() { d.hidden.Store(true) }

// Storage implements [files.Disks].
func (d *Disks) Storage(ctx context.Context) (engine.Storage, error) {
	if err := ctx.Err(); err != nil {
		return engine.Storage{}, err
	}
	s := d.storage()
	return s, errors.Join(os.MkdirAll(s.Layers, 0o700), os.MkdirAll(s.Volumes, 0o700))
}

// Directories implements [files.Disks]. Tests call it, too, to write and read the files of a container.
func (d *Disks) Directories(ctx context.Context, container string, volumes []string) (engine.Directories, error) {
	if d.hidden.Load() {
		return engine.Directories{}, &engine.OutOfReachError{Why: "its storage driver is zfs"}
	}
	if err := ctx.Err(); err != nil {
		return engine.Directories{}, err
	}
	has, ok := d.twin.Directories(d.dir, container)
	if !ok {
		return engine.Directories{}, errdefs.ErrNotFound.WithMessage("No such container: " + container)
	}
	dirs := engine.Directories{
		Layer: has.Layer, Volumes: map[string]string{},
		Log: engine.Log{Driver: "twin", Dir: filepath.Dir(has.Log), Prefix: filepath.Base(has.Log)},
	}
	for _, at := range volumes {
		if dirs.Volumes[at] = has.Volumes[at]; has.Volumes[at] == "" {
			return engine.Directories{}, fmt.Errorf("container %s has no volume at %s", container, at)
		}
	}
	return dirs, nil
}

// Volume implements [files.Disks].
func (d *Disks) Volume(ctx context.Context, name string) (engine.Volume, error) {
	if err := ctx.Err(); err != nil {
		return engine.Volume{}, err
	}
	has, users, ok := d.twin.Volume(d.dir, name)
	switch {
	case !ok:
		return engine.Volume{}, errdefs.ErrNotFound.WithMessage("get " + name + ": no such volume")
	case has.Options["device"] != "":
		return engine.Volume{}, fmt.Errorf("%w: %w", engine.ErrMountedVolume, &engine.OutOfReachError{Why: "volume " + name + " has a device"})
	}
	v := engine.Volume{Dir: has.Mountpoint, Labels: has.Labels, Options: has.Options}
	for _, u := range users {
		v.Users = append(v.Users, engine.VolumeUserOf(u))
	}
	return v, nil
}

// VolumeDir implements [files.Disks].
func (d *Disks) VolumeDir(ctx context.Context, name string) (string, error) {
	return d.twin.VolumeDirs()[name], ctx.Err()
}

// VolumeDirs implements [files.Disks].
func (d *Disks) VolumeDirs(ctx context.Context) (map[string]string, error) {
	return d.twin.VolumeDirs(), ctx.Err()
}

// DataDirs implements [files.Disks].
func (d *Disks) DataDirs(context.Context) ([]disk.Dir, error) {
	return []disk.Dir{{Path: *cmp.Or(d.movedData.Load(), &d.dir), HasImages: true}}, nil
}

// Space implements [files.Disks].
func (d *Disks) Space(string) (disk.Space, error) {
	const total = 1 << 40
	if d.full.Load() {
		return disk.Space{Total: total}, nil
	}
	return disk.Space{Free: total, Total: total}, nil
}

// Sync implements [files.Disks].
func (d *Disks) Sync(ctx context.Context, _ string) error { return ctx.Err() }
