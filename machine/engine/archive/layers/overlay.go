package layers

import (
	"archive/tar"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"sync"
	"syscall"

	"github.com/moby/go-archive/tarheader"
	"golang.org/x/sys/unix"
)

const (
	xattrOpaque     = "trusted.overlay.opaque"
	xattrCapability = "security.capability"
	paxCapability   = "SCHILY.xattr." + xattrCapability
)

// overlay merges the upper directory and the code as overlayfs does.
type overlay struct {
	upper     *os.Root
	code      *codeTars
	checkCode func() error
	index     func() (*codeFile, error) // loads the code's index when it is first needed
	root      *file
	// volumes are the mounts that can be read, by their mount points. None has a mount within.
	volumes map[string]*os.Root
}

// file is a file of any type as the container sees it.
type file struct {
	path       string // absolute, without symbolic links
	parent     *file
	header     *tar.Header // its name has no meaning
	size       int64       // as lstat reports it
	capability string
	inCode     *tar.Reader // the content; nil in the upper directory
	identity
	isOpaque bool // the upper directory hides all lower layers, here or in a parent
}

// identity is equal for hard links.
type identity struct {
	inode  uint64 // in the upper directory
	offset int64  // in the code
}

func (f *file) is(kind byte) bool { return f.header.Typeflag == kind }

func openOverlay(upper, code string, checkCode func() error) (o *overlay, err error) {
	o = &overlay{checkCode: checkCode}
	o.index = sync.OnceValues(func() (*codeFile, error) { return loadIndex(code, checkCode) })
	if o.upper, err = os.OpenRoot(upper); err != nil {
		return nil, err
	}
	o.code, _ = openCode(code) // checkCode fails before a missing layer is read
	if o.root, err = o.statUpper("/"); err != nil {
		o.close()
		return nil, err
	}
	o.root.parent, o.root.isOpaque = o.root, false
	return o, nil
}

func (o *overlay) close() {
	o.upper.Close()
	o.code.close()
	for _, volume := range o.volumes {
		volume.Close()
	}
}

// locate returns the volume or else the upper directory, and a path's name in there.
func (o *overlay) locate(at string) (root *os.Root, name string) {
	for point, volume := range o.volumes {
		if hasAny(point, []string{at}) {
			return volume, "." + at[len(point):]
		}
	}
	return o.upper, "." + at
}

func (o *overlay) isInVolume(at string) bool {
	root, _ := o.locate(at)
	return root != o.upper
}

// open opens a directory or a regular file. In a volume, a running container may have put a device or a pipe in its place.
func (o *overlay) open(f *file) (*os.File, error) {
	root, name := o.locate(f.path)
	handle, err := root.OpenFile(name, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer handle.Close()

	info, err := handle.Stat()
	if err != nil {
		return nil, err
	}
	if !info.IsDir() && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s was replaced during the copy", f.path)
	}
	return os.Open(fmt.Sprint("/proc/self/fd/", handle.Fd()))
}

// lookup returns an entry of a directory, or nil. hidesBase says of a missing entry that the base cannot supply it.
func (o *overlay) lookup(dir *file, name string) (f *file, hidesBase bool, err error) {
	at := path.Join(dir.path, name)
	if dir.inCode == nil || o.isInVolume(at) {
		f, err := o.statUpper(at)
		if f != nil {
			f.parent, f.isOpaque = dir, f.isOpaque || dir.isOpaque
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return f, true, err
		}
	}

	c, hidesBase, err := o.findInCode(dir, at)
	if c == nil {
		return nil, hidesBase, err
	}
	if err := o.checkCode(); err != nil {
		return nil, false, err
	}
	h, content, err := c.open(o.code)
	if err != nil {
		return nil, false, err
	}

	f = &file{path: at, parent: dir, header: h, size: h.Size, capability: h.PAXRecords[paxCapability]}
	f.inCode, f.offset = content, c.Offset
	if f.is(tar.TypeSymlink) {
		f.size = int64(len(h.Linkname))
	} else if f.is(tar.TypeDir) {
		f.size = 4096 // it depends on the file system
	}
	return f, true, nil
}

// findInCode is [codeFile.find] for the path of a directory or of one of its entries.
func (o *overlay) findInCode(dir *file, at string) (c *codeFile, hidesBase bool, err error) {
	if dir.isOpaque || o.isInVolume(at) {
		return nil, true, nil
	}
	root, err := o.index()
	if err != nil {
		return nil, false, err
	}
	c, hidesBase = root.find(at)
	return c, hidesBase, nil
}

// list returns the sorted names in a directory, with those of whiteouts.
func (o *overlay) list(dir *file) (names []string, err error) {
	if dir.inCode == nil {
		opened, err := o.open(dir)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		if names, err = opened.Readdirnames(0); err != nil {
			return nil, err
		}
	}

	c, _, err := o.findInCode(dir, dir.path)
	if c != nil {
		names = slices.AppendSeq(names, maps.Keys(c.Children))
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// typeSocket is a type of file that tar lacks.
const typeSocket = 's'

// statUpper describes a file of the upper directory or of a volume. It returns nil for a whiteout.
func (o *overlay) statUpper(at string) (*file, error) {
	root, name := o.locate(at)
	info, err := root.Lstat(name)
	if err != nil || root == o.upper && isWhiteout(info) {
		return nil, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	f := &file{path: at, size: info.Size(), identity: identity{inode: stat.Ino}}

	var target string
	switch info.Mode().Type() {
	case fs.ModeSocket:
		f.header = &tar.Header{Typeflag: typeSocket, Mode: int64(stat.Mode), ModTime: info.ModTime()}
		return f, nil
	case fs.ModeSymlink:
		target, err = root.Readlink(name)
	case fs.ModeDir, 0:
		err = o.readXattrs(f)
	}
	if err != nil {
		return nil, err
	}
	f.header, err = tarheader.FileInfoHeaderNoLookups(info, target)
	return f, err
}

func isWhiteout(info fs.FileInfo) bool {
	return info.Mode()&fs.ModeCharDevice != 0 && info.Sys().(*syscall.Stat_t).Rdev == 0
}

func (o *overlay) readXattrs(f *file) error {
	opened, err := o.open(f)
	if err != nil {
		return err
	}
	defer opened.Close()

	for _, option := range []string{"metacopy", "redirect"} {
		if _, err := unix.Fgetxattr(int(opened.Fd()), "trusted.overlay."+option, nil); err == nil && !o.isInVolume(f.path) {
			return fmt.Errorf("overlayfs has left the content of %s in the image (%s)", f.path, option)
		}
	}
	f.isOpaque, f.capability = readXattr(opened, xattrOpaque) == "y", readXattr(opened, xattrCapability)
	return nil
}

// readXattr returns a short extended attribute, or "" if the file lacks it.
func readXattr(f *os.File, name string) string {
	var value [64]byte
	n, err := unix.Fgetxattr(int(f.Fd()), name, value[:])
	if err != nil {
		return ""
	}
	return string(value[:n])
}
