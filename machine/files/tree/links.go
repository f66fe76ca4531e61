package tree

import (
	"bufio"
	"hash/maphash"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// links remembers, on the disk, where a pass has put the first name of each file that has several.
type links struct {
	seed   maphash.Seed
	places *table   // the offset of a place, by the hash of the source's identity
	file   *os.File // places, one after the other; nil until there is one
	end    int64
	in     *bufio.Reader

	lastDir int64 // the place of the directory that was opened last
	lastFD  int
}

// place is a name in the target.
type place struct {
	dir    int64 // the offset of its directory's place, or inRoot
	name   string
	source Identity // of a file
	inode  uint64   // of its copy
}

// inRoot stands for the place of the root. Offsets begin after it, so that 0 is no place.
const inRoot = 1

func newLinks(path string) *links {
	return &links{seed: maphash.MakeSeed(), places: &table{path: path}, end: inRoot + 1, in: bufio.NewReaderSize(nil, 2*maxName), lastFD: none}
}

func (l *links) close() {
	l.places.discard()
	l.file.Close() // nil is no harm
	closeAll(l.lastFD)
}

func (l *links) write(p place) (offset int64, err error) {
	if l.file == nil {
		if l.file, err = os.OpenFile(l.places.path+".places", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
			return 0, err
		}
		os.Remove(l.file.Name())
	}
	b := appendNumbers(appendText(appendNumbers(nil, uint64(p.dir)), p.name), p.source.Device, p.source.Inode, uint64(p.source.Born), p.inode)
	offset, l.end = l.end, l.end+int64(len(b))
	_, err = l.file.WriteAt(b, offset)
	return offset, err
}

func (l *links) read(offset int64) (place, error) {
	l.in.Reset(io.NewSectionReader(l.file, offset, l.end-offset))
	d := decoder{in: l.in}
	p := place{d.offset(), d.text(maxName), Identity{d.uint64(), d.uint64(), int64(d.uint64())}, d.uint64()}
	return p, d.err
}

// remember notes a file in the last of the open directories.
func (l *links) remember(stack []*directory, e *entry, inode uint64) (err error) {
	known := len(stack) - 1
	for stack[known].place == 0 {
		known--
	}
	for i := known + 1; i < len(stack); i++ {
		if stack[i].place, err = l.write(place{dir: stack[i-1].place, name: stack[i].name}); err != nil {
			return err
		}
	}
	offset, err := l.write(place{stack[len(stack)-1].place, e.name, e.id, inode})
	if err != nil {
		return err
	}
	return l.places.put(maphash.Comparable(l.seed, e.id), uint64(offset))
}

// find returns the first name of a file of the source, or nil.
func (l *links) find(source Identity) (*place, error) {
	offset, err := l.places.get(maphash.Comparable(l.seed, source))
	if offset == 0 {
		return nil, err
	}
	p, err := l.read(int64(offset))
	if err != nil || p.source != source {
		return nil, err
	}
	return &p, nil
}

// trace returns the names of the directories that lead from the root to a place.
func (l *links) trace(to *place) (names []string, err error) {
	for offset := to.dir; offset != inRoot; {
		p, err := l.read(offset)
		if err != nil {
			return nil, err
		}
		names, offset = append(names, p.name), p.dir
	}

	slices.Reverse(names)
	return names, nil
}

// link gives the file at a place another name.
func (l *links) link(root int, first *place, dir int, name string) error {
	if first.dir != l.lastDir {
		names, err := l.trace(first)
		if err != nil {
			return err
		}
		fd, err := openDir(root, ".")
		for _, name := range names {
			if parent := fd; err == nil {
				fd, err = openDir(parent, name)
				closeAll(parent)
			}
		}
		if err != nil {
			return err
		}
		closeAll(l.lastFD)
		l.lastDir, l.lastFD = first.dir, fd
	}
	return unix.Linkat(l.lastFD, first.name, dir, name, 0)
}
