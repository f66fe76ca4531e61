package cli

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

	"ddocker/protocol"
)

func volumeBackups() backupKind {
	return backupKind{"volume", "ddocker volume backup", "no container writes to the volume", protocol.PathVolumeBackups, protocol.PathVolumeBackup, protocol.PathVolumeBackupArchive}
}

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

func newVolumeBackup(a *app) *cobra.Command {
	return a.addBackupRun(volumeBackups(), volumeNames, &cobra.Command{
		Use:   "backup [NAME [TIME | now | off]]",
		Short: "List the backups of volumes, or back up a volume to another host",
		Long: "With a TIME from 10m to 366d, back up the volume to another host at that interval, as the label ddocker.backup does for a new volume. " +
			"\"now\" makes a backup at once and waits for it. \"off\" stops the backups and deletes them, also those of the setting volume_backup.\n\n" +
			"If files change during a backup, the backup is marked inconsistent, and the last consistent backup is kept too. With --pause, the containers that write are paused for up to 5 seconds instead.\n\n" +
			"Without a NAME, list your backups. Removing a volume deletes its backup, unless the volume is lost or its host is down. " +
			"That backup stays until you use \"off\". If its name means a newer volume, use its ID.\n\n" +
			"If the volume's host is dead, \"ddocker volume restore\" restores the volume. \"ddocker volume cp --from-backup\" reads single files.",
		Example: "  ddocker volume backup home 24h\n  ddocker volume backup home now\n  ddocker volume backup",
	})
}

// newVolumeCopy returns a command with the flags and the work of cp, whose source is the backup of a volume.
func newVolumeCopy(a *app, cp *cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use:     "cp --from-backup NAME:SRC_PATH DEST_PATH|CONTAINER:DEST_PATH|-",
		Short:   "Copy files from a volume's backup",
		Example: "  ddocker volume cp --from-backup home:/thesis.tex .\n  ddocker volume cp --from-backup home:/. - | tar -x",
		Args:    arguments(2, 2),
		PreRunE: cp.PreRunE,
		RunE: func(c *cobra.Command, args []string) error {
			if _, isVolume := parsePlace(args[0], a.System); !isVolume || c.Flag("from-backup").Value.String() != "true" {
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

func newVolumeRestore(a *app) *cobra.Command {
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
		Args:              named(1, 1, 1),
		ValidArgsFunction: a.completeNames(1, volumeNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.connect()
			if err != nil {
				return err
			}
			defer a.tellLastCopies(c.Context(), cluster, volumeBackups(), args[0])
			return volumeBackups().explainOldAgent(a.restoreVolume(c.Context(), cluster, args[0], o))
		},
	}
	c.Flags().BoolVar(&o.consistent, "consistent", false, "Use the last consistent backup")
	c.Flags().BoolVar(&o.discard, "discard-other-copy", false, "If there are two backups, delete the other one")
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "Do not ask before containers are given up, or a newer volume is renamed")
	return c
}

func (a *app) restoreVolume(ctx context.Context, cluster *connection, name string, o restoreOptions) error {
	path, offer := protocol.FillPath(protocol.PathVolumeRestore, name), protocol.Revival{}
	query := url.Values{protocol.QueryConsistent: {strconv.FormatBool(o.consistent)}, protocol.QueryDiscard: {strconv.FormatBool(o.discard)}}
	p := &prompt{in: bufio.NewReader(a.Stdin), out: a.Stderr, typed: isTerminal(a.Stdin)}
	if err := cluster.decode(ctx, http.MethodGet, path, query, &offer); err != nil {
		return err
	}
	if older, err := a.prefersConsistent(ctx, p, &offer); err != nil {
		return err
	} else if older {
		o.consistent = true
		return a.restoreVolume(ctx, cluster, name, o)
	}
	gaps := listGaps(&protocol.Revival{Consistency: offer.Consistency, Damaged: offer.Damaged, Omitted: offer.Omitted, To: offer.To})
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
		fmt.Fprintln(a.Stderr, oneLine(gap))
	}
	what := oneLine(describeCopy(offer.At, time.Now()) + " on " + offer.To + ", " + diskSize(offer.Bytes))
	isHarmless := len(offer.GivenUp) == 0 && (!offer.Removed || len(offer.Replaced) == 0)
	if isHarmless || o.yes {
		fmt.Fprintf(a.Stderr, "Restoring %s.\n", what)
	} else if yes, err := ask(ctx, p, question{"Restore " + what + "? (default: no): ", "--yes"}, yesOr(false)); err != nil || !yes {
		return cmp.Or(err, errors.New("nothing was restored"))
	}
	query.Set("copy", strconv.FormatUint(offer.Copy, 10))
	if err := cluster.awaitAnswer(ctx, path, query, nil, &offer); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "%s is on %s now.\n", offer.Name, offer.To)
	return nil
}
