package inside

import (
	"archive/tar"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Walk calls visit for the directories, links and regular files below a directory, or for one file, with the rights of the container's
// user. Names are relative to the directory. Visit may call open for a regular file, but must use no path or network of the host.
// What is missing or cannot be read is left out.
func (c *Container) Walk(top string, visit func(h *tar.Header, open func() (io.ReadCloser, error)) error) error {
	return c.once("", func(t *thread) error {
		top, err := filepath.EvalSymlinks(top)
		if err != nil {
			return nil
		}
		return filepath.Walk(top, func(at string, is fs.FileInfo, err error) error {
			if err != nil {
				return nil
			}
			h := &tar.Header{Mode: int64(is.Mode().Perm()), ModTime: is.ModTime(), ChangeTime: time.Unix(is.Sys().(*syscall.Stat_t).Ctim.Unix())}
			if h.Name, err = filepath.Rel(top, at); at == top && !is.IsDir() {
				h.Name = is.Name()
			}
			switch is.Mode().Type() {
			case 0:
				h.Typeflag, h.Size = tar.TypeReg, is.Size()
			case fs.ModeDir:
				h.Typeflag = tar.TypeDir
			case fs.ModeSymlink:
				h.Typeflag = tar.TypeSymlink
				h.Linkname, err = os.Readlink(at)
			}
			if h.Typeflag == 0 || err != nil {
				return nil
			}
			return visit(h, func() (io.ReadCloser, error) { return t.open(at, os.O_RDONLY, 0) })
		})
	})
}
