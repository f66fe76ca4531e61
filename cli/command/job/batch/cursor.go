package batch

import (
	"io/fs"
	"os"
	"path/filepath"
)

// cursor keeps one directory of a tree open. [os.Root] walks each path from the top, which costs more than writing a small file.
// As a file system, it is the whole tree.
type cursor struct {
	fs.ReadLinkFS
	top  *os.Root
	name string // of dir; empty if none is open
	dir  *os.Root
}

func newCursor(top *os.Root) *cursor { return &cursor{ReadLinkFS: top.FS().(fs.ReadLinkFS), top: top} }

// enter returns a directory, which stays open until another one is entered.
func (c *cursor) enter(name string) (*os.Root, error) {
	if name == c.name {
		return c.dir, nil
	}
	c.leave()
	dir, err := c.top.OpenRoot(name)
	if err == nil {
		c.name, c.dir = name, dir
	}
	return dir, err
}

// make is enter for a directory that may be missing.
func (c *cursor) make(name string) (*os.Root, error) {
	if name != c.name {
		if err := c.top.MkdirAll(name, 0o777); err != nil {
			return nil, err
		}
	}
	return c.enter(name)
}

func (c *cursor) leave() {
	if c.dir != nil {
		c.dir.Close()
	}
	c.name, c.dir = "", nil
}

// Lstat implements [fs.ReadLinkFS].
func (c *cursor) Lstat(name string) (fs.FileInfo, error) {
	if name = filepath.FromSlash(name); filepath.Dir(name) == c.name {
		return c.dir.Lstat(filepath.Base(name))
	}
	return c.top.Lstat(name)
}
