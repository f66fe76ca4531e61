package protocol

import "time"

// QueryOwners makes GET /system/df add the field Ddocker to its answer, which is a [Disks].
const QueryOwners = "ddocker.owners"

// QueryItems, beside [QueryOwners], asks for [Disks.Items].
const QueryItems = "ddocker.items"

// Disks says who keeps how much on which host, as far as the caller may see it.
type Disks struct {
	Rows []DiskRow // by host and owner
	Logs []LogRow  // largest first
	// Missing are the hosts whose bytes are not in the rows, or not all of them.
	Missing []MissingUsage
	// Space has at least one entry for each host.
	Space []DiskSpace `json:",omitempty"`
	Items []DiskItem  `json:",omitempty"` // largest first
}

// DiskSpace is a file system that a host's Docker Engine uses.
type DiskSpace struct {
	Host, Path              string
	Free, Total             int64 // bytes
	FreeInodes, TotalInodes int64
	// Shortage is what this file system lacks. Closed says that the host takes no new work, because one of its disks is full.
	Shortage DiskShortage `json:",omitempty"`
	Closed   bool         `json:",omitempty"`
	// Missing says why the host has no figures, in the form of [MissingUsage.Why].
	Missing string `json:",omitempty"`
}

// ItemKind is the kind of a [DiskItem].
type ItemKind string

// The kinds of items.
const (
	ItemContainer    ItemKind = "container"
	ItemJob          ItemKind = "job"
	ItemVolume       ItemKind = "volume"
	ItemImage        ItemKind = "image"
	ItemDataset      ItemKind = "dataset"
	ItemBackup       ItemKind = "backup"
	ItemVolumeBackup ItemKind = "volume backup"
)

// DiskItem is something that takes disk space, and is removed as a whole.
type DiskItem struct {
	Kind ItemKind
	// ID is unique within the kind. Name is what the caller calls the item; for an image, all the names that its owner has given.
	ID, Name, Owner string
	// Project is the file of an environment's packages, after the name of its project's directory.
	Project string `json:",omitempty"`
	// Sizes has the bytes by host, with logs, or -1 if they are unknown. A layer counts for the image that has brought it.
	// Shared are the further bytes of an image, such as those of its base.
	Sizes  map[string]int64
	Shared int64 `json:",omitempty"`
	// Versions are those of a dataset, oldest first.
	Versions []int `json:",omitempty"`
	// LastUsed is when a backup was made, or else the latest end among the item's existing containers. Unknown times are zero.
	Created, LastUsed time.Time `json:",omitzero"`
	// InUse says that one of its containers is running, queued or moving.
	InUse bool `json:",omitempty"`
	// NeededBy describes the containers and jobs that keep the item, or all layers of an image.
	NeededBy string `json:",omitempty"`
	// SharedWith describes the images, containers and jobs that would keep bytes of an image that nothing needs, after its removal.
	SharedWith string `json:",omitempty"`
	// Removals are the paths, with queries, of the DELETE requests that remove this item and no later one of its name.
	// There are none if the item is in use or needed, or if the caller may not remove it.
	Removals []string `json:",omitempty"`
}

// Total returns the known bytes of the item on all hosts.
func (i DiskItem) Total() (bytes int64) {
	for _, size := range i.Sizes {
		bytes += max(0, size)
	}
	return bytes
}

// DiskRow has the bytes that one owner keeps on one host. The row without an owner has the build cache, the
// layers that unrelated images of several owners share, and what was made outside the cluster.
type DiskRow struct {
	Host, Owner                                   string
	Containers, Logs, Volumes, Images, BuildCache int64
	// Backups are the copies of containers that are on other hosts.
	Backups int64 `json:",omitempty"`
	// Datasets counts a file once, even if several versions have it.
	Datasets int64 `json:",omitempty"`
}

// LogRow has the bytes of one container's log.
type LogRow struct {
	Host, Owner, Container string
	Size                   int64
}

// Total returns the sum of the row.
func (r DiskRow) Total() int64 {
	return r.Containers + r.Logs + r.Volumes + r.Images + r.BuildCache + r.Backups + r.Datasets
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
