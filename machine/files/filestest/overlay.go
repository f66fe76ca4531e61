package filestest

import (
	"errors"
	"os"

	"ddocker/machine/files"
)

// RefuseOverlays makes every later MountOverlay fail.
func (d *Disks) RefuseOverlays(why error) { d.noOverlays.Store(&why) }

// MountOverlay implements [files.Disks] with a copy.
func (d *Disks) MountOverlay(o files.Overlay) error {
	if why := d.noOverlays.Load(); why != nil {
		return *why
	}
	if o.Owner != 0 {
		return errors.ErrUnsupported
	}
	return os.CopyFS(o.At, os.DirFS(o.Lower))
}

// Unmount implements [files.Disks].
func (d *Disks) Unmount(dir string) error { return os.RemoveAll(dir) }
