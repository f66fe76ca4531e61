//go:build unix

package platform

import (
	"os"
	"syscall"
)

// HasHardLinks reports whether a file is known to have more than one name.
func HasHardLinks(dir *os.Root, name string) bool {
	info, err := dir.Lstat(name)
	return err == nil && CountNames(info) > 1
}

// CountNames returns how many names a file has, or 0 if its description does not tell.
func CountNames(info os.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Nlink) }
