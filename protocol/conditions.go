package protocol

// Condition is something about a container that its owner should know. Lists have the most important one first.
type Condition struct {
	Code ConditionCode
	Text string // a few words, for everybody who sees the container
}

// ConditionCode names a kind of condition. A newer agent may send codes that are not listed here.
type ConditionCode string

// The codes of conditions.
const (
	ConditionLost        ConditionCode = "lost"
	ConditionMoving      ConditionCode = "moving"
	ConditionUnreachable ConditionCode = "unreachable"
	ConditionStartFailed ConditionCode = "start-failed"
	ConditionOld         ConditionCode = "old" // it was given up or replaced
	ConditionAwaitsFiles ConditionCode = "awaits-files"
	ConditionVolumeAway  ConditionCode = "volume-away"
	ConditionOldVolume   ConditionCode = "old-volume"
	ConditionRemount     ConditionCode = "remount"      // it must be recreated with a restored volume
	ConditionForbidden   ConditionCode = "forbidden"    // it needs a right that its owner has lost
	ConditionNoHost      ConditionCode = "no-host"      // it is queued, and rules exclude every host
	ConditionBlocked     ConditionCode = "blocked"      // it is queued, and waiting does not help
	ConditionAwaitsData  ConditionCode = "awaits-data"  // it is queued, and no suitable host has its dataset or large image
	ConditionDataRemoved ConditionCode = "data-removed" // it cannot start, because its dataset has been removed
	ConditionGPUTaken    ConditionCode = "gpu-taken"    // a program uses its GPU without a grant
	ConditionOverShare   ConditionCode = "over-share"
	ConditionGPUDrained  ConditionCode = "gpu-drained" // it holds a GPU that is out of service

	// These say how its last run has ended.
	ConditionOutgrown     ConditionCode = "outgrown"
	ConditionPreempted    ConditionCode = "preempted"
	ConditionOutOfMemory  ConditionCode = "out-of-memory"
	ConditionGPULost      ConditionCode = "gpu-lost"
	ConditionDiskFull     ConditionCode = "disk-full"
	ConditionTimeLimit    ConditionCode = "time-limit"
	ConditionEndedWithJob ConditionCode = "ended-with-job"
	ConditionInterrupted  ConditionCode = "interrupted"
	ConditionStarved      ConditionCode = "starved" // a process was killed at the memory limit, yet the exit code is 0
	ConditionExitCode     ConditionCode = "exit-code"

	ConditionBackupSuspended    ConditionCode = "backup-suspended"
	ConditionBackupFailing      ConditionCode = "backup-failing"
	ConditionBackupInconsistent ConditionCode = "backup-inconsistent"
)

// ListNotes returns the texts of the conditions for which lists have no field or words of their own. Every list prints these,
// so a new condition needs no code there.
func ListNotes(conditions []Condition) (notes []string) {
	for _, c := range conditions {
		switch c.Code {
		case ConditionLost, ConditionMoving, ConditionUnreachable, ConditionStartFailed, ConditionOld,
			ConditionAwaitsFiles, ConditionVolumeAway, ConditionOldVolume,
			ConditionOutgrown, ConditionPreempted, ConditionOutOfMemory, ConditionGPULost, ConditionTimeLimit,
			ConditionEndedWithJob, ConditionInterrupted, ConditionStarved, ConditionExitCode,
			ConditionBackupSuspended, ConditionBackupFailing, ConditionBackupInconsistent:
		default:
			notes = append(notes, c.Text)
		}
	}
	return notes
}
