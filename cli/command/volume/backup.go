package volume

import (
	"errors"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/backup"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// describeBackupAge returns words such as "3 hours old", or "" for a volume without a backup.
func describeBackupAge(b *protocol.Backup) string {
	if b == nil {
		return ""
	}
	age := "none yet"
	if !b.At.IsZero() {
		age = strings.ToLower(units.HumanDuration(time.Since(b.At))) + " old"
	}
	if !b.Failing.IsZero() {
		age += ", failing"
	}
	return age
}

func newVolumeBackup(a *command.App) *cobra.Command {
	return backup.AddRun(a, backup.OfVolumes(), completion.VolumeNames, &cobra.Command{
		Use:     "backup [NAME [TIME | now | off]]",
		Short:   "List volume backups, or back up a volume",
		Long:    backup.ArgumentsHelp + "\n\nThe restore points of a removed volume stay until they expire. \"off --force\" deletes them at once.",
		Example: "  ddocker volume backup home 24h --keep 7\n  ddocker volume backup home now\n  ddocker volume backup home",
	})
}

// newVolumeCopy returns a command with the flags and the work of cp, whose source is the backup of a volume.
func newVolumeCopy(a *command.App, cp *cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use:     "cp --from-backup NAME:SRC_PATH DEST_PATH|CONTAINER:DEST_PATH|-",
		Short:   "Copy files from a volume's backup",
		Example: "  ddocker volume cp --from-backup home:/thesis.tex .\n  ddocker volume cp --from-backup --at yesterday home:/. - | tar -x",
		Args:    syntax.Arguments(2, 2),
		PreRunE: cp.PreRunE,
		RunE: func(c *cobra.Command, args []string) error {
			if _, isVolume := container.ParsePlace(args[0], a.System); !isVolume || c.Flag("from-backup").Value.String() != "true" {
				return errors.New(`write "ddocker volume cp --from-backup NAME:/PATH DEST": the present files of a volume are copied with "ddocker cp", through a container that mounts it`)
			}
			return cp.RunE(c, args)
		},
	}
	c.Flags().AddFlagSet(cp.Flags())
	return c
}
