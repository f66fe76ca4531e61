package tree

import (
	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"
)

// Outcome is what one pass has seen of its source.
type Outcome struct {
	// listing is a hash of all entries in their order, with their inodes and times.
	listing uint64
	// Rewritten is the name of a regular file whose content differed from its copy, or "".
	Rewritten string
}

// Confirms reports whether this pass has found the source exactly as the pass before it into the same target did. Each
// file then was as its copy is from its visit in one pass to its visit in the other, so the target is the state that the
// source had between the two.
//
// The listing shows every change that sets a ctime. Files that can change without that have no stamp, so both passes
// read them whole.
func (o Outcome) Confirms(before Outcome) bool {
	return o.listing == before.listing && o.Rewritten == ""
}

// noteEntry adds an entry to the listing. Buf is scratch space.
func (o *Outcome) noteEntry(e *entry, buf []byte) {
	listed := *e
	if e.is(unix.S_IFIFO) { // what passes through a pipe changes its times, but not the disk
		listed.mtime, listed.ctime = unix.StatxTimestamp{}, unix.StatxTimestamp{}
	}
	o.listing = xxhash.Sum64(appendEntry(appendNumbers(buf[:0], o.listing), &listed))
}
