package protocol

import (
	"hash"
	"hash/crc64"
)

// PathFileChanges takes a POST with a [KnownFile] for each name, and answers with a tar archive of what differs below the container's
// "path". Its first entry is the directory "./". [QueryMatch] applies. With "follow", changes keep coming while the container runs,
// and the path need not exist yet.
const PathFileChanges = "/ddocker/containers/{}/file-changes"

// QueryStamp asks for [HeaderFilesStamp] with that archive, or with Docker's of a container's path. With the value [OnlyStamp], the
// answer of [PathFileChanges] has no body.
const (
	QueryStamp = "ddocker.stamp"
	OnlyStamp  = "only"
)

// HeaderFilesStamp stands for the state of a stopped container's files at a path, before the archive was read. They are unchanged as
// long as the stamp is. It is missing if the host cannot tell that.
const HeaderFilesStamp = "Ddocker-Files-Stamp"

// MaxKnownFiles bounds the body of that request, in bytes.
const MaxKnownFiles = 64 << 20

// The PAX records of that archive. Global headers also come without a record that matters, to show that the host is at work.
const (
	RecordOffset    = "DDOCKER.offset"    // the entry has only the file's content from this byte on
	RecordUnchanged = "DDOCKER.unchanged" // in a global header: how many more files the client has already
)

// KnownFile is a regular file that a client has.
type KnownFile struct {
	Size int64  `json:"size"`
	Sum  uint64 `json:"sum,string"` // by [NewFileSum]
	// Time is that of the last change, in nanoseconds since 1970, and Mode has the permissions. If only these differ, the archive
	// has an entry with [RecordOffset] and no content.
	Time int64 `json:"time,string,omitempty"`
	Mode int64 `json:"mode,omitempty"`
}

// OwnerMode has the permissions that a client adds to those of each file that it fetches.
const OwnerMode = 0o600

// NewFileSum returns the checksum of a [KnownFile]. CRC-32 would miss changes in checkpoints, whose records end with their own CRC-32.
func NewFileSum() hash.Hash64 { return crc64.New(crc64.MakeTable(crc64.ECMA)) }
