package gpu

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// makeFiles makes what the driver leaves to programs, as it does not tell udev of its devices: the device
// files of uvmModule, and the links in /dev/char. At the start of a container, runc 1.1.3 to 1.1.6 tell
// systemd only of devices that have such a link, and systemd later takes the others away.
//
// Errors are left to the next reading. Doctor reports missing links, and the toolkit missing files.
func (d *driver) makeFiles() {
	if d.dev == "" || len(d.files) == 0 {
		return
	}
	links := filepath.Join(d.dev, "char")
	_ = os.Mkdir(links, 0o755)
	for number, name := range d.files {
		if strings.HasPrefix(name, uvmModule) {
			_ = makeDevice(filepath.Join(d.dev, name), number)
		}
		_ = os.Symlink(filepath.Join("..", name), filepath.Join(links, number))
	}
}

// makeDevice makes a character device for all users, unless it exists. It replaces one with another
// number: uvmModule gets its major number again whenever it is loaded.
func makeDevice(file, number string) error {
	var major, minor uint32
	if _, err := fmt.Sscanf(number, "%d:%d", &major, &minor); err != nil {
		return err
	}
	want := unix.Mkdev(major, minor)
	var has unix.Stat_t
	if unix.Lstat(file, &has) == nil {
		if has.Mode&unix.S_IFMT != unix.S_IFCHR || has.Rdev == want {
			return nil
		}
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	if err := unix.Mknod(file, unix.S_IFCHR|0o666, int(want)); err != nil {
		return err
	}
	return os.Chmod(file, 0o666) // in spite of the umask
}
