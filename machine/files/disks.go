package files

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
)

// Disks has the files of this host's containers: [EngineDisks], or directories of a test.
type Disks interface {
	// These are the methods of [engine.Engine].
	Storage(ctx context.Context) (engine.Storage, error)
	Directories(ctx context.Context, container string, volumes []string) (engine.Directories, error)
	Volume(ctx context.Context, name string) (engine.Volume, error)
	VolumeDir(ctx context.Context, name string) (string, error)
	VolumeDirs(ctx context.Context) (map[string]string, error)
	disk.Source
	// MountOverlay mounts an overlay that need not survive a crash. Its error follows the name of the host.
	MountOverlay(o Overlay) error
	// Unmount takes away what is mounted at a directory, if anything. Processes that use the mount keep it.
	Unmount(dir string) error
}

// EngineDisks are the disks of a real engine.
type EngineDisks struct{ *engine.Engine }

// Space implements [Disks].
func (EngineDisks) Space(dir string) (disk.Space, error) { return disk.Measure(dir) }

// Sync implements [Disks]. If ctx ends, the kernel goes on by itself.
func (EngineDisks) Sync(ctx context.Context, dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer d.Close()
		done <- os.NewSyscallError("syncfs", unix.Syncfs(int(d.Fd())))
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
