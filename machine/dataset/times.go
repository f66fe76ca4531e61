package dataset

import (
	"encoding/binary"
	"path/filepath"

	"golang.org/x/sys/unix"

	"ddocker/protocol/filestream"
)

// Each entry has the time that its manifest gives, so a stat finds any write. Versions share a file by a hard link, and so must
// agree on its time. A version without times agrees to any time, which is then pinned to the file.

const (
	// epoch is the start of the year 2000. Zip files cannot have times before 1980.
	epoch = 946684800
	// attributePin is the extended attribute with a pinned [filestream.Entry.Modified], in eight bytes.
	attributePin = "user.ddocker.time"
)

// arbitraryTime lies between 2000 and 2017, and follows from the content. So programs that cache by path and time notice a new version.
func arbitraryTime(e filestream.Entry) unix.Timespec {
	return unix.Timespec{Sec: epoch + int64(binary.BigEndian.Uint32(e.Hash[:])>>3)}
}

// timeOf returns the modification time that a new copy of an entry gets.
func timeOf(e filestream.Entry) unix.Timespec {
	if e.Modified == 0 {
		return arbitraryTime(e)
	}
	return unix.NsecToTimespec(e.Modified)
}

// lacksTime is also true for a file that has been uploaded again with the arbitrary time of its download.
func lacksTime(e filestream.Entry) bool { return timeOf(e) == arbitraryTime(e) }

// isStoredAs allows for file systems that store only seconds.
func isStoredAs(wanted, stored unix.Timespec) bool {
	return stored == wanted || stored == unix.Timespec{Sec: wanted.Sec}
}

// hasTime reports whether an entry's stat has the right time.
func (t *tree) hasTime(e filestream.Entry, info unix.Stat_t) bool {
	return isStoredAs(timeOf(e), info.Mtim) || isStoredAs(t.wantedTime(e), info.Mtim)
}

// wantedTime is timeOf, unless another time is pinned to the entry's file.
func (t *tree) wantedTime(e filestream.Entry) unix.Timespec {
	if !e.IsFile() || !lacksTime(e) {
		return timeOf(e)
	}

	var pinned [8]byte
	if n, _ := unix.Lgetxattr(filepath.Join(t.dir, e.Path), attributePin, pinned[:]); n == len(pinned) {
		e.Modified = int64(binary.BigEndian.Uint64(pinned[:]))
	}
	return timeOf(e)
}

// mayShareTime reports whether the tree's file, which its manifest lists as own, can also stand for another version's entry.
func (t *tree) mayShareTime(own, other filestream.Entry) bool {
	present := t.wantedTime(own)
	return lacksTime(other) || present == timeOf(other) || present == arbitraryTime(own)
}

// shareTime gives a file the time that suits both entries, and reports whether there is one. The file must have been checked.
func (t *tree) shareTime(own, other filestream.Entry) bool {
	if lacksTime(own) == lacksTime(other) {
		return timeOf(own) == timeOf(other)
	}

	timed, untimed := own, other
	if lacksTime(own) {
		timed, untimed = other, own
	}
	// The first pin stays. Without extended attributes there is none.
	_ = unix.Lsetxattr(filepath.Join(t.dir, own.Path), attributePin, binary.BigEndian.AppendUint64(nil, uint64(timed.Modified)), unix.XATTR_CREATE)
	return t.wantedTime(untimed) == timeOf(timed) && t.setTime(own.Path, timeOf(timed)) == nil
}
