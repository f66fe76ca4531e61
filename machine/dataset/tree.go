package dataset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ddocker/protocol/filestream"
)

const dirMode = 0o755

var errDiffers = errors.New("differs from the original")

func differs(path string) error { return fmt.Errorf("%q %w", path, errDiffers) }

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isDamage reports whether an error is about the files themselves, unlike a lack of memory or descriptors.
func isDamage(err error) bool {
	return isAny(err, errDiffers, unix.ENOENT, unix.ENOTDIR, unix.EISDIR, unix.ELOOP, unix.EIO, unix.EUCLEAN, unix.EBADMSG)
}

func modeOf(e filestream.Entry) uint32 {
	switch e.Kind {
	case filestream.Directory:
		return unix.S_IFDIR | dirMode
	case filestream.Link:
		return unix.S_IFLNK | 0o777
	case filestream.Executable:
		return unix.S_IFREG | 0o755
	}
	return unix.S_IFREG | 0o644
}

// tree reaches the files below a directory without following a link. It keeps the last parent directory open, which is quick
// for sorted paths. It is for one goroutine.
type tree struct {
	dir          string
	root, parent *os.File
	parentPath   string
	buffer       []byte
}

func openTree(dir string) (*tree, error) {
	root, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	return &tree{dir: dir, root: root}, nil
}

func (t *tree) close() {
	t.leaveParent()
	t.root.Close()
}

func (t *tree) leaveParent() {
	if t.parent != nil {
		t.parent.Close()
	}
	t.parent, t.parentPath = nil, ""
}

func (t *tree) parentFD() int { return int(cmp.Or(t.parent, t.root).Fd()) }

// enter opens a directory whose path is empty or ends with a slash.
func (t *tree) enter(dir string) error {
	if !strings.HasPrefix(dir, t.parentPath) {
		t.leaveParent()
	}
	for t.parentPath != dir {
		name, _, _ := strings.Cut(dir[len(t.parentPath):], "/")
		fd, err := unix.Openat(t.parentFD(), name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		next := t.parentPath + name + "/"
		t.leaveParent()
		t.parent, t.parentPath = os.NewFile(uintptr(fd), name), next
	}
	return nil
}

// do calls a function with the directory and the last name of a checked path.
func (t *tree) do(op, at string, call func(dir int, name string) error) error {
	dir, name := path.Split(at)
	err := t.enter(dir)
	if err == nil {
		err = call(t.parentFD(), name)
	}
	if err != nil {
		return &os.PathError{Op: op, Path: at, Err: err}
	}
	return nil
}

// replace is do for a call that creates the path. It removes what is in the way.
func (t *tree) replace(at string, create func(dir int, name string) error) error {
	return t.do("create", at, func(dir int, name string) error {
		if err := create(dir, name); err != unix.EEXIST && err != unix.EISDIR {
			return err
		}
		return cmp.Or(t.remove(at), create(dir, name))
	})
}

func (t *tree) remove(at string) error {
	return t.do("remove", at, func(int, string) error { return os.RemoveAll(filepath.Join(t.dir, at)) })
}

func (t *tree) stat(at string) (info unix.Stat_t, err error) {
	err = t.do("find", at, func(dir int, name string) error { return unix.Fstatat(dir, name, &info, unix.AT_SYMLINK_NOFOLLOW) })
	return info, err
}

func (t *tree) open(at string, flags int) (file *os.File, err error) {
	err = t.do("open", at, func(dir int, name string) error {
		fd, err := unix.Openat(dir, name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC|unix.O_NOATIME, 0o600)
		if err == nil {
			file = os.NewFile(uintptr(fd), at)
		}
		return err
	})
	return file, err
}

// create never writes to an existing file, which other versions may share.
func (t *tree) create(e filestream.Entry) (*os.File, error) {
	const flags = unix.O_WRONLY | unix.O_CREAT | unix.O_EXCL
	file, err := t.open(e.Path, flags)
	if errors.Is(err, unix.EEXIST) && t.remove(e.Path) == nil {
		file, err = t.open(e.Path, flags)
	}
	if err != nil {
		return nil, err
	}
	if err := file.Chmod(os.FileMode(modeOf(e)).Perm()); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// put makes a directory or a symbolic link, unless it is there.
func (t *tree) put(e filestream.Entry) error {
	if e.Kind == filestream.Link {
		if target, _ := t.readLink(e.Path); target == e.Target {
			return nil
		}
		return t.replace(e.Path, func(dir int, name string) error { return unix.Symlinkat(e.Target, dir, name) })
	}
	if info, _ := t.stat(e.Path); info.Mode&unix.S_IFMT == unix.S_IFDIR {
		return nil
	}
	return t.replace(e.Path, func(dir int, name string) error { return unix.Mkdirat(dir, name, dirMode) })
}

// link makes a hard link to a file of another tree.
func (t *tree) link(at string, from *tree, original string) error {
	return from.do("link", original, func(fromDir int, fromName string) error {
		return t.replace(at, func(dir int, name string) error { return unix.Linkat(fromDir, fromName, dir, name, 0) })
	})
}

// moveIn renames a file of another tree.
func (t *tree) moveIn(at string, from *tree, original string) error {
	return from.do("rename", original, func(fromDir int, fromName string) error {
		return t.replace(at, func(dir int, name string) error { return unix.Renameat(fromDir, fromName, dir, name) })
	})
}

// readLink returns "" for all that is no link.
func (t *tree) readLink(at string) (target string, err error) {
	err = t.do("read the link", at, func(dir int, name string) error {
		var buffer [unix.PathMax]byte
		n, err := unix.Readlinkat(dir, name, buffer[:])
		target = string(buffer[:max(n, 0)])
		return err
	})
	if isAny(err, unix.EINVAL, unix.ENOENT, unix.ENOTDIR, unix.ENAMETOOLONG) {
		return "", nil
	}
	return target, err
}

func (t *tree) setTime(at string, to unix.Timespec) error {
	return t.do("set the time of", at, func(dir int, name string) error {
		return unix.UtimesNanoAt(dir, name, []unix.Timespec{to, to}, unix.AT_SYMLINK_NOFOLLOW)
	})
}

// restore sets the mode and time of an entry whose type is known to be right.
func (t *tree) restore(e filestream.Entry) (err error) {
	if e.Kind != filestream.Link {
		err = t.do("set the mode of", e.Path, func(dir int, name string) error { return unix.Fchmodat(dir, name, modeOf(e)&0o777, 0) })
	}
	return cmp.Or(err, t.setTime(e.Path, t.wantedTime(e)))
}

// read copies a range of a file.
func (t *tree) read(ctx context.Context, w io.Writer, at string, from, to int64) error {
	file, err := t.open(at, unix.O_RDONLY|unix.O_NONBLOCK)
	if err != nil {
		return err
	}
	defer file.Close()
	err = t.copy(ctx, w, io.NewSectionReader(file, from, to-from), to-from)
	if err == io.ErrUnexpectedEOF {
		return differs(at)
	}
	return err
}

// copy passes on exactly size bytes, in large pieces.
func (t *tree) copy(ctx context.Context, w io.Writer, r io.Reader, size int64) error {
	if want := int(min(size, filestream.BufferSize)); len(t.buffer) < want {
		t.buffer = make([]byte, min(2*want, filestream.BufferSize))
	}
	for size > 0 {
		n, err := io.ReadFull(r, t.buffer[:min(size, filestream.BufferSize)])
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		_, unwritten := w.Write(t.buffer[:n])
		if err := cmp.Or(unwritten, err, ctx.Err()); err != nil {
			return err
		}
		size -= int64(n)
	}
	return nil
}

// writerFunc makes a function an [io.Writer].
type writerFunc func([]byte) error

func (f writerFunc) Write(p []byte) (int, error) { return len(p), f(p) }
