package code

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

const (
	// fixedTime is the start of the year 2000. Tools that make zip files refuse times before 1980.
	fixedTime = 946684800
	// exactTimes is how many of the newest files keep fractions of a second, each of which takes another kB of the layer.
	exactTimes = 100
)

// buildFile matches the files of the tools that compare times.
var buildFile = regexp.MustCompile(`^(GNUmakefile|[Mm]akefile|[Ss]nakefile|build\.ninja|.*\.(mk|smk))$`)

// timetable gives the files of a layer times in the order of those on the disk. Equal times stay equal, and all are in the past.
type timetable struct {
	times          map[int64]time.Time // by the nanoseconds on the disk
	oldest, newest time.Time           // before and after all of those
	hasDirs        bool
	isReal         bool // the times are those on the disk, as far as the order allows
}

// planTimes returns the tree's timetable. It depends only on the order and on the contents, so that a copy of the tree gives the same
// layer. The exception is a build that also sees mounted files: an edited source must be newer than an earlier job's product there.
func (t *Tree) planTimes(files *survey) *timetable {
	isBuilt := slices.ContainsFunc(t.Files, func(f File) bool { return buildFile.MatchString(path.Base(f.Path)) })
	isReal := isBuilt && t.MeetsMounts

	// Editors and ignored files change the times of directories, so those count only where a rule may depend on them.
	onDisk := files.times
	if isBuilt {
		for _, name := range t.dirs {
			if info, err := os.Lstat(filepath.Join(t.Root, name)); err == nil {
				onDisk = append(onDisk, info.ModTime())
			}
		}
	}
	slices.SortFunc(onDisk, func(a, b time.Time) int { return b.Compare(a) })

	table := &timetable{times: map[int64]time.Time{}, newest: time.Now(), hasDirs: isBuilt, isReal: isReal}
	if !isReal {
		// Python takes a cached module for valid if its source has the same time and size, so an edit must move the times.
		table.newest = time.Unix(fixedTime-int64(files.python>>3), 0) // by at most 17 years
	}

	at := table.newest
	for i, own := range onDisk {
		if i > 0 && own.Equal(onDisk[i-1]) {
			continue
		}
		at = at.Add(-time.Microsecond)
		if isReal && own.Before(at) {
			at = own
		}
		if !isReal || i >= exactTimes {
			at = at.Truncate(time.Second)
		}
		table.times[own.UnixNano()] = at
	}
	table.oldest = at.Add(-time.Second).Truncate(time.Second)
	return table
}

// translate returns the time in the layer. A file that has changed since the plan is the newest.
func (table *timetable) translate(onDisk time.Time) time.Time {
	if at, isPlanned := table.times[onDisk.UnixNano()]; isPlanned {
		return at
	}
	return table.newest
}

// reverse returns the times on the disk by those in the layer, both in nanoseconds.
func (table *timetable) reverse() map[int64]int64 {
	onDisk := map[int64]int64{table.oldest.UnixNano(): alwaysOldest, table.newest.UnixNano(): alwaysNewest}
	for own, at := range table.times {
		onDisk[at.UnixNano()] = own
	}
	return onDisk
}

// lookUp is translate for a link or a directory.
func (table *timetable) lookUp(name string) time.Time {
	info, err := os.Lstat(name)
	if err != nil || info.IsDir() && !table.hasDirs {
		return table.oldest
	}
	return table.translate(info.ModTime())
}
