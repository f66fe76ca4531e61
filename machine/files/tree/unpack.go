package tree

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// opaqueWhiteout is the name of a layer's file that makes its directory opaque.
const opaqueWhiteout = whiteoutPrefix + whiteoutPrefix + ".opq"

// UnpackLayer fills an empty directory from the tar of a layer, exactly as containerd would for overlayfs. It takes only what
// builders and commits write, and fails at anything else, such as a file that comes before its directory or comes twice. The tar
// may be hostile: no link is followed. Memory does not depend on its size.
func UnpackLayer(dir string, layer io.Reader, isLowest bool) error {
	root, err := openDir(unix.AT_FDCWD, dir)
	if err != nil {
		return err
	}
	u := unpacker{in: tar.NewReader(layer), isLowest: isLowest, open: []openedDir{{fd: root}}, buf: make([]byte, chunkSize)}
	defer func() {
		for _, d := range u.open {
			closeAll(d.fd)
		}
	}()

	for {
		h, err := u.in.Next()
		if err == io.EOF {
			return u.leaveTo(1)
		} else if err != nil {
			return err
		}
		if err := u.add(h); err != nil {
			return explain("unpack", []string{h.Name}, err)
		}
	}
}

// unpacker is one call of UnpackLayer.
type unpacker struct {
	in       *tar.Reader
	isLowest bool
	open     []openedDir // the root, and the directories that lead to the last file
	buf      []byte
}

// openedDir is a directory that gets its time back when it is left.
type openedDir struct {
	name  string
	fd    int
	mtime unix.StatxTimestamp
}

// splitName returns the names that lead to a member of a layer. There are none for the root.
func splitName(member string) ([]string, error) {
	member = path.Clean(strings.TrimLeft(member, "/"))
	if member == "." {
		return nil, nil
	}

	names := strings.Split(member, "/")
	if !filepath.IsLocal(member) || len(names) > maxDepth {
		return nil, errors.New("it is outside the layer, or too deep")
	}
	return names, nil
}

func (u *unpacker) add(h *tar.Header) error {
	names, err := splitName(h.Name)
	if err != nil || len(names) == 0 {
		return err
	}
	dir, err := u.enter(names[:len(names)-1])
	if err != nil {
		return err
	}

	name := names[len(names)-1]
	if strings.HasPrefix(name, whiteoutPrefix) {
		return u.addWhiteout(dir, name, h)
	}
	if h.Typeflag == tar.TypeReg {
		return u.addRegular(dir, name, h)
	}

	mode, device := uint32(0o600), int(unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor)))
	switch h.Typeflag {
	case tar.TypeDir:
		// Commits may repeat a directory. If something else has the name, opening it fails.
		if err = unix.Mkdirat(dir, name, 0o700); err == nil || err == unix.EEXIST {
			_, err = u.enter(names)
		}
	case tar.TypeSymlink:
		err = unix.Symlinkat(h.Linkname, dir, name)
	case tar.TypeLink:
		err = u.link(h.Linkname, dir, name)
	case tar.TypeFifo:
		err = unix.Mknodat(dir, name, mode|unix.S_IFIFO, 0)
	case tar.TypeChar:
		err = unix.Mknodat(dir, name, mode|unix.S_IFCHR, device)
	case tar.TypeBlock:
		err = unix.Mknodat(dir, name, mode|unix.S_IFBLK, device)
	default:
		err = fmt.Errorf("it has the type %q", h.Typeflag)
	}
	if err != nil {
		return err
	}

	if h.Typeflag == tar.TypeDir {
		u.open[len(u.open)-1].mtime = unix.StatxTimestamp{Sec: h.ModTime.Unix(), Nsec: uint32(h.ModTime.Nanosecond())}
	}
	return applyHeader(dir, name, h)
}

// enter makes the directory with these names the last open one, and returns its descriptor.
func (u *unpacker) enter(names []string) (int, error) {
	shared := 0
	for shared < len(names) && shared+1 < len(u.open) && u.open[shared+1].name == names[shared] {
		shared++
	}
	if err := u.leaveTo(shared + 1); err != nil {
		return none, err
	}

	for _, name := range names[shared:] {
		fd, err := openDir(u.open[len(u.open)-1].fd, name)
		if err != nil {
			return none, err
		}
		e, err := statAt(fd, "")
		u.open = append(u.open, openedDir{name, fd, e.mtime})
		if err != nil {
			return none, err
		}
	}
	return u.open[len(u.open)-1].fd, nil
}

// leaveTo closes directories until so many are open.
func (u *unpacker) leaveTo(count int) (err error) {
	for _, d := range slices.Backward(u.open[count:]) {
		err = errors.Join(err, setMtime(d.fd, d.mtime))
		closeAll(d.fd)
	}
	u.open = u.open[:count]
	return err
}

func (u *unpacker) addWhiteout(dir int, name string, h *tar.Header) error {
	deleted := strings.TrimPrefix(name, whiteoutPrefix)
	switch {
	case u.isLowest:
		return errors.New("it is a whiteout in the lowest layer")
	case name == opaqueWhiteout:
		return unix.Fsetxattr(dir, opaqueXattr, []byte("y"), 0)
	}

	// The names "", "." and ".." exist or are invalid, and so fail.
	if err := unix.Mknodat(dir, deleted, unix.S_IFCHR, 0); err != nil {
		return err
	}
	return unix.Fchownat(dir, deleted, h.Uid, h.Gid, unix.AT_SYMLINK_NOFOLLOW)
}

func (u *unpacker) addRegular(dir int, name string, h *tar.Header) error {
	fd, err := unix.Openat(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}

	_, err = io.CopyBuffer(descriptor(fd), u.in, u.buf)
	if err = errors.Join(err, unix.Close(fd)); err != nil {
		return err
	}
	return applyHeader(dir, name, h)
}

// descriptor writes to a regular file.
type descriptor int

func (fd descriptor) Write(p []byte) (written int, err error) {
	for written < len(p) {
		n, err := unix.Write(int(fd), p[written:])
		if err != nil && err != unix.EINTR {
			return written, err
		}
		written += max(0, n)
	}
	return written, nil
}

// link gives an earlier regular file of the layer another name.
func (u *unpacker) link(first string, dir int, name string) error {
	names, err := splitName(first)
	if err != nil || len(names) == 0 {
		return errors.Join(errors.New("it is a hard link to no file"), err)
	}

	from, err := openDir(u.open[0].fd, ".")
	for _, step := range names[:len(names)-1] {
		if parent := from; err == nil {
			from, err = openDir(parent, step)
			closeAll(parent)
		}
	}
	if err != nil {
		return err
	}
	defer closeAll(from)

	if e, err := statAt(from, names[len(names)-1]); err != nil || !e.is(unix.S_IFREG) {
		return errors.Join(errors.New("it is a hard link to no regular file"), err)
	}
	return unix.Linkat(from, names[len(names)-1], dir, name, 0)
}

// applyHeader gives a new file its attributes. Unless the header says so, the file is no symbolic link. The order matters: a new
// owner clears capabilities and the setuid bit.
func applyHeader(dir int, name string, h *tar.Header) error {
	if h.ModTime.Unix() < 0 || h.ModTime.After(time.Unix(0, math.MaxInt64)) {
		return errors.New("its time is out of range")
	}
	if err := unix.Fchownat(dir, name, h.Uid, h.Gid, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}

	for key, value := range h.PAXRecords {
		xattr, isXattr := strings.CutPrefix(key, paxXattr)
		if !isXattr {
			continue
		}
		if xattr != capabilityXattr && !strings.HasPrefix(xattr, "user.") {
			return fmt.Errorf("it has the extended attribute %q", xattr)
		}
		if err := unix.Lsetxattr(pathOf(dir)+"/"+name, xattr, []byte(value), 0); err != nil {
			return err
		}
	}

	if h.Typeflag != tar.TypeSymlink {
		if err := unix.Fchmodat(dir, name, uint32(h.Mode&0o7777), 0); err != nil {
			return err
		}
	}
	mtime := unix.NsecToTimespec(h.ModTime.UnixNano())
	return unix.UtimesNanoAt(dir, name, []unix.Timespec{mtime, mtime}, unix.AT_SYMLINK_NOFOLLOW)
}
