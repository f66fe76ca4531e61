package protocol

const (
	// LabelBackupPause, if it is true, lets the backup of [LabelBackup] pause the containers that write to its files.
	LabelBackupPause = "ddocker.backup.pause"
	// QueryPause turns that on or off, in a POST that changes a backup.
	QueryPause = "pause"
)

// NoPause says why a backup that may pause has made an inconsistent copy. The ledger stores it.
type NoPause string

// The reasons.
const (
	NoPauseSlow        NoPause = "slow"
	NoPauseOutside     NoPause = "outside"
	NoPauseOthers      NoPause = "other-owner"
	NoPauseUnsupported NoPause = "unsupported"
	NoPauseRecent      NoPause = "recent"
	NoPauseDisturbed   NoPause = "disturbed"
	NoPauseFailed      NoPause = "failed"
)

// Error returns the reason as a clause.
func (n NoPause) Error() string {
	switch n {
	case NoPauseSlow:
		return "reading the changed and open files takes longer than a pause may last (5 seconds)"
	case NoPauseOutside:
		return "a container or process outside the cluster can write to the files"
	case NoPauseOthers:
		return "another user's container can write to the files"
	case NoPauseUnsupported:
		return "the host cannot freeze containers (that needs cgroup v2 and Linux 5.2)"
	case NoPauseRecent:
		return "a container was paused for another backup less than a minute earlier"
	case NoPauseDisturbed:
		return "a container was started, stopped or changed at that moment, or another process wrote to the files"
	case NoPauseFailed:
		return "the host could not pause the containers (its agent's log says why)"
	}
	return string(n) // of a later release
}
