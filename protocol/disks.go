package protocol

// QueryOwners makes GET /system/df add the field Ddocker to its answer, which is a [Disks].
const QueryOwners = "ddocker.owners"

// Disks says who keeps how much on which host, as far as the caller may see it.
type Disks struct {
	Rows []DiskRow // by host and owner
	Logs []LogRow  // largest first
	// Missing are the hosts whose bytes are not in the rows, or not all of them.
	Missing []MissingUsage
}

// DiskRow has the bytes that one owner keeps on one host. The row without an owner has the build cache, the
// layers that images of several owners share, and what was made outside the cluster.
type DiskRow struct {
	Host, Owner                                   string
	Containers, Logs, Volumes, Images, BuildCache int64
	// Backups are the copies of containers that are on other hosts.
	Backups int64 `json:",omitempty"`
}

// LogRow has the bytes of one container's log.
type LogRow struct {
	Host, Owner, Container string
	Size                   int64
}

// Total returns the sum of the row.
func (r DiskRow) Total() int64 {
	return r.Containers + r.Logs + r.Volumes + r.Images + r.BuildCache + r.Backups
}

// DiskShortage is what a full disk lacks. It is empty for a disk that is not full.
type DiskShortage string

// The shortages.
const (
	ShortOfSpace  DiskShortage = "space"
	ShortOfInodes DiskShortage = "inodes"
)

// HostDisk is the fullest of the disks that a host's Docker Engine uses.
type HostDisk struct {
	Free, Total int64 // bytes; both are 0 if they are unknown
	// Full is set while the host takes no new work.
	Full DiskShortage `json:",omitempty"`
}
