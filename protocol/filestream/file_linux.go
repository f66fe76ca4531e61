package filestream

import (
	"io/fs"
	"os"
	"syscall"
)

// openToRead neither hangs nor strays if a named pipe or a link has taken the file's place.
func openToRead(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
}

// changeTime also shows the writes of programs that restore the modification time.
func changeTime(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Ctim.Nano() }
