//go:build !linux

package filestream

import (
	"io/fs"
	"os"
)

func openToRead(path string) (*os.File, error) { return os.Open(path) }

func changeTime(fs.FileInfo) int64 { return 0 }
