package tree

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

// Remove removes a file or a directory with all that is in it, like [os.RemoveAll], until ctx ends. It enters no mount, and
// fails with EBUSY at one.
func Remove(ctx context.Context, path string) error {
	if err := removeAt(ctx, unix.AT_FDCWD, path, make([]byte, 8<<10)); err != nil {
		return &os.PathError{Op: "remove", Path: path, Err: err}
	}
	return nil
}

func removeAt(ctx context.Context, dir int, name string, buf []byte) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := unix.Unlinkat(dir, name, 0); err == unix.ENOENT {
		return nil
	} else if err != unix.EISDIR {
		return err
	}
	if err := unix.Unlinkat(dir, name, unix.AT_REMOVEDIR); err != unix.ENOTEMPTY && err != unix.EEXIST { // a mount point is busy
		return err
	}
	fd, err := openDir(dir, name)
	if err != nil {
		return err
	}
	defer closeAll(fd)
	if err := sweep(ctx, fd, buf, func(string) (bool, error) { return false, nil }); err != nil {
		return err
	}
	return unix.Unlinkat(dir, name, unix.AT_REMOVEDIR)
}

// sweep removes the files of a directory that do not stay.
func sweep(ctx context.Context, dir int, buf []byte, stays func(name string) (bool, error)) error {
	for {
		names, err := readNames(dir, buf)
		if len(names) == 0 {
			return err
		}
		for _, name := range names {
			ok, err := stays(name)
			if err == nil && !ok {
				err = removeAt(ctx, dir, name, buf)
			}
			if err != nil {
				return err
			}
		}
	}
}
