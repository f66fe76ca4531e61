package code

import (
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"
)

func readInode(info fs.FileInfo) (device, inode uint64, changed int64) {
	stat := info.Sys().(*syscall.Stat_t)
	return uint64(stat.Dev), stat.Ino, stat.Ctimespec.Nano()
}

func isOnLocalDisk(file string) bool {
	var system unix.Statfs_t
	return unix.Statfs(file, &system) == nil && unix.ByteSliceToString(system.Fstypename[:]) == "apfs"
}

func readBootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid") // then it is empty
	return id
}
