package protocol

// PathBackups answers with a list of [ListedBackup]: the caller's, or for an admin those of all users.
const PathBackups = "/ddocker/backups"

// QueryEarlier lets [PathRestoreContainer] pass over a container that needs no restore, for the copy of an earlier one of its name.
const QueryEarlier = "earlier"

// BackupState says what has become of the container of a backup.
type BackupState string

// The states. Only the copy of a present container is renewed.
const (
	BackupPresent     BackupState = "present"
	BackupUnreachable BackupState = "unreachable"
	BackupLost        BackupState = "lost"
	BackupRemoved     BackupState = "removed" // after it was lost
)

// ListedBackup is a backup with its container, or with its volume. ID is that of the copy then.
type ListedBackup struct {
	Name, ID, Owner string
	State           BackupState
	Done            bool `json:",omitempty"` // as in RestoreOffer
	Backup
}
