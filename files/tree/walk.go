package tree

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// Source is a tree that is read.
type Source struct {
	// Dir is its root. Without one, the tree is empty.
	Dir string
	// Layer says that it is the upper directory of a container's overlay.
	Layer bool
	// Prefix, unless it is empty, selects the files in Dir whose names begin with it. They get As in its place.
	Prefix, As string
}

// walker visits the files of a source, depth first and in the order of the file system.
type walker struct {
	Source
	begun bool
	mount uint64
	stack []visit
	buf   []byte
}

// visit is a directory that is being read.
type visit struct {
	name  string
	fd    int // none for a directory that counts as empty
	names []string
}

func newWalker(s Source) *walker { return &walker{Source: s, buf: make([]byte, chunkSize)} }

func (w *walker) close() {
	for _, v := range w.stack {
		closeAll(v.fd)
	}
}

// next returns the next file, nil at the end of a directory, or io.EOF after that of the root. With a regular file
// comes a handle, which the caller closes, and no extended attributes.
func (w *walker) next() (e *entry, handle int, err error) {
	if !w.begun {
		w.begun = true
		e, err := w.enterRoot()
		return e, none, err
	}
	for len(w.stack) > 0 {
		top := &w.stack[len(w.stack)-1]
		if len(top.names) == 0 && top.fd != none {
			if top.names, err = readNames(top.fd, w.buf); err != nil {
				return nil, none, w.explain("", err)
			}
		}
		if len(top.names) == 0 {
			closeAll(top.fd)
			w.stack = w.stack[:len(w.stack)-1]
			return nil, none, nil
		}
		name, as := top.names[0], top.names[0]
		top.names = top.names[1:]
		if len(w.stack) == 1 {
			rest, selected := strings.CutPrefix(name, w.Prefix)
			if as = w.As + rest; !selected {
				continue
			}
		}
		handle, err := openPath(top.fd, name)
		if err == unix.ENOENT {
			continue
		} else if err != nil {
			return nil, none, w.explain(name, err)
		}
		e, err := w.describe(top.fd, handle, as)
		if e != nil && e.is(unix.S_IFREG) {
			return e, handle, nil
		}
		closeAll(handle)
		if e != nil || err != nil {
			return e, none, w.explain(name, err)
		}
	}
	return nil, none, io.EOF
}

func (w *walker) enterRoot() (*entry, error) {
	if w.Dir == "" {
		return w.enterEmpty(""), nil
	}
	fd, err := unix.Open(w.Dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: w.Dir, Err: err}
	}
	defer closeAll(fd)
	root, err := statAt(fd, "")
	if err != nil {
		return nil, err
	}
	w.mount = root.mount
	return w.describe(none, fd, "")
}

func (w *walker) enterEmpty(name string) *entry {
	w.stack = append(w.stack, visit{name: name, fd: none})
	return &entry{name: name, mode: unix.S_IFDIR | 0o755, uid: uint32(os.Geteuid()), gid: uint32(os.Getegid())}
}

// describe returns the entry of a file, or nil if it is left out. It enters a directory.
func (w *walker) describe(dir, handle int, name string) (*entry, error) {
	e, err := statAt(handle, "")
	if err != nil {
		return nil, err
	}
	e.name = name
	switch {
	case e.is(unix.S_IFDIR) && len(w.stack) > maxDepth:
		return nil, &UnsupportedError{fmt.Sprintf("it is more than %d directories deep", maxDepth)}
	case e.mount != w.mount && e.is(unix.S_IFDIR):
		return w.enterEmpty(name), nil
	case e.mount != w.mount:
		return nil, nil
	case e.is(unix.S_IFLNK):
		n, err := unix.Readlinkat(handle, "", w.buf[:maxText])
		if err != nil {
			return nil, err
		}
		e.target = string(w.buf[:n])
	}
	if w.Layer && dir != none && isDriverStub(dir, w.stack[len(w.stack)-1].name, &e) {
		return nil, nil
	}
	if !e.is(unix.S_IFREG) {
		if e.xattrs, err = w.readXattrs(handle); err != nil {
			return nil, err
		}
	}
	if e.is(unix.S_IFDIR) {
		fd, err := unix.Open(pathOf(handle), unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			return nil, err
		}
		w.stack = append(w.stack, visit{name: name, fd: fd})
	}
	return &e, nil
}

func (w *walker) readXattrs(fd int) ([]xattr, error) {
	xattrs, err := readXattrs(fd, w.buf)
	if err == nil && w.Layer {
		err = checkOverlay(xattrs)
	}
	return xattrs, err
}

// explain adds the path of a file in the present directory to an error.
func (w *walker) explain(name string, err error) error {
	if err == nil {
		return nil
	}
	var names []string
	for _, v := range w.stack {
		names = append(names, v.name)
	}
	return explain("read", append(names, name), err)
}

// explain adds the end of a path to an error.
func explain(verb string, names []string, err error) error {
	const shown = 200 // bytes
	at := path.Join(".", path.Join(names...))
	if len(at) > shown {
		at = "..." + at[len(at)-shown:]
	}
	return fmt.Errorf("%s %q: %w", verb, at, err)
}

// Measure returns the bytes that a copy of a tree sends, and the number of its files. It fails for a tree that [Send]
// would refuse.
func Measure(ctx context.Context, s Source) (bytes, files int64, err error) {
	w := newWalker(s)
	defer w.close()
	total := 0.0
	for files = -1; ctx.Err() == nil; { // the root does not count
		e, handle, err := w.next()
		if err == io.EOF {
			return int64(math.Round(total)), files, nil
		} else if err != nil {
			return 0, 0, err
		}
		if e != nil {
			files++
		}
		if handle == none {
			continue
		}
		total += float64(min(e.size, e.allocated)) / float64(max(e.links, 1)) // each name has its share
		_, err = w.readXattrs(handle)
		if closeAll(handle); err != nil {
			return 0, 0, w.explain(e.name, err)
		}
	}
	return 0, 0, context.Cause(ctx)
}
