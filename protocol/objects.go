package protocol

// ObjectFacts is what the cluster adds to a network or volume, under the key "Ddocker".
type ObjectFacts struct {
	// Node is the name of its home.
	Node, Owner string
	// Unmanaged says that the cluster has not created it, and that no chown has given it an owner.
	Unmanaged bool `json:",omitempty"`
	// Hosts are the hosts on which containers use a network, sorted.
	Hosts []string `json:",omitempty"`
	// Confined says why a network cannot spread over several hosts.
	Confined string `json:",omitempty"`
	// Move is set while a volume is moving.
	Move *VolumeMove `json:",omitempty"`
	// Lost says that Node is out of the cluster, or lacks the volume.
	Lost bool `json:",omitempty"`
	// Backup is set for a volume that has one. It has only the period, the time of the copy, and since when backups fail.
	Backup *Backup `json:",omitempty"`
}
