package backup

import (
	"fmt"
	"time"

	"ddocker/protocol"
)

const pauseUsage = "Pause writing containers for up to 5 seconds if a consistent backup needs that"

// describePause returns the lines about the pauses of a backup. Command is "ddocker backup NAME", or that for a volume.
func describePause(command string, is *protocol.Backup) (lines []string) {
	isInconsistent := is.Consistency == protocol.Inconsistent
	switch {
	case isInconsistent && !is.Pause:
		return []string{fmt.Sprintf(`Or run "%s now --pause": from then on, a backup may pause the writing containers for up to 5 seconds.`, command)}
	case isInconsistent && is.NoPause != "":
		lines = append(lines, "--pause did not help, because "+is.NoPause.Error()+".")
	case is.Consistency == protocol.Consistent && is.Paused > 0:
		lines = append(lines, fmt.Sprintf("The backup is consistent: the writing containers were paused for %v.", max(is.Paused.Round(10*time.Millisecond), 10*time.Millisecond)))
	}
	if is.Pause {
		lines = append(lines, fmt.Sprintf(`Backups may pause the writing containers for up to 5 seconds: "%s --pause=false" ends that.`, command))
	}
	return lines
}
