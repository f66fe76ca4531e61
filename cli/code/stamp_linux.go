package code

import (
	"io/fs"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

const zfsMagic = 0x2fc12fc1

func readInode(info fs.FileInfo) (device, inode uint64, changed int64) {
	stat := info.Sys().(*syscall.Stat_t)
	return stat.Dev, stat.Ino, stat.Ctim.Nano()
}

// isOnLocalDisk leaves out tmpfs, where writes to a mapped file never change its times.
func isOnLocalDisk(file string) bool {
	var system unix.Statfs_t
	local := []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, zfsMagic}
	return unix.Statfs(file, &system) == nil && slices.Contains(local, uint32(system.Type))
}

func readBootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // then it is empty
	return string(id)
}
