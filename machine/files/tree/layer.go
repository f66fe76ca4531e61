package tree

import (
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// checkOverlay refuses a file of an upper directory that is whole only in a mount with certain options.
func checkOverlay(xattrs []xattr) error {
	for _, x := range xattrs {
		switch x.name {
		case "trusted.overlay.metacopy":
			return &UnsupportedError{"overlayfs has left its content in the image (the kernel's option metacopy)"}
		case "trusted.overlay.redirect":
			return &UnsupportedError{"overlayfs has renamed it without its content (the kernel's option redirect_dir)"}
		}
	}
	return nil
}

// driverName matches the names of the libraries of NVIDIA's driver, up to ".so".
const driverName = `lib(cuda|cudadebugger|nvcuvid|nvoptix|nvidia-[\w-]+|\w+_nvidia)`

// driverLibrary matches their files, whose names end with the driver's version.
var driverLibrary = regexp.MustCompile(`^` + driverName + `\.so\.\d{3,}\.\d+(\.\d+)?$`)

// driverFile matches its programs, firmware and settings, each after the name of its directory.
var driverFile = regexp.MustCompile(`^(s?bin/(nvidia-(smi|debugdump|persistenced|cuda-mps-(control|server)|imex(-ctl)?)|nv-fabricmanager)` +
	`|\d{3,}\.[\d.]+/(gsp|ucodes)\w*\.bin|nvidia/nvoptix\.bin|vendors/nvidia\.icd|\w+(\.conf)?\.d/(\d\d[_-])?nvidia[\w.-]*\.(json|conf))$`)

// isDriverStub reports whether a file in the directory with this name is the empty mount point of a file of NVIDIA's driver, or
// a link to such a library beside it. The toolkit makes them at each start. Libraries of another version would hide those of the
// new host, and programs take an empty nvidia-smi for a sign of a GPU.
func isDriverStub(dir int, dirName string, e *entry) bool {
	if e.is(unix.S_IFREG) && e.size == 0 && driverFile.MatchString(dirName+"/"+e.name) {
		return true
	}
	name := e.name
	if e.is(unix.S_IFLNK) {
		name = e.target
	}
	if !strings.HasPrefix(name, "lib") || !driverLibrary.MatchString(name) {
		return false
	}
	library, err := statAt(dir, name)
	return err == nil && library.is(unix.S_IFREG) && library.size == 0
}
