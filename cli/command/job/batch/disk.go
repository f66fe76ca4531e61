package batch

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ddocker/protocol"
)

func isRegular(dir *os.Root, name string) bool {
	info, err := dir.Lstat(name)
	return err == nil && info.Mode().IsRegular()
}

func isDirectory(dir *os.Root, name string) bool {
	info, err := dir.Lstat(name)
	return err == nil && info.IsDir()
}

// pointsInside reports whether the target of a link names a place in the directory, by this system's rules for paths.
func pointsInside(link, target string) bool {
	isRooted := strings.HasPrefix(filepath.ToSlash(target), "/") || filepath.IsAbs(target)
	return !isRooted && filepath.IsLocal(filepath.Join(filepath.Dir(link), target))
}

// isBelowLink reports whether a parent of the name is no real directory.
func isBelowLink(dir *os.Root, name string) bool {
	for parent := filepath.Dir(name); parent != "."; parent = filepath.Dir(parent) {
		if info, err := dir.Lstat(parent); err == nil && !info.IsDir() {
			return true
		}
	}
	return false
}

// enter returns a directory, which it makes if necessary.
func (u *unpacker) enter(name string) (*os.Root, error) { return u.cursor.Enter(name, u.makeDir) }

// makeDir makes a directory in its parent. A file in its place gives way, as it does to another file. With ReplacesLinks so does a
// link, so that nothing is written into its former target. A link that leads out of the tree is the user's own, and stays.
func (u *unpacker) makeDir(parent *os.Root, name string) error {
	base := filepath.Base(name)
	err := parent.Mkdir(base, 0o777)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}

	info, err := parent.Lstat(base)
	if err != nil || info.IsDir() {
		return err
	}
	target, _ := parent.Readlink(base) // empty for all that is no link
	isOldLink := target != "" && u.ReplacesLinks && pointsInside(name, target)
	switch {
	case isOldLink, info.Mode().IsRegular() && u.isAsWritten(parent, name, info):
		err = parent.Remove(base)
	case info.Mode().IsRegular():
		err = u.renameOwn(parent, name)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	return parent.Mkdir(base, 0o777)
}

// replace gives a name in dir itself to what create makes, so that a transfer that breaks off leaves the old file whole. A
// killed fetch may have left a file under the temporary name.
func replace(dir *os.Root, name string, create func(temporary string) error) error {
	temporary := temporaryFor(name)
	err := create(temporary)
	if err == nil {
		err = renameOver(dir, temporary, name)
	}
	if err != nil {
		_ = dir.Remove(temporary) // it may not exist
	}
	return err
}

// renameOver is a rename that also replaces an empty directory.
func renameOver(dir *os.Root, from, to string) error {
	err := dir.Rename(from, to)
	if err == nil || !isDirectory(dir, to) {
		return err
	}
	if err := dir.Remove(to); err != nil { // its files may exist nowhere else by now
		return errors.New("a directory with files has that name on this machine: move it away, and fetch again")
	}
	return dir.Rename(from, to)
}

// temporaryFor returns a name beside another one. It differs for each, because members are fetched side by side.
func temporaryFor(name string) string {
	sum := sha256.Sum256([]byte(name))
	return filepath.Join(filepath.Dir(name), temporaryPrefix+hex.EncodeToString(sum[:4]))
}

const temporaryPrefix = ".ddocker-fetch-"

// IsTemporary reports whether a name in a directory is one under which [Unpack] writes a file until it is whole.
func IsTemporary(name string) bool { return strings.HasPrefix(name, temporaryPrefix) }

// overLeftover makes something under a temporary name. It tries again if that is taken.
func overLeftover(dir *os.Root, temporary string, create func() error) error {
	err := create()
	if errors.Is(err, fs.ErrExist) && dir.Remove(temporary) == nil {
		return create()
	}
	return err
}

func modeOf(h *tar.Header) fs.FileMode { return h.FileInfo().Mode().Perm() | protocol.OwnerMode }

func (u *unpacker) unpackFile(dir *os.Root, name string, h *tar.Header, content io.Reader) error {
	err := writeFile(dir, name, modeOf(h), func(file *os.File) error {
		out := &holeWriter{file: file}
		size, err := io.CopyBuffer(out, content, u.buffer)
		if err == nil && out.endsWithHole {
			return file.Truncate(size)
		}
		return err
	})
	if err != nil {
		return err
	}
	return dir.Chtimes(name, h.ModTime, h.ModTime)
}

// holeWriter skips zeros in a new file, because an archive has a sparse file in full.
type holeWriter struct {
	file         *os.File
	endsWithHole bool
}

func (w *holeWriter) Write(p []byte) (int, error) {
	w.endsWithHole = !slices.ContainsFunc(p, func(b byte) bool { return b != 0 })
	if !w.endsWithHole {
		return w.file.Write(p)
	}
	_, err := w.file.Seek(int64(len(p)), io.SeekCurrent)
	return len(p), err
}

// writeFile makes a file under a temporary name.
func writeFile(dir *os.Root, temporary string, mode fs.FileMode, write func(*os.File) error) error {
	var file *os.File
	err := overLeftover(dir, temporary, func() (err error) {
		// O_NONBLOCK means nothing to a file, but spares package os four system calls.
		file, err = dir.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL|syscall.O_NONBLOCK, mode)
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}
