package files

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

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
	// Space describes the file system of a directory. Sync returns when all that was written to it is on the disk.
	Space(dir string) (Space, error)
	Sync(ctx context.Context, dir string) error
}

// Space is the space on a file system.
type Space struct {
	Device      uint64
	Free, Total int64 // bytes
	// FreeFiles and TotalFiles count inodes. Both are 0 if there is no fixed number.
	FreeFiles, TotalFiles int64
}

// EngineDisks are the disks of a real engine.
type EngineDisks struct{ *engine.Engine }

// Space implements [Disks].
func (EngineDisks) Space(dir string) (Space, error) {
	var fs unix.Statfs_t
	var file unix.Stat_t
	err := unix.Statfs(dir, &fs)
	if err == nil {
		err = unix.Stat(dir, &file)
	}
	if err != nil {
		return Space{}, &os.PathError{Op: "read the free space of", Path: dir, Err: err}
	}
	return Space{file.Dev, int64(fs.Bavail) * fs.Bsize, int64(fs.Blocks) * fs.Bsize, int64(fs.Ffree), int64(fs.Files)}, nil
}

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
