package wish

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"ddocker/protocol"
	"ddocker/settings"
)

// Backup returns how often the container's files are to be copied, or 0.
func (w *Wish) Backup() (time.Duration, error) {
	switch text, set := w.Labels[protocol.LabelBackup]; {
	case !set || text == "off":
		return 0, nil
	case w.Labels[protocol.LabelOneOff] == "True": // "compose run" passes on the labels of the service
		return 0, nil
	case w.HostConfig.AutoRemove:
		return 0, errors.New("a container with --rm cannot have a backup, because it is deleted when it ends: leave out --rm or --backup")
	case w.Labels[protocol.LabelJobNodes] != "":
		return 0, errors.New("a multi-node job cannot have a backup: leave out --backup or --nodes")
	default:
		return ParseBackup(text)
	}
}

// ParseBackup reads the time between two copies.
func ParseBackup(text string) (time.Duration, error) {
	d, ok := settings.ParseBackupPeriod(text)
	if !ok {
		return 0, fmt.Errorf("%q is not a time between backups from 10m to 366d: write it like 90m, 24h or 7d", text)
	}
	return d, nil
}

// FormatBackup writes what ParseBackup reads.
func FormatBackup(d time.Duration) string {
	if day := 24 * time.Hour; d > day && d%day == 0 {
		return fmt.Sprint(int(d/day), "d")
	}
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}
