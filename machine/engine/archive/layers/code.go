package layers

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/moby/go-archive"

	"ddocker/internal/durable"
)

// indexSuffix makes the name of a layer's index from that of its tar. Reading 50,000 headers takes half a second, which is too
// long for each member of a sweep. The index is only a cache, in gob because names need not be UTF-8, and in gzip for its checksum.
const indexSuffix = ".index"

// FileChanges is the name of the tar with the layer of changes, if the code has one. It is beside the tar of the whole layer.
const FileChanges = "changes.tar"

func changesOf(code string) string { return filepath.Join(filepath.Dir(code), FileChanges) }

// CountCode returns how many layers of an image have the code at a path, which may be empty.
func CountCode(code string) int {
	if code == "" {
		return 0
	}
	if _, err := os.Stat(changesOf(code)); err != nil {
		return 1
	}
	return 2
}

// codeTars are the open layers of the code. Those that are missing are nil.
type codeTars struct{ whole, changes *os.File }

// openCode returns a result also with an error.
func openCode(code string) (c *codeTars, err error) {
	c = &codeTars{}
	if c.whole, err = os.Open(code); err == nil && CountCode(code) > 1 {
		c.changes, err = os.Open(changesOf(code))
	}
	return c, err
}

func (c *codeTars) close() {
	c.whole.Close() // harmless for nil
	c.changes.Close()
}

// inChanges is added to the offsets in the layer of changes.
const inChanges = 1 << 60

// codeFile is a file of any type in the index of the code's layer.
type codeFile struct {
	Offset                      int64 // of its header in the tar, or noHeader; equal for hard links
	IsDir, IsOpaque, IsWhiteout bool
	Children                    map[string]*codeFile
}

// noHeader marks a directory that the tar only implies.
const noHeader = -1

func newCodeDir() *codeFile {
	return &codeFile{Offset: noHeader, IsDir: true, Children: map[string]*codeFile{}}
}

// loadIndex returns the root of a layer. Without a path, that is empty. A layer must pass the check to get a new index.
func loadIndex(path string, check func() error) (root *codeFile, err error) {
	if path == "" {
		return newCodeDir(), nil
	}
	if stored, err := readIndex(path + indexSuffix); err == nil {
		return stored, nil
	}

	if err := check(); err != nil {
		return nil, err
	}
	code, err := openCode(path)
	defer code.close()
	if err != nil {
		return nil, err
	}
	root = newCodeDir()
	if err = root.addLayer(code.whole, 0); err == nil && code.changes != nil {
		err = root.addLayer(code.changes, inChanges)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}

	var encoded bytes.Buffer
	packer := gzip.NewWriter(&encoded)
	if errors.Join(gob.NewEncoder(packer).Encode(root), packer.Close()) == nil {
		_ = durable.Write(path+indexSuffix, encoded.Bytes()) // a full disk must not keep users from their results
	}
	return root, nil
}

func readIndex(path string) (root *codeFile, err error) {
	stored, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	in, err := gzip.NewReader(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}

	if stored, err = io.ReadAll(in); err == nil {
		err = gob.NewDecoder(bytes.NewReader(stored)).Decode(&root)
	}
	return root, err
}

// addLayer puts the entries of a tar below the root, with offsets that begin at start.
func (f *codeFile) addLayer(layer io.ReaderAt, start int64) error {
	const blockSize = 512
	position := io.NewSectionReader(layer, 0, math.MaxInt64)
	in := tar.NewReader(position)
	for offset := int64(0); ; {
		h, err := in.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := f.add(h, start+offset); err != nil {
			return err
		}

		// Only a plain file is sure to take as much space as its header says.
		unread := h.Size
		if h.Typeflag != tar.TypeReg || len(h.PAXRecords) > 0 {
			_, _ = io.Copy(io.Discard, in) // Next repeats an error
			unread = 0
		}
		offset, _ = position.Seek(0, io.SeekCurrent) // cannot fail
		offset = (offset + unread + blockSize - 1) / blockSize * blockSize
	}
}

// add puts an entry of the tar below the root.
func (f *codeFile) add(h *tar.Header, offset int64) error {
	parent, name := path.Split(path.Clean("/" + h.Name))
	dir := f.makeDirs(parent)
	switch deleted, isWhiteout := strings.CutPrefix(name, archive.WhiteoutPrefix); {
	case name == "", h.Typeflag == tar.TypeXGlobalHeader:
	case name == archive.WhiteoutOpaqueDir:
		dir.IsOpaque = true
	case isWhiteout:
		dir.Children[deleted] = &codeFile{IsWhiteout: true}
	case h.Typeflag == tar.TypeDir:
		dir.makeDirs(name).Offset = offset
	case h.Typeflag == tar.TypeLink:
		target, _ := f.find(path.Clean("/" + h.Linkname))
		if target == nil || target.IsDir {
			return fmt.Errorf("the hard link %q leads to no file of the layer", h.Name)
		}
		dir.Children[name] = target
	default:
		dir.Children[name] = &codeFile{Offset: offset}
	}
	return nil
}

func isSlash(r rune) bool { return r == '/' }

func (f *codeFile) makeDirs(at string) *codeFile {
	for name := range strings.FieldsFuncSeq(at, isSlash) {
		if child := f.Children[name]; child == nil || !child.IsDir {
			f.Children[name] = newCodeDir()
		}
		f = f.Children[name]
	}
	return f
}

// find returns the file at a path, or nil, and whether the layer hides all that the base has there.
func (f *codeFile) find(at string) (found *codeFile, hidesBase bool) {
	for name := range strings.FieldsFuncSeq(at, isSlash) {
		f = f.Children[name]
		if f == nil {
			return nil, hidesBase
		} else if f.IsWhiteout {
			return nil, true
		}
		hidesBase = hidesBase || f.IsOpaque || !f.IsDir
	}
	return f, hidesBase
}

// open returns the file's header and content.
func (f *codeFile) open(code *codeTars) (*tar.Header, *tar.Reader, error) {
	layer, offset := code.whole, f.Offset
	if offset >= inChanges {
		layer, offset = code.changes, offset-inChanges
	}
	in := tar.NewReader(io.NewSectionReader(layer, offset, math.MaxInt64))
	if f.Offset == noHeader {
		return &tar.Header{Typeflag: tar.TypeDir, Mode: 0o755, ModTime: time.Unix(0, 0)}, in, nil
	}
	h, err := in.Next()
	if err != nil {
		return nil, nil, fmt.Errorf("read the archived code: %v", err) // io.EOF would look like the end of an answer
	}
	return h, in, nil
}
