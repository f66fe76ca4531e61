package filestream

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/zeebo/xxh3"
)

// ErrInvalid matches the errors about files that no dataset can have. Another try with the same files fails, too.
var ErrInvalid = errors.New("invalid files for a dataset")

type invalidError struct{ error }

func (invalidError) Is(target error) bool { return target == ErrInvalid }

// Invalidf returns an error that matches [ErrInvalid].
func Invalidf(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }

// Kind is the type of an entry.
type Kind byte

// The kinds of entries.
const (
	Directory  Kind = 'd'
	File       Kind = 'f'
	Executable Kind = 'x'
	Link       Kind = 'l'
)

// KindOf returns the kind of a file, or 0 if a dataset cannot have it.
func KindOf(mode fs.FileMode) Kind {
	switch {
	case mode.IsDir():
		return Directory
	case mode&fs.ModeSymlink != 0:
		return Link
	case mode.Type()&^fs.ModeIrregular != 0: // Windows calls the files of cloud drives irregular
		return 0
	case mode&0o111 != 0:
		return Executable
	}
	return File
}

// Entry is a directory, a file or a symbolic link.
type Entry struct {
	Kind   Kind
	Path   string // relative, with slashes, and not always UTF-8
	Target string // of a link
	Size   int64
	// Offset is how many bytes of a file the receiver has. A known file with an offset may be the beginning of a longer file.
	Offset int64
	Hash   Hash
	// Modified is from [Stamp], or 0 if the time is unknown.
	Modified int64
}

// Stamp returns a time in Unix nanoseconds. Times outside the years 1970 to 2262 become the nearest of those, and never 0.
func Stamp(modified time.Time) int64 {
	return max(1, int64(modified.Sub(time.Unix(0, 0))))
}

// IsFile reports whether the entry has content.
func (e Entry) IsFile() bool { return e.Kind == File || e.Kind == Executable }

// Hash is the XXH3-128 of a file. It detects accidents, not forgery: only versions of one dataset share files.
type Hash [16]byte

// Hasher computes a [Hash]. The zero value is ready for use.
type Hasher struct{ xxh3.Hasher }

// Hash returns the hash of what has been written.
func (h *Hasher) Hash() Hash { return h.Sum128().Bytes() }

const (
	maxName = 255
	maxPath = 3500 // leaves some of Linux's 4096 bytes for the directory of the dataset
	maxSize = 1 << 50
)

// Check returns an error unless a dataset may have the entry. It does not look at where a link leads.
func (e Entry) Check() error {
	for name := range strings.SplitSeq(e.Path, "/") {
		if name == "" || name == "." || name == ".." || strings.ContainsRune(name, 0) {
			return Invalidf("%.300q is not a path inside the dataset", e.Path)
		}
		if len(name) > maxName || len(e.Path) > maxPath {
			return Invalidf("%.300q is too long: a name can have %d bytes, and a path %d", e.Path, maxName, maxPath)
		}
	}
	switch {
	case !e.IsFile() && e.Kind != Directory && e.Kind != Link:
		return Invalidf("%q is a socket, a named pipe or a device, which a dataset cannot have: move it out of the directory", e.Path)
	case e.Kind == Link && (e.Target == "" || len(e.Target) > maxPath || strings.ContainsRune(e.Target, 0)):
		return Invalidf("the link %q has an invalid target", e.Path)
	case e.Offset > e.Size || e.Size > maxSize:
		return Invalidf("%q has an invalid size", e.Path)
	}
	return nil
}

// Compare orders paths name by name, so the contents of a directory follow it directly.
func Compare(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/':
			return -1
		case b[i] == '/':
			return 1
		default:
			return cmp.Compare(a[i], b[i])
		}
	}
	return cmp.Compare(len(a), len(b))
}

// IsWithin reports whether a path is a directory or lies below it. The root is "".
func IsWithin(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	return dir == "" || ok && (rest == "" || rest[0] == '/')
}
