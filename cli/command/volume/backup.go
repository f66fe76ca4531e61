package volume

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/backup"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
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
		Short:   "List the backups of volumes, or back up a volume to another host",
		Long:    backup.ArgumentsHelp + "\n\nRemoving a volume deletes its backup, unless the volume is lost or its host is down.",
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

// restoreOptions has the flags of "volume restore".
type restoreOptions struct{ consistent, discard, yes bool }

func newVolumeRestore(a *command.App) *cobra.Command {
	var o restoreOptions
	c := &cobra.Command{
		Use:   "restore NAME",
		Short: "Restore a volume from its backup, if it is lost or its host is dead",
		Long: "The backup becomes the volume NAME on the host that stores it, and backups go on. Nothing is deleted: if the old host comes back, " +
			"the old volume is there as NAME-on-HOST.\n\n" +
			"Your containers that mount the old volume, or a newer one of its name, are stopped and renamed, on all hosts. The command asks first, so a script needs --yes. " +
			"Create the containers again, for example with \"docker compose up -d\", and they get the restored files. " +
			"Queued containers, and jobs on other hosts, keep the old volume and leave the queue: submit them again under new names.",
		Example:           "  ddocker volume restore home",
		Args:              syntax.Named(1, 1, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.VolumeNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			defer backup.TellLastCopies(c.Context(), a, cluster, backup.OfVolumes(), args[0])
			return backup.OfVolumes().ExplainOldAgent(restoreVolume(c.Context(), a, cluster, args[0], o))
		},
	}
	c.Flags().BoolVar(&o.consistent, "consistent", false, "Use the last consistent backup")
	c.Flags().BoolVar(&o.discard, "discard-other-copy", false, "If there are two backups, delete the other one")
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "Do not ask before containers are given up, or a newer volume is renamed")
	return c
}

func restoreVolume(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string, o restoreOptions) error {
	path, offer := protocol.FillPath(protocol.PathVolumeRestore, name), protocol.RestoreOffer{}
	query := url.Values{protocol.QueryConsistent: {strconv.FormatBool(o.consistent)}, protocol.QueryDiscard: {strconv.FormatBool(o.discard)}}
	p := &console.Prompt{In: bufio.NewReader(a.Stdin), Out: a.Stderr, Typed: console.IsTerminal(a.Stdin)}
	if err := cluster.Decode(ctx, http.MethodGet, path, query, &offer); err != nil {
		return err
	}
	if older, err := container.PrefersConsistent(ctx, a, p, &offer); err != nil {
		return err
	} else if older {
		o.consistent = true
		return restoreVolume(ctx, a, cluster, name, o)
	}
	gaps := container.ListGaps(&protocol.RestoreOffer{Consistency: offer.Consistency, Damaged: offer.Damaged, Omitted: offer.Omitted, To: offer.To})
	if old := offer.Replaced[offer.Name]; old != "" {
		gaps = append(gaps, fmt.Sprintf(`The present volume %s is not deleted, but renamed to %s. When its host has it, "ddocker run --rm -v %[2]s:/old busybox ls /old" lists its files.`, offer.Name, old))
	}
	if len(offer.GivenUp) > 0 {
		gaps = append(gaps, "These containers would not see the restored files, so they are given up: "+strings.Join(offer.GivenUp, ", ")+
			`. They are stopped and renamed to NAME-on-HOST, and "ddocker cp" reads their files when that host is up. `+
			`Queued compose services that have never run are removed. Create them again, for example with "docker compose up -d".`)
	}
	if len(offer.Kept) > 0 {
		gaps = append(gaps, "These jobs and queued containers keep their files and the old volume, and leave the queue: "+
			strings.Join(offer.Kept, ", ")+". To run them with the restored volume, submit them again under new names.")
	}
	for _, gap := range gaps {
		fmt.Fprintln(a.Stderr, console.OneLine(gap))
	}
	what := console.OneLine(backup.DescribeCopy(offer.At, time.Now()) + " on " + offer.To + ", " + table.DiskSize(offer.Bytes))
	isHarmless := len(offer.GivenUp) == 0 && (!offer.Removed || len(offer.Replaced) == 0)
	if isHarmless || o.yes {
		fmt.Fprintf(a.Stderr, "Restoring %s.\n", what)
	} else if yes, err := console.Ask(ctx, p, console.Question{Text: "Restore " + what + "? (default: no): ", Flag: "--yes"}, console.YesOr(false)); err != nil || !yes {
		return cmp.Or(err, errors.New("nothing was restored"))
	}
	query.Set("copy", strconv.FormatUint(offer.Copy, 10))
	if err := cluster.AwaitAnswer(ctx, path, query, nil, &offer); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "%s is on %s now.\n", offer.Name, offer.To)
	return nil
}
