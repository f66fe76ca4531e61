package tree

import (
	"archive/tar"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// Overlayfs copies a file of the image into the upper directory at a chmod, a chown, a touch or an open for writing. That copy
// would hide a later version of the file, although the container has not written it.

// maxCompared is the size up to which a file is read although it is known to differ from the one that was sent.
const maxCompared = 16 << 20

// CompareSent calls visit for the files and links in sent, which is the tar of a layer below the upper directory. Sums are the
// SHA-256 of a file's content or of a link's target. Own is empty if the upper directory has neither, or a large other file.
func CompareSent(upper string, sent io.Reader, visit func(h *tar.Header, sum, own string)) error {
	return walkSent(upper, sent, func(root *os.Root, h *tar.Header, content io.Reader) error {
		sum, err := sumOf(io.MultiReader(strings.NewReader(h.Linkname), content))
		if err != nil {
			return err
		}
		own, err := sumOwn(root, h)
		visit(h, sum, own)
		return err
	})
}

// RenewSent gives the copies that still have the content of the layer sent that of the layer next, or removes them if next lacks
// them. They keep their owners, and modes that were changed. Other names of a copy keep its content. RenewSent syncs nothing and
// is not atomic, so the upper directory must be a clone.
func RenewSent(upper string, sent, next io.Reader) error {
	sentModes := map[string]int64{}
	err := CompareSent(upper, sent, func(h *tar.Header, sum, own string) {
		if sum == own {
			sentModes[h.Name] = h.Mode
		}
	})
	if err != nil || len(sentModes) == 0 {
		return err
	}
	buf := make([]byte, chunkSize)
	err = walkSent(upper, next, func(root *os.Root, h *tar.Header, content io.Reader) error {
		mode, isCopy := sentModes[h.Name]
		if !isCopy {
			return nil
		}
		delete(sentModes, h.Name)
		return renewFile(root, h, content, uint32(mode), buf)
	})
	for name := range sentModes {
		err = errors.Join(err, os.Remove(path.Join(upper, name))) // sumOwn has seen that no parent is a link
	}
	return err
}

// walkSent calls do for the files and links of a layer's tar, with their names cleaned.
func walkSent(upper string, layer io.Reader, do func(*os.Root, *tar.Header, io.Reader) error) error {
	root, err := os.OpenRoot(upper)
	if err != nil {
		return err
	}
	defer root.Close()
	for in := tar.NewReader(layer); ; {
		h, err := in.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Name = path.Clean(h.Name); !fs.ValidPath(h.Name) || h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeSymlink {
			continue
		}
		if err := do(root, h, in); err != nil {
			return err
		}
	}
}

func sumOf(content io.Reader) (string, error) {
	hash := sha256.New()
	_, err := io.Copy(hash, content)
	return fmt.Sprintf("%x", hash.Sum(nil)), err
}

// sumOwn returns the sum of what the upper directory has in the place of an entry, if that is of the entry's type.
func sumOwn(root *os.Root, h *tar.Header) (string, error) {
	for dir := path.Dir(h.Name); dir != "."; dir = path.Dir(dir) {
		if !hasDir(root, dir) { // behind a link is another file
			return "", nil
		}
	}
	info, err := root.Lstat(h.Name)
	switch {
	case err != nil, info.Mode().Type() != h.FileInfo().Mode().Type(), info.Size() > max(h.Size, maxCompared):
		return "", nil
	case h.Typeflag == tar.TypeSymlink:
		target, err := root.Readlink(h.Name)
		return fmt.Sprintf("%x", sha256.Sum256([]byte(target))), err
	}
	file, err := root.OpenFile(h.Name, os.O_RDONLY|unix.O_NONBLOCK, 0) // a container that starts may put a pipe there
	if err != nil {
		return "", err
	}
	defer file.Close()
	return sumOf(io.LimitReader(file, info.Size()))
}

// renewFile puts a new file in the place of a copy, whose inode belongs to the clone's source, too.
func renewFile(root *os.Root, h *tar.Header, content io.Reader, sentMode uint32, buf []byte) error {
	was, err := statAt(unix.AT_FDCWD, path.Join(root.Name(), h.Name))
	if err == nil {
		err = root.Remove(h.Name)
	}
	if err != nil {
		return err
	}
	if h.Typeflag == tar.TypeSymlink {
		return errors.Join(root.Symlink(h.Linkname, h.Name), root.Lchown(h.Name, int(was.uid), int(was.gid)))
	}
	file, err := root.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	// Only the bits that the container has changed stay, so a script that has become executable on either side is so.
	changed := (was.mode ^ sentMode) & 0o7777
	was.mode = unix.S_IFREG | was.mode&changed | uint32(h.Mode)&0o777&^changed
	if _, err = io.Copy(file, content); err == nil {
		err = setAttributes(int(file.Fd()), &was, buf)
	}
	return errors.Join(err, file.Close(), root.Chtimes(h.Name, h.ModTime, h.ModTime))
}
