//go:build unix

package platform

import (
	"os"
	"syscall"
)

// HasHardLinks reports whether a file is known to have more than one name.
func HasHardLinks(dir *os.Root, name string) bool {
	info, err := dir.Lstat(name)
	return err == nil && info.Sys().(*syscall.Stat_t).Nlink > 1
}
