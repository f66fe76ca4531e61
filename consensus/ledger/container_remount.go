package ledger

// Remount says that the holder must recreate a container with other volumes, and with its own files. It is never modified.
type Remount struct {
	// Volumes has the volumes that the container is to mount, by those that it mounts.
	Volumes map[string]string `json:"volumes"`
}

// remount makes a placement, which may be lost, a user of the volume to in place of from.
func (l *Ledger) remount(placement, from, to string) {}

// refuseRemount returns why a placement cannot get another volume now, or nil.
func (l *Ledger) refuseRemount(p *Placement) *Refusal { return nil }
