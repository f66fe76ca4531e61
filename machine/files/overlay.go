package files

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Overlay describes a mount of overlayfs. It shows Lower at the directory At, and puts all changes into Upper.
type Overlay struct {
	Lower, Upper, Work, At string
	// Label is the SELinux label of all its files, or "".
	Label string
	// Owner makes root's files in Lower appear as this user's; 0 leaves them root's. If the kernel or the file system cannot do that,
	// nothing is mounted, and the error is [errors.ErrUnsupported].
	Owner uint32
}

// MountOverlay implements [Disks].
func (d EngineDisks) MountOverlay(o Overlay) error {
	if o.Owner == 0 {
		return mountOverlay(o)
	}

	// The overlay covers its own lower directory, so that one Unmount takes both away.
	err := bindFor(o.Owner, o.Lower, o.At)
	if err == nil {
		o.Lower = o.At
		err = mountOverlay(o)
	}
	if err != nil {
		return cmp.Or(d.Unmount(o.At), fmt.Errorf("%w: %v", errors.ErrUnsupported, err))
	}
	return nil
}

// bindFor shows a directory read-only at another place, with root's files as those of a user. Overlays take that since Linux 5.19.
func bindFor(owner uint32, dir, at string) error {
	// The kernel takes the mapping from a user namespace, which only a process can begin.
	holder := exec.Command("cat")
	holder.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{HostID: int(owner), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}}, // the files have the agent's group
	}
	input, err := holder.StdinPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		return err
	}
	users, err := os.Open(fmt.Sprintf("/proc/%d/ns/user", holder.Process.Pid))
	input.Close()
	_ = holder.Wait() // it has done its part by existing
	if err != nil {
		return err
	}
	defer users.Close()

	bind, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("open_tree", err)
	}
	defer unix.Close(bind)
	mapped := &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP | unix.MOUNT_ATTR_RDONLY, Userns_fd: uint64(users.Fd()), Propagation: unix.MS_PRIVATE}
	if err := unix.MountSetattr(bind, "", unix.AT_EMPTY_PATH, mapped); err != nil {
		return os.NewSyscallError("mount_setattr", err)
	}
	return os.NewSyscallError("move_mount", unix.MoveMount(bind, "", unix.AT_FDCWD, at, unix.MOVE_MOUNT_F_EMPTY_PATH))
}

func mountOverlay(o Overlay) (err error) {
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
	for {
		switch err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err {
		case nil: // it may have covered another mount
		case unix.EINVAL, unix.ENOENT:
			return nil
		default:
			return os.NewSyscallError("unmount", err)
		}
	}
}
