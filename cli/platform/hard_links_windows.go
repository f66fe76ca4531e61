package platform

import (
	"os"
	"syscall"
)

// HasHardLinks reports whether a file is known to have more than one name.
func HasHardLinks(dir *os.Root, name string) bool {
	file, err := dir.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()

	var info syscall.ByHandleFileInformation
	return syscall.GetFileInformationByHandle(syscall.Handle(file.Fd()), &info) == nil && info.NumberOfLinks > 1
}
