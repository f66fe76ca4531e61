//go:build !linux && !darwin

package code

import "io/fs"

// readInode has no time of change to report, so all files are read.
func readInode(fs.FileInfo) (device, inode uint64, changed int64) { return 0, 0, 0 }

func isOnLocalDisk(string) bool { return false }

func readBootID() string { return "" }
