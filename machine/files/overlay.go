package files

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Overlay describes a mount of overlayfs. It shows Lower at the directory At, and puts all changes into Upper.
type Overlay struct {
	Lower, Upper, Work, At string
	// Label is the SELinux label of all its files, or "".
	Label string
}

// MountOverlay implements [Disks].
func (EngineDisks) MountOverlay(o Overlay) (err error) {
	escape := strings.NewReplacer(`\`, `\\`, `,`, `\,`, `:`, `\:`).Replace
	needed := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", escape(o.Lower), escape(o.Upper), escape(o.Work))
	if o.Label != "" {
		needed += `,context="` + o.Label + `"`
	}

	// With redirect_dir a directory can be renamed, and with metacopy (Linux 4.19) a chmod or a rename copies no content.
	// Without volatile (5.10), an unmount would sync the whole disk. A kernel refuses an option that it does not know.
	for _, wanted := range []string{",redirect_dir=on,metacopy=on,volatile", ",redirect_dir=on,metacopy=on", ",redirect_dir=on", ""} {
		err = unix.Mount("overlay", o.At, "overlay", unix.MS_NODEV|unix.MS_NOSUID, needed+wanted)
		if err != unix.EINVAL {
			break
		}
	}

	switch err {
	case unix.ENODEV:
		return errors.New(`its kernel has no overlayfs: an admin can load it with "modprobe overlay"`)
	case unix.EINVAL:
		return errors.New(`overlayfs cannot write to the file system of Docker's data directory: "dmesg" on that host has the kernel's reason`)
	}
	return os.NewSyscallError("mount overlayfs", err)
}

// Unmount implements [Disks].
func (EngineDisks) Unmount(dir string) error {
	err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	if err == unix.EINVAL || err == unix.ENOENT {
		return nil
	}
	return os.NewSyscallError("unmount", err)
}
