package layers

import (
	"archive/tar"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"strings"
	"time"

	"github.com/moby/go-archive"
)

// codeFile is a file of any type in the code's layer. Hard links share one.
type codeFile struct {
	header   *tar.Header
	offset   int64                // of the content in the tar
	children map[string]*codeFile // nil unless it is a directory; a whiteout has the value nil
	isOpaque bool
}

// newCodeDir returns a directory for which the tar has had no header yet.
func newCodeDir() *codeFile {
	return &codeFile{header: &tar.Header{Typeflag: tar.TypeDir, Mode: 0o755, ModTime: time.Unix(0, 0)}, children: map[string]*codeFile{}}
}

// indexCode reads only the headers of a layer, and returns its root. A nil layer is empty.
func indexCode(layer *os.File) (*codeFile, error) {
	root := newCodeDir()
	if layer == nil {
		return root, nil
	}
	position := io.NewSectionReader(&readAhead{file: layer}, 0, math.MaxInt64)
	in := tar.NewReader(position)
	for {
		h, err := in.Next()
		if err == io.EOF {
			return root, nil
		} else if err != nil {
			return nil, fmt.Errorf("read %s: %w", layer.Name(), err)
		}

		parent, name := path.Split(path.Clean("/" + h.Name))
		dir := root.makeDirs(parent)
		switch deleted, isWhiteout := strings.CutPrefix(name, archive.WhiteoutPrefix); {
		case name == "", h.Typeflag == tar.TypeXGlobalHeader:
		case name == archive.WhiteoutOpaqueDir:
			dir.isOpaque = true
		case isWhiteout:
			dir.children[deleted] = nil
		case h.Typeflag == tar.TypeDir:
			dir.makeDirs(name).header = h
		case h.Typeflag == tar.TypeLink:
			target, _ := root.find(path.Clean("/" + h.Linkname))
			if target == nil || target.children != nil {
				return nil, fmt.Errorf("read %s: the hard link %q leads to no file of the layer", layer.Name(), h.Name)
			}
			dir.children[name] = target
		default:
			offset, _ := position.Seek(0, io.SeekCurrent) // cannot fail
			dir.children[name] = &codeFile{header: h, offset: offset}
		}
	}
}

func isSlash(r rune) bool { return r == '/' }

func (f *codeFile) makeDirs(at string) *codeFile {
	for name := range strings.FieldsFuncSeq(at, isSlash) {
		if child := f.children[name]; child == nil || child.children == nil {
			f.children[name] = newCodeDir()
		}
		f = f.children[name]
	}
	return f
}

// find returns the file at a path, or nil, and whether the layer hides all that the base has there.
func (f *codeFile) find(at string) (found *codeFile, hidesBase bool) {
	for name := range strings.FieldsFuncSeq(at, isSlash) {
		child, isListed := f.children[name]
		if child == nil {
			return nil, hidesBase || isListed
		}
		f = child
		hidesBase = hidesBase || f.isOpaque || f.children == nil
	}
	return f, hidesBase
}

// readAhead saves two of the three system calls that a tar.Reader makes for each header.
type readAhead struct {
	file       io.ReaderAt
	start, end int64 // of the buffer's content in the file
	buffer     [4096]byte
}

// ReadAt reads from the buffer if the bytes fit in it.
func (r *readAhead) ReadAt(p []byte, offset int64) (int, error) {
	end := offset + int64(len(p))
	if offset < r.start || end > r.end {
		n, _ := r.file.ReadAt(r.buffer[:], offset) // an error that matters is repeated below
		r.start, r.end = offset, offset+int64(n)
	}
	if end > r.end {
		return r.file.ReadAt(p, offset)
	}
	return copy(p, r.buffer[offset-r.start:]), nil
}
