package tree

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// opaqueXattr marks a directory of an overlay that hides those of its name in the layers below.
const opaqueXattr = "trusted.overlay.opaque"

// lowerDir is a directory as the lower layers of an overlay show it. It has a descriptor for each layer that takes part, top
// first. Without any, the image lacks the directory.
type lowerDir []int

func openLower(layers []string) (root lowerDir, err error) {
	for _, layer := range layers {
		fd, err := unix.Open(layer, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			closeAll(root...)
			return nil, &os.PathError{Op: "open", Path: layer, Err: err}
		}
		root = append(root, fd)
	}
	return root, nil
}

// isWhiteout reports whether a file of an overlay's layer stands for a deleted one.
func (e *entry) isWhiteout() bool { return e.is(unix.S_IFCHR) && e.device == 0 }

// find describes a file, and returns the directory of the layer that has it. The error may be [fs.ErrNotExist].
func (d lowerDir) find(name string) (e entry, dir int, err error) {
	for _, dir := range d {
		e, err := statAt(dir, name)
		if err == unix.ENOENT {
			continue
		}
		if err == nil && e.isWhiteout() {
			break
		}
		return e, dir, err
	}
	return entry{}, none, fs.ErrNotExist
}

// enter opens a directory in this one.
func (d lowerDir) enter(name string) (child lowerDir, err error) {
	for _, dir := range d {
		fd, err := openDir(dir, name)
		switch err {
		case nil:
		case unix.ENOENT:
			continue
		case unix.ENOTDIR, unix.ELOOP: // any other file hides the directories below it
			return child, nil
		default:
			closeAll(child...)
			return nil, err
		}

		child = append(child, fd)
		var value [1]byte
		if n, err := unix.Fgetxattr(fd, opaqueXattr, value[:]); err == nil && string(value[:n]) == "y" {
			break
		}
	}
	return child, nil
}

// list returns the names in all layers, also those of deleted files. It works only once.
func (d lowerDir) list(buf []byte) (all []string, err error) {
	for _, dir := range d {
		for {
			names, err := readNames(dir, buf)
			if err != nil {
				return nil, err
			}
			if len(names) == 0 {
				break
			}
			all = append(all, names...)
		}
	}

	slices.Sort(all)
	return slices.Compact(all), nil
}

// hasSame reports whether the directory has a file that a layer need not replace by e. The time of a directory does not count.
func (d lowerDir) hasSame(e *entry, handle int, buf []byte) (bool, error) {
	was, dir, err := d.find(e.name)
	if err == fs.ErrNotExist {
		return false, nil
	} else if err != nil {
		return false, err
	}

	hasSameKind := was.mode == e.mode && was.uid == e.uid && was.gid == e.gid && was.device == e.device
	hasSameState := e.is(unix.S_IFDIR) || was.size == e.size && was.mtime == e.mtime
	if !hasSameKind || !hasSameState {
		return false, nil
	}

	old, err := openPath(dir, e.name)
	if err != nil {
		return false, err
	}
	defer closeAll(old)
	if was.xattrs, err = readXattrs(old, buf); err != nil || was.xattr(capabilityXattr) != e.xattr(capabilityXattr) {
		return false, err
	}

	switch {
	case e.is(unix.S_IFREG):
		return haveSameContent(old, handle, buf)
	case e.is(unix.S_IFLNK):
		n, err := unix.Readlinkat(old, "", buf)
		return err == nil && string(buf[:n]) == e.target, err
	}
	return true, nil
}

// haveSameContent compares two regular files of one size.
func haveSameContent(a, b int, buf []byte) (bool, error) {
	var files [2]*os.File
	for i, handle := range []int{a, b} {
		file, err := os.Open(pathOf(handle))
		if err != nil {
			return false, err
		}
		defer file.Close()
		files[i] = file
	}

	ofA, ofB := buf[:len(buf)/2], buf[len(buf)/2:]
	for {
		n, err := files[0].Read(ofA)
		if err == io.EOF {
			return true, nil
		}
		if err == nil {
			_, err = io.ReadFull(files[1], ofB[:n])
		}
		if err != nil || !bytes.Equal(ofA[:n], ofB[:n]) {
			return false, err
		}
	}
}
