package disk

import "ddocker/protocol"

// maxDefaultBuffer bounds the buffer of a large disk, in bytes, unless the settings name one.
const maxDefaultBuffer = 20 << 30

// Rule says how much of a disk must stay free. The zero value has the default buffer.
type Rule struct {
	Buffer *int64 // the setting buffer.disk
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
