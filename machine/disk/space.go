package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// Space is the space on a file system.
type Space struct {
	Device uint64
	// Free and Total are in bytes. As in the percentage of df, neither includes the blocks that are reserved for root.
	Free, Total int64
	// FreeFiles and TotalFiles count inodes. Both are 0 if there is no fixed number.
	FreeFiles, TotalFiles int64
}

// Measure returns the space on the file system of a directory.
func Measure(dir string) (Space, error) {
	var fs unix.Statfs_t
	var file unix.Stat_t
	err := unix.Statfs(dir, &fs)
	if err == nil {
		err = unix.Stat(dir, &file)
	}
	if err != nil {
		return Space{}, &os.PathError{Op: "read the free space of", Path: dir, Err: err}
	}
	used, free := int64(fs.Blocks-fs.Bfree)*fs.Bsize, int64(fs.Bavail)*fs.Bsize
	return Space{Device: file.Dev, Free: free, Total: used + free, FreeFiles: int64(fs.Ffree), TotalFiles: int64(fs.Files)}, nil
}
