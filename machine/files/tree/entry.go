package tree

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Identity tells a file from all others on its machine, also from an earlier one with its inode number.
type Identity struct {
	Device, Inode uint64
	Born          int64 // in nanoseconds; 0 if the file system does not say
}

// Identify returns the identity of the file at a path, without following a symbolic link there.
func Identify(path string) (Identity, error) {
	e, err := statAt(unix.AT_FDCWD, path)
	return e.id, err
}

// entry is a file of any type, without the content of a regular one.
type entry struct {
	name                  string
	id                    Identity
	mode, uid, gid, links uint32
	size                  int64
	device                uint64 // that a device file stands for
	mtime, ctime          unix.StatxTimestamp
	target                string  // of a symbolic link
	xattrs                []xattr // sorted by name

	allocated int64  // bytes; not sent
	mount     uint64 // not sent
}

type xattr struct{ name, value string }

func (e *entry) is(kind uint32) bool { return e.mode&unix.S_IFMT == kind }

// statAt describes a file in a directory, or dir itself if name is empty. It reads neither target nor xattrs.
func statAt(dir int, name string) (entry, error) {
	const flags = unix.AT_EMPTY_PATH | unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT | unix.AT_STATX_DONT_SYNC
	var s unix.Statx_t
	if err := unix.Statx(dir, name, flags, unix.STATX_BASIC_STATS|unix.STATX_BTIME|unix.STATX_MNT_ID, &s); err != nil {
		return entry{}, err
	}
	e := entry{
		id:   Identity{Device: unix.Mkdev(s.Dev_major, s.Dev_minor), Inode: s.Ino},
		mode: uint32(s.Mode), uid: s.Uid, gid: s.Gid, links: s.Nlink, size: int64(s.Size),
		device: unix.Mkdev(s.Rdev_major, s.Rdev_minor), mtime: s.Mtime, ctime: s.Ctime,
		allocated: int64(s.Blocks) * 512, mount: s.Mnt_id,
	}
	if s.Mask&unix.STATX_BTIME != 0 {
		e.id.Born = s.Btime.Sec*1e9 + int64(s.Btime.Nsec)
	}
	if s.Mask&unix.STATX_MNT_ID == 0 { // before Linux 5.8
		e.mount = e.id.Device
	}
	return e, nil
}

// pathOf returns a path that leads to the open file itself, also if that is a symbolic link or has no name any more.
// Most system calls refuse descriptors of O_PATH.
func pathOf(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// openPath returns a handle of a file. It does not open a device or a fifo.
func openPath(dir int, name string) (int, error) {
	return unix.Openat(dir, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
}

func openDir(dir int, name string) (int, error) {
	return unix.Openat(dir, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
}

// none stands for no descriptor.
const none = -1

func closeAll(fds ...int) {
	for _, fd := range fds {
		if fd != none {
			unix.Close(fd)
		}
	}
}

// readNames returns some more names of a directory, or none at its end.
func readNames(dir int, buf []byte) (names []string, err error) {
	for len(names) == 0 {
		n, err := unix.Getdents(dir, buf[:8<<10])
		if err == unix.ENOENT || err == nil && n == 0 { // the first if the directory was removed
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		_, _, names = unix.ParseDirent(buf[:n], -1, nil)
	}
	return names, nil
}

// belongsToHost reports whether an extended attribute has a meaning only on the machine or file system that has set it.
func belongsToHost(name string) bool {
	switch name {
	case "security.selinux", "security.evm",
		"trusted.overlay.origin", "trusted.overlay.impure", "trusted.overlay.uuid", "trusted.overlay.nlink", "trusted.overlay.upper":
		return true
	}
	return strings.HasPrefix(name, "security.SMACK64") || strings.HasPrefix(name, "btrfs.") || strings.HasPrefix(name, "trusted.SGI_ACL_")
}

// readXattrs returns the extended attributes of a file that do not belong to its host.
func readXattrs(fd int, buf []byte) (all []xattr, err error) {
	path, buf := pathOf(fd), buf[:maxValue]
	n, err := unix.Listxattr(path, nil) // without a buffer, the kernel allocates none
	if err == nil && n > 0 {
		n, err = unix.Listxattr(path, buf)
	}
	if err == unix.ENOTSUP || err == nil && n == 0 {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	total := 0
	for name := range strings.SplitSeq(string(buf[:n-1]), "\x00") {
		if belongsToHost(name) {
			continue
		}
		n, err := unix.Getxattr(path, name, buf)
		if err == unix.ENODATA {
			continue
		} else if err != nil {
			return nil, err
		}
		if total += len(name) + n; total > maxXattrs {
			return nil, &UnsupportedError{"it has over 1 MiB of extended attributes"}
		}
		all = append(all, xattr{name, string(buf[:n])})
	}
	slices.SortFunc(all, func(a, b xattr) int { return strings.Compare(a.name, b.name) })
	return all, nil
}

// setAttributes gives a file the owner, the extended attributes and the mode of e. The order matters: a new owner
// clears capabilities and the setuid bit.
func setAttributes(fd int, e *entry, buf []byte) error {
	has, err := statAt(fd, "")
	if err != nil {
		return err
	}
	changed := has.uid != e.uid || has.gid != e.gid
	if changed {
		if err := unix.Fchownat(fd, "", int(e.uid), int(e.gid), unix.AT_EMPTY_PATH); err != nil {
			return err
		}
	}
	if has.xattrs, err = readXattrs(fd, buf); err != nil {
		return err
	}
	if !slices.Equal(has.xattrs, e.xattrs) {
		changed = true
		for _, x := range has.xattrs {
			err = errors.Join(err, unix.Removexattr(pathOf(fd), x.name))
		}
		for _, x := range e.xattrs {
			err = errors.Join(err, unix.Setxattr(pathOf(fd), x.name, []byte(x.value), 0))
		}
	}
	if err == nil && (changed || has.mode != e.mode) && !e.is(unix.S_IFLNK) {
		err = unix.Chmod(pathOf(fd), e.mode&^unix.S_IFMT)
	}
	return err
}

func setMtime(fd int, t unix.StatxTimestamp) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, pathOf(fd), []unix.Timespec{{Nsec: unix.UTIME_OMIT}, {Sec: t.Sec, Nsec: int64(t.Nsec)}}, 0)
}
