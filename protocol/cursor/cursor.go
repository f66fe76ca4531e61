// Package cursor visits the many files of a tree without leaving it. A host reads a fetch with it, and the client writes one.
package cursor

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Cursor keeps one directory of a tree open, with those above it. [os.Root] walks each path from the top, which costs more than
// the work on a small file. As a file system, it is the whole tree.
type Cursor struct {
	fs.ReadLinkFS
	open []openDir // the top first
}

type openDir struct {
	*os.Root
	name string
}

// New returns a cursor at the top of a tree. The caller closes top, after [Cursor.Leave].
func New(top *os.Root) *Cursor {
	return &Cursor{top.FS().(fs.ReadLinkFS), []openDir{{top, "."}}}
}

// find returns the place of a directory among the open ones, or -1.
func (c *Cursor) find(name string) int {
	return slices.IndexFunc(c.open, func(dir openDir) bool { return dir.name == name })
}

// Enter returns a directory, which stays open until one beside or above it is entered. Its name must be clean. Prepare may be nil.
// It is called for each directory on the way that is not open yet.
func (c *Cursor) Enter(name string, prepare func(parent *os.Root, name string) error) (*os.Root, error) {
	if at := c.find(name); at >= 0 {
		c.closeFrom(at + 1)
		return c.open[at].Root, nil
	}
	if !filepath.IsLocal(name) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	parent, err := c.Enter(filepath.Dir(name), prepare)
	if err == nil && prepare != nil {
		err = prepare(parent, name)
	}
	if err != nil {
		return nil, err
	}

	dir, err := parent.OpenRoot(filepath.Base(name))
	if err != nil { // it may be a link to another part of the tree
		if dir, err = c.open[0].OpenRoot(name); err != nil {
			return nil, err
		}
	}
	c.open = append(c.open, openDir{dir, name})
	return dir, nil
}

// Leave closes all but the top.
func (c *Cursor) Leave() { c.closeFrom(1) }

func (c *Cursor) closeFrom(at int) {
	for _, dir := range c.open[at:] {
		dir.Close()
	}
	c.open = c.open[:at]
}

// Lstat implements [fs.ReadLinkFS].
func (c *Cursor) Lstat(name string) (fs.FileInfo, error) {
	name = filepath.FromSlash(name)
	if at := c.find(filepath.Dir(name)); at >= 0 {
		return c.open[at].Lstat(filepath.Base(name))
	}
	return c.open[0].Lstat(name)
}
