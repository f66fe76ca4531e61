package code

import (
	"io/fs"
	"os"
	"slices"
	"time"
)

const (
	// clockTick is more than the step of the clock that dates files. A second write within one step leaves the times as they are.
	clockTick = 50 * time.Millisecond
	// Writes to a mapped file change its times only once until the system has stored them, which takes less than mappedLag.
	// So the newest suspectFiles of that period are not trusted either.
	mappedLag    = time.Minute
	suspectFiles = 100
)

// stamp changes with every change of a file, also if its size and its time of modification are put back: no program can set Changed.
// The zero stamp proves nothing.
type stamp struct {
	Device, Inode           uint64
	Size, Modified, Changed int64
	Mode                    fs.FileMode
}

// stamper makes stamps on file systems that keep their promise. NFS and the like answer with old times for up to a minute after
// another machine has written a file, and FAT has no time of change.
type stamper map[uint64]bool // by device

func (isReliable stamper) stampOf(file string, info fs.FileInfo) stamp {
	s := stamp{Size: info.Size(), Modified: info.ModTime().UnixNano(), Mode: info.Mode()}
	s.Device, s.Inode, s.Changed = readInode(info)

	// Old formats of local file systems have only whole seconds.
	if !info.Mode().IsRegular() || s.Changed%int64(time.Second) == 0 {
		return stamp{}
	}
	if _, isKnown := isReliable[s.Device]; !isKnown {
		isReliable[s.Device] = isOnLocalDisk(file)
	}
	if !isReliable[s.Device] {
		return stamp{}
	}
	return s
}

// findQuietTime returns the time of change before which a stamp that is taken after now will show the file's next change.
func findQuietTime(now time.Time, stamps map[string]stamp) int64 {
	var recent []int64
	quiet := now.Add(-mappedLag).UnixNano()
	for _, s := range stamps {
		if s.Changed >= quiet {
			recent = append(recent, s.Changed)
		}
	}
	if len(recent) > suspectFiles {
		slices.Sort(recent)
		quiet = recent[len(recent)-suspectFiles]
	}
	return min(quiet, now.Add(-clockTick).UnixNano())
}

// ChangeTime returns when anything about a file last changed, in nanoseconds since 1970. See [ShowsChanges].
func ChangeTime(info fs.FileInfo) int64 {
	_, _, changed := readInode(info)
	return changed
}

// ShowsChanges reports whether [ChangeTime] can be relied on in a directory.
func ShowsChanges(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && ChangeTime(info)%int64(time.Second) != 0 && isOnLocalDisk(dir)
}

// Inode returns the number of a file on its disk, or 0 on a system without one.
func Inode(info fs.FileInfo) uint64 {
	_, inode, _ := readInode(info)
	return inode
}

// BootID returns a text that changes with each start of the machine, or "" if the system does not tell.
func BootID() string { return readBootID() }
