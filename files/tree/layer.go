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

// driverLibrary matches the libraries of NVIDIA's driver, whose names end with its version.
var driverLibrary = regexp.MustCompile(`^lib(cuda|cudadebugger|nvcuvid|nvoptix|nvidia-[\w-]+|\w+_nvidia)\.so\.\d{3,}\.\d+(\.\d+)?$`)

// isDriverStub reports whether a file is the empty mount point of a library of NVIDIA's driver, or a link to one beside
// it. The toolkit makes them at each start. Those of another version would hide the libraries of the new host.
func isDriverStub(dir int, e *entry) bool {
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
