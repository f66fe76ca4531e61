package settings

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tailscale/hujson"

	"ddocker/protocol"
	"ddocker/protocol/bytesize"
)

// defaultVolumeFollow is the size up to which a volume follows a container if the file does not set volume_follow.
const defaultVolumeFollow = 20e9

// The shortest and the longest period of a backup. Each looks at all files.
const (
	minBackup = 10 * time.Minute
	maxBackup = 366 * 24 * time.Hour
)

// FollowLimit returns the bytes up to which a volume follows a container at once. With 0, no volume moves unasked.
func (s Settings) FollowLimit() int64 {
	if s.VolumeFollow == nil {
		return defaultVolumeFollow
	}
	return *s.VolumeFollow
}

// word returns a string, a number or a truth value as text in lower case. It is empty for a list or an object.
func (c cursor) word() string {
	literal, _ := c.value.Value.(hujson.Literal)
	return fieldName(literal.String())
}

// isOff reports whether the value is one of the ways in which people turn a setting off.
func (c cursor) isOff() bool {
	return slices.Contains([]string{"0", "off", "false", "no", "none", "never"}, c.word())
}

// size reads bytes with a unit. As in Docker's lists, GB is decimal.
func (c cursor) size() int64 {
	if c.isOff() {
		return 0
	}
	if size, isSize := bytesize.Parse(c.word()); isSize && size.HasUnit() && size.OfDisk() <= 1e15 {
		return size.OfDisk()
	}
	c.fail(`must be a size with a unit, such as "20GB" and at most "1000TB", or "off"`)
	return 0
}

func formatSize(bytes int64) string {
	if bytes == 0 {
		return "off"
	}
	step, units := int64(1000), []string{"B", "kB", "MB", "GB", "TB"}
	if bytes%1e6 != 0 && bytes%1024 == 0 {
		step, units = 1024, []string{"B", "KiB", "MiB", "GiB", "TiB"}
	}
	for len(units) > 1 && bytes%step == 0 {
		bytes, units = bytes/step, units[1:]
	}
	return fmt.Sprint(bytes, units[0])
}

func (c cursor) backupPeriod() time.Duration {
	if c.isOff() {
		return 0
	}
	period, ok := ParseBackupPeriod(c.word())
	if !ok {
		c.fail(`must be a period from "10m" to "366d", such as "24h", or "off"`)
	}
	return period
}

// ParseBackupPeriod reads the time between two backups. It returns 0 and false if that is not allowed.
func ParseBackupPeriod(text string) (time.Duration, bool) {
	period, ok := protocol.ParseDuration(text)
	if !ok || period < minBackup || period > maxBackup {
		return 0, false
	}
	return period, true
}

// ParseBackupLabel is [ParseBackupPeriod] for the label of a volume. Every release reads that label from the log, and all must agree.
func ParseBackupLabel(text string) (time.Duration, bool) {
	if protocol.HasWeeksOrYears(text) {
		return 0, false
	}
	return ParseBackupPeriod(text)
}

func (c cursor) backupKeep() int {
	keep, ok := ParseBackupKeep(c.word())
	if !ok {
		c.fail("must be a number of periods from 1 to %d, such as 7", protocol.MaxKeep)
	}
	return keep
}

// ParseBackupKeep reads how many periods a backup keeps. It returns 0 and false if that is not allowed.
func ParseBackupKeep(text string) (int, bool) {
	keep, err := strconv.Atoi(text)
	if err != nil || keep < 1 || keep > protocol.MaxKeep {
		return 0, false
	}
	return keep, true
}
