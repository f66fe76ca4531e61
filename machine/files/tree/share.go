package tree

import (
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// With [Target.Share], a copy that has several names and looks like its source stays in place while its content is compared.
// At the first difference it is detached: a new file takes its names in the target.

// sharedName is a name of a copy that is being compared. The receiver may have left the directory, so dir is a duplicate.
type sharedName struct {
	dir  int
	name string
}

func (w *want) isShared() bool { return w.fd == none }

func (w *want) addName(d *directory, name string) error {
	dir, err := openDir(d.fd, ".")
	w.names = append(w.names, sharedName{dir, name})
	return err
}

func (e *entry) looksLike(o *entry) bool {
	return e.size == o.size && e.mode == o.mode && e.uid == o.uid && e.gid == o.gid && e.mtime == o.mtime
}

// claim reports whether a copy is kept for the first time in this pass. Two equal files must not become one.
func (r *receiver) claim(has *entry) bool {
	claimed, err := r.claimed.get(has.id.Inode)
	return err == nil && claimed == 0 && r.claimed.put(has.id.Inode, 1) == nil
}

// hasAttributes reports whether the former file is known to have the size and all attributes of e.
func (w *want) hasAttributes(e *entry, buf []byte) bool {
	has, err := statAt(w.old, "")
	if err == nil {
		has.xattrs, err = readXattrs(w.old, buf)
	}
	return err == nil && has.looksLike(e) && slices.Equal(has.xattrs, e.xattrs)
}

// hasHole reports whether the former file has no data from start on, and has data at end.
func (w *want) hasHole(start, end int64) bool {
	data, err := unix.Seek(w.old, start, unix.SEEK_DATA)
	return err == nil && data == end
}

// detach replaces a shared copy by a new file with its bytes up to end.
func (r *receiver) detach(w *want, end int64) (err error) {
	path := r.Index + ".detached"
	os.Remove(path) // a crash may have left it
	defer os.Remove(path)
	if w.fd, err = unix.Open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600); err != nil {
		return err
	}
	r.detached[w.inode] = true
	err = readChunks(w.old, 0, end, make([]byte, chunkSize), func(offset int64, chunk []byte) error {
		return errors.Join(r.ctx.Err(), r.takeSpace(int64(len(chunk))), copyRange(w.old, w.fd, offset, chunk))
	})
	for i := 0; i < len(w.names) && err == nil; i++ {
		err = w.names[i].replace(w.inode, path)
	}
	return err
}

// replace gives the name to the file at a path, unless the inode has lost it: a directory that changes may list a name twice.
func (n sharedName) replace(inode uint64, path string) error {
	has, err := lookUp(n.dir, n.name)
	if err != nil || has == nil || has.id.Inode != inode {
		return err
	}
	dir, err := statAt(n.dir, "")
	if err != nil {
		return err
	}
	return errors.Join(unix.Unlinkat(n.dir, n.name, 0), unix.Linkat(unix.AT_FDCWD, path, n.dir, n.name, 0), setMtime(n.dir, dir.mtime))
}
