package protocol

// PathVolumeRestores answers with a [VolumeRestore] for the queries "name", which may be repeated, "from", "node", "only", [QueryAt],
// [QueryConsistent] and [QueryDiscard]. A POST with its Plan as the query "plan" carries that out, and waits for the containers.
// With "yes", the plan stays the same when containers start or stop.
const PathVolumeRestores = "/ddocker/volume-restores"

// VolumeRestore says what a restore of volumes would do, or has done.
type VolumeRestore struct {
	Plan    string
	Volumes []RestoredVolume
	// These containers get the restored volumes, or are given up with their dead host. Only those in Restarted are running.
	Restarted, Stopped, GivenUp []string `json:",omitempty"`
	// Notes and Failures are sentences.
	Notes, Failures []string `json:",omitempty"`
}

// RestoredVolume is a name that gets other files.
type RestoredVolume struct {
	Name, Host string
	// Copy is the restore point, unless the volume From takes the name. At is then when that volume gave the name up, if it has.
	Copy    Copy
	From    string     `json:",omitempty"`
	Omitted []Omission `json:",omitempty"`
	// Kept is the new name of the volume that is replaced.
	Kept string `json:",omitempty"`
	// IsRisky says that the user should confirm: a newer volume is replaced, restore points are deleted, or a group is split.
	IsRisky bool `json:",omitempty"`
}
