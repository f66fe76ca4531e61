package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Reserve allocates the holes of a file and the given number of bytes beyond its end, so that the file can grow on a full disk.
// The length stays the same. Reserve does nothing while half of those bytes are left, and never takes more than half of the
// free space. A file system that copies on write, such as btrfs or ZFS, may refuse later writes all the same.
func Reserve(path string, ahead int64) error {
	var file unix.Stat_t
	if err := unix.Stat(path, &file); err != nil {
		return err
	}
	missing := file.Size + ahead - file.Blocks*512
	if missing <= ahead/2 {
		return nil
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return err
	}
	if int64(fs.Bavail)*fs.Bsize < 2*missing {
		return unix.ENOSPC
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, file.Size+ahead), f.Close())
}

// IsDiskFull reports whether a write has failed for lack of space, inodes or quota.
func IsDiskFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }
