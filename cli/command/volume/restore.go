package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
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
	"ddocker/protocol/advice"
)

// restoreOptions has the flags of "volume restore".
type restoreOptions struct {
	at                             backup.At
	from, host                     string
	only, consistent, discard, yes bool
}

func newVolumeRestore(a *command.App) *cobra.Command {
	var o restoreOptions
	c := &cobra.Command{
		Use:   "restore [NAME...]",
		Short: "Restore volumes from their backups, or go back to kept volumes",
		Long: "A volume that is removed or lost, or whose host is dead, gets its newest consistent restore point, also if a new volume has its name by now. " +
			"Any other volume needs --at or --from. " +
			"Volumes that one container writes are restored together.\n\n" +
			"The volume that is replaced is kept as NAME-on-HOST. Restoring that name undoes the restore.\n\n" +
			"Your containers go on with the restored volumes and their own files, and running containers are restarted. " +
			"Containers on the dead host are given up: create them again, for example with \"docker compose up -d\". The command asks before it does either, so a script needs --yes.",
		Example:           "  ddocker volume restore data --at yesterday\n  ddocker volume restore --node gpu2\n  ddocker volume restore data-on-gpu2",
		Args:              syntax.Named(0, -1, -1),
		ValidArgsFunction: completion.Names(a, -1, completion.VolumeNames),
		RunE: func(c *cobra.Command, names []string) error {
			if (len(names) == 0) == (o.host == "") {
				return errors.New(`name either volumes, or a dead host with --node: see "ddocker volume restore --help"`)
			}
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			for _, name := range names {
				defer backup.TellLastCopies(c.Context(), a, cluster, backup.OfVolumes(), name)
			}
			return restoreVolumes(c.Context(), a, cluster, names, o)
		},
	}
	o.at.AddFlag(c)
	c.Flags().StringVar(&o.from, "from", "", "Give the name to this `VOLUME`, which loses its own")
	c.Flags().StringVar(&o.host, "node", "", "Restore all your volumes of this dead `HOST` (an admin restores all users')")
	c.Flags().BoolVar(&o.only, "only", false, "Leave the container's other volumes alone")
	c.Flags().BoolVar(&o.consistent, "consistent", false, "Use the last consistent backup")
	c.Flags().BoolVar(&o.discard, "discard-other-copy", false, "Save disk space by deleting the restore points on the volume's new host")
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "Do not ask before containers are restarted or given up")
	return c
}

func restoreVolumes(ctx context.Context, a *command.App, cluster *apiclient.Connection, names []string, o restoreOptions) error {
	query := url.Values{
		"name": names, "from": {o.from}, "node": {o.host}, "only": {strconv.FormatBool(o.only)}, "yes": {strconv.FormatBool(o.yes)},
		protocol.QueryConsistent: {strconv.FormatBool(o.consistent)}, protocol.QueryDiscard: {strconv.FormatBool(o.discard)},
	}
	o.at.AddTo(query)
	var offer, done protocol.VolumeRestore
	if err := cluster.Decode(ctx, http.MethodGet, protocol.PathVolumeRestores, query, &offer); err != nil {
		return err
	}
	writeLines(a.Stderr, describeOffer(&offer, time.Now()))
	isRisky := slices.ContainsFunc(offer.Volumes, func(v protocol.RestoredVolume) bool { return v.IsRisky })
	if !o.yes && (isRisky || len(offer.Restarted)+len(offer.GivenUp) > 0) {
		if yes, err := console.Ask(ctx, a.Prompt(a.Stderr), console.Question{Text: "Restore? (default: no): ", Flag: "--yes"}, console.YesOr(false)); err != nil || !yes {
			return cmp.Or(err, errors.New("nothing was restored"))
		}
	}
	query.Set("plan", offer.Plan)
	if err := cluster.AwaitAnswer(ctx, protocol.PathVolumeRestores, query, nil, &done); err != nil {
		return err
	}
	var kept []string
	for _, v := range done.Volumes {
		if fmt.Fprintf(a.Stdout, "%s is on %s now.\n", v.Name, v.Host); v.Kept != "" {
			kept = append(kept, v.Kept)
		}
	}
	if len(kept) > 0 {
		writeLines(a.Stderr, append(done.Notes, fmt.Sprintf("To undo this, run %s while the host of the kept files is up.", advice.RestoreVolume(strings.Join(kept, " ")))))
	}
	if len(done.Failures) > 0 {
		return errors.New(console.OneLine(strings.Join(done.Failures, "; ")))
	}
	return nil
}

func writeLines(w io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprintln(w, console.OneLine(line))
	}
}

func describeOffer(offer *protocol.VolumeRestore, now time.Time) (lines []string) {
	for _, v := range offer.Volumes {
		has, line := v.Copy, fmt.Sprintf("Volume %s becomes %s.", v.From, v.Name)
		if v.From == "" {
			line = fmt.Sprintf("%s gets %s: point %d, %s.", v.Name, backup.DescribeCopy(has.At, now), has.Point, table.DiskSize(has.Bytes))
		} else if !has.At.IsZero() {
			line += " Its files were set aside " + strings.ToLower(units.HumanDuration(now.Sub(has.At))) + " ago."
		}
		if v.Kept != "" {
			line += " The present volume is kept as " + v.Kept + "."
		}
		lines = append(append(lines, line), container.ListGaps(&protocol.RestoreOffer{Consistency: has.Consistency, Damaged: has.Damaged, Omitted: v.Omitted, To: has.Host})...)
	}
	list := func(format string, containers []string) {
		if len(containers) > 0 {
			lines = append(lines, fmt.Sprintf(format, strings.Join(containers, ", ")))
		}
	}
	list("These running containers are restarted with the restored files: %s.", offer.Restarted)
	list("These containers have the restored files at their next start: %s.", offer.Stopped)
	list(`These containers are lost or on a dead host, so they are given up: %s. If their host comes back, they are stopped and kept as NAME-on-HOST. `+
		`Create them again, for example with "docker compose up -d".`, offer.GivenUp)
	return append(lines, offer.Notes...)
}
