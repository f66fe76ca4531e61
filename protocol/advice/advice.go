// Package advice spells the commands that several layers recommend, such as those that lead to a backup.
package advice

import (
	"fmt"
	"regexp"
	"strings"
)

// Command is a command line that a user can type.
type Command string

// String returns the command in quotes, as sentences have it.
func (c Command) String() string { return `"` + string(c) + `"` }

// At returns the command for a restore point.
func (c Command) At(point uint64) Command { return c + Command(fmt.Sprint(" --at ", point)) }

// Restore replaces a container by its backup, and starts it.
func Restore(container string) Command { return Command("ddocker start --from-backup " + container) }

// ReadBackup copies files out of a container's backup.
func ReadBackup(container string) Command {
	return Command("ddocker cp --from-backup " + container + ":PATH .")
}

// RestoreVolume replaces a volume by its backup.
func RestoreVolume(volume string) Command { return Command("ddocker volume restore " + volume) }

// ReadVolumeBackup copies files out of a volume's backup.
func ReadVolumeBackup(volume string) Command {
	return Command("ddocker volume cp --from-backup " + volume + ":/PATH .")
}

// RenewLoginFile writes another login file for a user.
func RenewLoginFile(user string) Command { return Command(Shell("ddocker", "user", "add", user)) }

// bareWord matches the words that a shell takes as they are.
var bareWord = regexp.MustCompile(`^[\pL\pM\pN_@%+=:,./-]+$`)

// Shell returns a command line that a shell splits into these words.
func Shell(words ...string) string {
	var quoted []string
	for _, w := range words {
		if !bareWord.MatchString(w) {
			w = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
		quoted = append(quoted, w)
	}
	return strings.Join(quoted, " ")
}
