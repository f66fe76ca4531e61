package disk

import (
	"cmp"
	"math"

	"ddocker/protocol"
)

// maxDefaultBuffer bounds the buffer of a large disk, in bytes, unless the settings name one.
const maxDefaultBuffer = 20 << 30

// Rule says how much of a disk must stay free. The zero value has the default buffer.
type Rule struct {
	Buffer       *int64 // the setting buffer.disk
	ImagePercent int    // the setting image_disk_percent; 0 is no limit
}

// Mark is an amount of free space.
type Mark struct{ Bytes, Files int64 }

// FullBelow returns the free space below which a disk is full.
func (r Rule) FullBelow(s Space) Mark {
	mark := Mark{Bytes: min(s.Total/20, maxDefaultBuffer), Files: s.TotalFiles / 100}
	if r.Buffer != nil {
		mark.Bytes = *r.Buffer
	}
	if mark.Bytes == 0 || s.Total == 0 { // switched off, or a file system that reports no size
		return Mark{}
	}
	return mark
}

// OpensAt returns the free space at which a disk stops being full. The gap keeps a host from closing and opening all the time.
func (r Rule) OpensAt(s Space) Mark {
	mark := r.FullBelow(s)
	return Mark{Bytes: mark.Bytes * 3 / 2, Files: mark.Files * 3 / 2}
}

// Shortage returns what a disk lacks, if anything. Was is the host's shortage so far.
func (r Rule) Shortage(s Space, was protocol.DiskShortage) protocol.DiskShortage {
	mark := r.FullBelow(s)
	switch was {
	case protocol.ShortOfSpace:
		mark.Bytes = r.OpensAt(s).Bytes
	case protocol.ShortOfInodes:
		mark.Files = r.OpensAt(s).Files
	}
	switch {
	case s.Free < mark.Bytes:
		return protocol.ShortOfSpace
	case s.FreeFiles < mark.Files:
		return protocol.ShortOfInodes
	}
	return ""
}

// Purpose says why ddocker writes to a disk. Hosts send these values to each other.
type Purpose string

// The purposes, from the most urgent to the least. An unknown purpose counts as ForImage.
const (
	ForLocal    Purpose = "local"    // a start, resize or restore with files that the host already has
	ForCode     Purpose = "code"     // a submitted directory, without its base image
	ForImage    Purpose = "image"    // an image that a container needs or a user asks for
	ForFiles    Purpose = "files"    // a backup, or a container or volume from another host
	ForOptional Purpose = "optional" // as ForFiles, but only into free space: an unasked copy of a dataset, or files of unknown size
	ForReplica  Purpose = "replica"  // an unasked copy of an image that was made or run through the cluster
	ForUnused   Purpose = "unused"   // an unasked copy of any other image
)

// mayEvict reports whether spare copies give way. They do not for unasked copies, which would only push each other around.
func (p Purpose) mayEvict() bool { return p != ForOptional && p != ForReplica && p != ForUnused }

const (
	// However small the buffer is, copies leave a twentieth of a disk to the engine, up to these amounts.
	reservedBytes = 2 << 30
	reservedFiles = 100_000
	// unusedShare is the part of image_disk_percent up to which unused images are copied.
	unusedShare = 0.7
)

// floor returns the free space that a write must leave.
func (r Rule) floor(purpose Purpose, s Space) Mark {
	reserve := Mark{Bytes: min(s.Total/20, reservedBytes), Files: min(s.TotalFiles/20, reservedFiles)}
	tight, ample := reserve.atLeast(r.FullBelow(s)), reserve.atLeast(r.OpensAt(s))
	imageShare := float64(cmp.Or(r.ImagePercent, 100)) / 100
	switch {
	case purpose == ForLocal, purpose == ForCode && r.Shortage(s, "") != "": // a job can be queued while all hosts are full
		return Mark{Bytes: reserve.Bytes / 10, Files: reserve.Files / 10}
	case purpose == ForFiles, purpose == ForOptional:
		return ample
	case purpose == ForReplica:
		return ample.atLeast(s.freeAt(imageShare))
	case purpose == ForUnused:
		plenty := s.freeAt(imageShare * unusedShare)
		plenty.Bytes = min(plenty.Bytes, s.Free-s.Free/1000) // a thousand times an image's size is plenty on any disk
		return r.floor(ForReplica, s).atLeast(plenty)
	}
	return tight
}

// Usable returns how much may be written to a disk for a purpose. An amount is negative if the disk is already fuller than that
// purpose allows, and unlimited if the file system does not count it.
func (r Rule) Usable(purpose Purpose, s Space) Mark {
	floor, usable := r.floor(purpose, s), Mark{Bytes: math.MaxInt64, Files: math.MaxInt64}
	if s.Total > 0 {
		usable.Bytes = s.Free - floor.Bytes
	}
	if s.TotalFiles > 0 {
		usable.Files = s.FreeFiles - floor.Files
	}
	return usable
}

// Plus returns the sum of two amounts.
func (m Mark) Plus(other Mark) Mark {
	return Mark{Bytes: m.Bytes + other.Bytes, Files: m.Files + other.Files}
}

func (m Mark) minus(other Mark) Mark {
	return Mark{Bytes: m.Bytes - other.Bytes, Files: m.Files - other.Files}
}

func (m Mark) atLeast(other Mark) Mark {
	return Mark{Bytes: max(m.Bytes, other.Bytes), Files: max(m.Files, other.Files)}
}

// freeAt returns what is free when a share of the disk is used.
func (s Space) freeAt(share float64) Mark {
	return Mark{Bytes: int64(float64(s.Total) * (1 - share)), Files: int64(float64(s.TotalFiles) * (1 - share))}
}
