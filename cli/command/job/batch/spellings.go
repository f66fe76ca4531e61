package batch

import (
	"io/fs"
	"path"
)

// spellings finds the names that a disk takes for other ones, as macOS, Windows and exFAT take a.txt for A.txt. It goes by what
// the disk does, because the rules differ and inode numbers are unreliable there. Paths have slashes.
type spellings struct {
	disk fs.FS
	// isExact says whether the disk has a path in just this spelling. It lacks the paths for which that is not known yet.
	isExact map[string]bool
}

// isTaken reports whether the disk has a path, or a directory above it, under another spelling.
func (s spellings) isTaken(name string) bool {
	if name == "." {
		return false
	}
	if isExact, isKnown := s.isExact[name]; isKnown {
		return !isExact
	}
	parent := path.Dir(name)
	if s.isTaken(parent) {
		return true
	}

	if _, err := fs.Lstat(s.disk, name); err != nil {
		return false
	}
	entries, err := fs.ReadDir(s.disk, parent)
	s.isExact[name] = err != nil // a directory that cannot be listed may still take files
	for _, entry := range entries {
		s.isExact[path.Join(parent, entry.Name())] = true
	}
	return !s.isExact[name]
}

// noteWritten spares a new path the search in its directory. Some disks would also list its accents in another encoding.
func (s spellings) noteWritten(name string) {
	for ; name != "."; name = path.Dir(name) {
		s.isExact[name] = true
	}
}
