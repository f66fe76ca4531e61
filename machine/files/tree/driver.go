package tree

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"syscall"

	"golang.org/x/sys/unix"
)

// At each start with a GPU, the hooks of NVIDIA's toolkit set up the container's linker for the host's driver. They never
// undo that, and write again all that the next start needs.

// hookFile matches the settings that the hooks write.
var hookFile = regexp.MustCompile(`^etc/(ld\.so\.conf\.d/(00-compat|(00-|zz-)?nvcr)-[0-9a-f-]+|nvidia/nvidia-application-profiles-rc\.d/10-container)\.conf$`)

// hookLibrary matches the libraries that the hooks put into the linker's cache: the image's compatibility driver, and the
// host's driver. The linker needs no cache for a library that is really in one of those system directories.
var hookLibrary = regexp.MustCompile(`^(/usr/local/cuda[^/]*/compat[^/]*(/lib[^/]*)?|(/usr)?/lib(32|64)?(/\w+-linux-gnu)?)/` + driverName + `\.so[.\d]*$`)

const (
	linkerCache = "etc/ld.so.cache"
	// maxLinkerCache is far more than any real cache has, in bytes.
	maxLinkerCache = 16 << 20
)

// ResetLinker removes what the hooks have set up from the upper directory of a container that does not run.
func ResetLinker(layer string) error {
	root, err := os.OpenRoot(layer)
	if err != nil {
		return err
	}
	defer root.Close()
	if !hasDir(root, "etc") {
		return nil
	}
	for _, dir := range []string{"etc/ld.so.conf.d", "etc/nvidia/nvidia-application-profiles-rc.d"} {
		if !hasDir(root, dir) {
			continue
		}
		entries, err := fs.ReadDir(root.FS(), dir)
		for _, e := range entries {
			if name := path.Join(dir, e.Name()); e.Type().IsRegular() && hookFile.MatchString(name) {
				err = errors.Join(err, root.Remove(name))
			}
		}
		if err != nil {
			return err
		}
	}
	return pruneLinkerCache(root)
}

func hasDir(root *os.Root, name string) bool {
	info, err := root.Lstat(name)
	return err == nil && info.IsDir()
}

// pruneLinkerCache is for a start without a GPU, at which no hook renews the cache. The image's own cache would lack the
// libraries that the user has installed.
func pruneLinkerCache(root *os.Root) error {
	info, err := root.Lstat(linkerCache)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxLinkerCache {
		return nil
	}
	cache, err := root.ReadFile(linkerCache)
	if err != nil || !dropHookLibraries(cache) {
		return err
	}
	const next = linkerCache + "~" // as ldconfig calls it
	if err := root.RemoveAll(next); err != nil {
		return err
	}
	f, err := root.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	_, err = f.Write(cache)
	if err := errors.Join(err, f.Chown(int(owner.Uid), int(owner.Gid)), f.Chmod(info.Mode()), f.Sync(), f.Close()); err != nil {
		return err
	}
	return root.Rename(next, linkerCache)
}

// dropHookLibraries removes entries from glibc's cache in place, and reports whether it has found any. Strings stay where
// they are. A table in the format before glibc 2.2 may come first; linkers ignore it.
func dropHookLibraries(cache []byte) bool {
	const (
		magic                = "glibc-ld.so.cache1.1"
		headerSize, countAt  = 48, len(magic)
		entrySize, pathField = 24, 8
	)
	start := bytes.Index(cache, []byte(magic))
	if start < 0 || len(cache) < start+headerSize {
		return false
	}
	table := cache[start:] // offsets count from here
	count, entries := int(binary.NativeEndian.Uint32(table[countAt:])), table[headerSize:]
	if count > len(entries)/entrySize {
		return false
	}
	kept := 0
	for i := range count {
		entry := entries[i*entrySize:][:entrySize]
		at := min(int(binary.NativeEndian.Uint32(entry[pathField:])), len(table))
		library, _, _ := bytes.Cut(table[at:min(at+unix.NAME_MAX, len(table))], []byte{0})
		if !hookLibrary.Match(library) {
			copy(entries[kept*entrySize:], entry)
			kept++
		}
	}
	binary.NativeEndian.PutUint32(table[countAt:], uint32(kept))
	return kept < count
}

// RemoveDriverStubs removes from the upper directory of a container that does not run what [isDriverStub] leaves out of a copy.
func RemoveDriverStubs(layer string) error {
	root, err := os.OpenRoot(layer)
	if err != nil {
		return err
	}
	defer root.Close()
	var stubs []string // a link is known by its library, so nothing is removed during the walk
	err = walkAll(layer, func(w *walker, e *entry) error {
		if top := w.stack[len(w.stack)-1]; !e.is(unix.S_IFDIR) && isDriverStub(top.fd, top.name, e) {
			stubs = append(stubs, path.Join(append(w.names(), e.name)...))
		}
		return nil
	})
	for _, name := range stubs {
		err = errors.Join(err, root.Remove(name))
	}
	return err
}

// walkAll calls do for each file of a tree. The top of the walker's stack is the file's directory, or the file itself
// if it is a directory.
func walkAll(dir string, do func(*walker, *entry) error) error {
	w := newWalker(Source{Dir: dir})
	defer w.close()
	for {
		e, handle, err := w.next()
		if closeAll(handle); err == io.EOF {
			return nil
		}
		if err == nil && e != nil {
			err = do(w, e)
		}
		if err != nil {
			return err
		}
	}
}
