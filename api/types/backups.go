package types

import "time"

// The paths of a container's backup. They also take the name of a lost container, and of a removed one that has a copy.
const (
	// PathBackup answers with a [Backup]. A POST takes the queries "every", such as 24h, and "now", which waits for a new
	// copy. A DELETE ends the backup; it needs the query "force" if the copy may be the last one of the container's files.
	PathBackup = "/ddocker/containers/{}/backup"
	// PathRevive answers with a [Revival]. A POST with its Copy as the query "copy" carries that out, and returns when the
	// new container is there. It does not start it.
	PathRevive = "/ddocker/containers/{}/revive"
)

// LabelBackup says how often a container's files are copied to another host, such as 24h.
const LabelBackup = "ddocker.backup"

// Backup is the state of the copies of a container.
type Backup struct {
	Every string
	// Host has the last complete copy, with the files as they were at the time At. It is empty if there is none.
	Host  string    `json:",omitempty"`
	At    time.Time `json:",omitzero"`
	Bytes int64     `json:",omitempty"`
	// Lacks are the volumes that others share and the directories of the host, by their paths in the container.
	Lacks []string `json:",omitempty"`
	// Failing is since when all tries have failed. Why is not in lists.
	Failing time.Time `json:",omitzero"`
	Why     string    `json:",omitempty"`
}

// Revival is the offer to replace a container whose host is dead by its copy.
type Revival struct {
	Name string
	// From is its host, and Since when that fell silent, if known. Lost says that it has lost the container, or was removed.
	From  string
	Since time.Time `json:",omitzero"`
	Lost  bool      `json:",omitempty"`
	// Copy identifies the copy, which host To has made at the time At.
	Copy uint64
	To   string
	At   time.Time
	// Empty are the shared volumes that are not in the copy, and Unnamed those that are. The container gets anonymous volumes
	// in their place. Binds are the paths at which it mounts directories of its host.
	Empty, Unnamed, Binds []string `json:",omitempty"`
	// Formerly is the old name, if another user's container has that by now. Newer is the ID of the owner's own container that
	// has the name by now, which the client must stop and rename first.
	Formerly, Newer string `json:",omitempty"`
	// Replaced has the new names of newer volumes, whose names go to the restored ones. Beside has the names of the restored
	// volumes that cannot have their old ones. Both are by the old names.
	Replaced, Beside map[string]string `json:",omitempty"`
}
