package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

const backupUsage = "Back up its files and volumes to another host this often, such as 24h"

// backupKind is what differs between the backups of containers and those of volumes.
type backupKind struct {
	// idle completes "run this command while …".
	noun, command, idle         string
	listPath, path, archivePath string
}

func containerBackups() backupKind {
	return backupKind{"container", "ddocker backup", "the container is stopped or writes nothing", protocol.PathBackups, protocol.PathBackup, protocol.PathBackupArchive}
}

func newBackup(a *app) *cobra.Command {
	return a.addBackupRun(containerBackups(), containerNames, &cobra.Command{
		Use:   "backup [NAME [TIME | now | off]]",
		Short: "List backups, or back up a container to another host",
		Long: "With a TIME from 10m to 366d, back up the container's files and unshared volumes to another host at that interval. " +
			"\"now\" makes a backup at once and waits for it. \"off\" stops the backups and deletes them.\n\n" +
			"If files keep changing during a backup, the backup is marked inconsistent, and the last consistent backup is kept too. " +
			"With --pause, this and later backups pause the container for a moment instead.\n\n" +
			"Without a NAME, list your backups. The backup of a lost container stays after \"ddocker rm\", until you use \"off\".\n\n" +
			"If the container's host is dead, \"ddocker start --from-backup\" restores the container. \"ddocker cp --from-backup\" reads single files. " +
			"To back up the cluster's settings and users, see \"ddocker raft snapshot\".",
		Example: "  ddocker backup nb 24h\n  ddocker backup db 24h --pause\n  ddocker backup nb now\n  ddocker backup nb",
	})
}

// addBackupRun completes the command for the backups of a kind.
func (a *app) addBackupRun(kind backupKind, names nameSource, c *cobra.Command) *cobra.Command {
	var force bool
	var list listing
	c.Args, c.ValidArgsFunction = named(0, 2, 1), a.completeBackup(names)
	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, err := a.connect()
		if err != nil {
			return err
		}
		query, err := readPause(c, cluster, args)
		switch {
		case err != nil:
		case len(args) == 0:
			err = a.listBackups(c.Context(), cluster, kind, list)
		case len(args) == 2 && args[1] == "off":
			err = a.endBackup(c.Context(), cluster, kind, args[0], force, list)
		default:
			err = a.backUp(c.Context(), cluster, kind, args[0], strings.Join(args[1:], ""), query, list)
		}
		return kind.explainOldAgent(err)
	}
	c.Flags().BoolVar(&force, "force", false, `With "off": delete even the last copy of the files`)
	c.Flags().Bool("pause", false, pauseUsage)
	list.formatFlag(c)
	list.truncFlag(c)
	return c
}

func (k backupKind) explainOldAgent(err error) error {
	switch {
	case refusalKind(err) != protocol.KindNoRoute:
		return err
	case k == volumeBackups():
		return errors.New("the agent is too old for backups of volumes: " + adviseUpgrade)
	}
	return errors.New("the agent is too old for backups: " + adviseUpgrade)
}

func (a *app) backUp(ctx context.Context, cluster *connection, kind backupKind, name, what string, query url.Values, l listing) (err error) {
	path, is := protocol.FillPath(kind.path, name), protocol.Backup{}
	switch {
	case what == "" && len(query) == 0:
		err = cluster.decode(ctx, http.MethodGet, path, nil, &is)
	case what == "now":
		query.Set("now", "1")
		if err = cluster.awaitAnswer(ctx, path, query, nil, &is); err == nil && is.Why != "" {
			err = errors.New("the backup of " + name + " failed: " + oneLine(is.Why))
		}
	default:
		if what != "" {
			query.Set("every", what)
		}
		err = cluster.decode(ctx, http.MethodPost, path, query, &is)
	}
	if err == nil || kind == volumeBackups() { // the name of a volume never means an earlier one while a newer one has it
		defer a.tellLastCopies(ctx, cluster, kind, name)
	}
	if err != nil {
		return err
	}
	if l.isPlain() {
		writeBackup(a.Stdout, kind, name, &is, time.Now())
		return nil
	}
	list, listed := []protocol.ListedBackup{}, protocol.ListedBackup{Name: name}
	cluster.get(ctx, kind.listPath, nil, &list) // an older agent has no such list
	if i := findBackup(list, name, &is); i >= 0 {
		listed = list[i]
	}
	listed.Backup = is
	return write(a.Stdout, backupTable(kind), l, []backupRow{newBackupRow(&listed, l.words(a.Stdout))})
}

// findBackup returns the index of a container's backup in the list, or -1. A lost container may have the same name.
func findBackup(list []protocol.ListedBackup, ref string, is *protocol.Backup) int {
	return slices.IndexFunc(list, func(b protocol.ListedBackup) bool {
		return (b.Name == ref || strings.HasPrefix(b.ID, ref)) && b.At.Equal(is.At)
	})
}

// awaitAnswer posts a request that may take long, and decodes the answer.
func (c *connection) awaitAnswer(ctx context.Context, path string, query url.Values, body []byte, value any) error {
	answer, err := c.send(ctx, http.MethodPost, path, query, body)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, answerLimit))
	if err != nil {
		return err
	}
	return understand(path, text, value)
}

func writeBackup(w io.Writer, kind backupKind, name string, is *protocol.Backup, now time.Time) {
	state := "There is no backup yet."
	if is.Host != "" {
		state = fmt.Sprintf("%s has %s, %s.", is.Host, describeCopy(is.At, now), diskSize(is.Bytes))
	}
	period := "is backed up every " + is.Every
	if is.Every == "off" {
		period = fmt.Sprintf(`gets no more backups, because the setting volume_backup is off. Its backup will be deleted, unless you run "%s %s 24h"`, kind.command, name)
	}
	if m := is.Awaits; m != nil {
		period = fmt.Sprintf("gets no new backups, because its volume %s has moved to %s", m.Volume, m.From)
	}
	fmt.Fprintln(w, oneLine(fmt.Sprintf("%s %s. %s", name, period, state)))
	if m := is.Awaits; m != nil {
		fmt.Fprintln(w, oneLine(fmt.Sprintf(`"ddocker volume backup %s %s" backs up the volume where it is. The backups of %s resume at its next start, or after "ddocker volume move %[1]s %[4]s".`,
			m.Volume, is.Every, name, m.To)))
	}
	for _, line := range judgeCopy(kind, name, is, now) {
		fmt.Fprintln(w, oneLine(line))
	}
	if len(is.Omitted) == 0 && len(is.Lacks) > 0 { // the agent is older
		fmt.Fprintln(w, oneLine("Not in the backup, because these paths are shared or belong to the host: "+strings.Join(is.Lacks, ", ")))
	}
	for _, o := range is.Omitted {
		fmt.Fprintln(w, "Not in the backup: "+oneLine(o.String()))
	}
	if !is.Failing.IsZero() && !is.Suspended {
		fmt.Fprintln(w, oneLine("Backups have been failing since "+turns.FormatClock(is.Failing, now)+": "+is.Why))
	}
}

// judgeCopy returns the lines that say how far the newest copy can be trusted.
func judgeCopy(kind backupKind, name string, is *protocol.Backup, now time.Time) (lines []string) {
	if is.Damaged {
		lines = append(lines, "The backup is damaged: "+is.Host+" has lost some of its files.")
	}
	if is.AtHome {
		lines = append(lines, name+" has moved to the host of its backup. Until another host has made a new one, a disk failure there would destroy both.")
	}
	switch {
	case is.Host == "":
	case is.Consistency == "":
		lines = append(lines, "The backup is unverified: an older ddocker did not check whether files changed while they were copied.")
	case is.Consistency == protocol.Inconsistent:
		kept := "There is no consistent backup."
		if c := is.Sound; c != nil {
			kept = fmt.Sprintf("%s also keeps %s, %s, which is %s.", c.Host, describeCopy(c.At, now), diskSize(c.Bytes), rateCopy(c.Consistency, c.Damaged))
			if c.AtHome {
				kept += " " + name + " is on the same host, so a disk failure there would destroy both."
			}
		}
		lines = append(lines, "The backup is inconsistent: "+is.Changed+" changed during the backup, so a database may be corrupt.", kept,
			fmt.Sprintf(`For a consistent backup, run "%s %s now" while %s.`, kind.command, name, kind.idle))
	}
	return append(lines, describePause(kind.command+" "+name, is)...)
}

// rateCopy returns one word for a copy.
func rateCopy(consistency protocol.Consistency, damaged bool) string {
	if damaged {
		return "damaged"
	}
	return firstOf(string(consistency), "unverified")
}

// describeCopy returns "the backup from 03:10 (6 hours old)".
func describeCopy(at, now time.Time) string {
	return fmt.Sprintf("the backup from %s (%s old)", turns.FormatClock(at, now), strings.ToLower(units.HumanDuration(now.Sub(at))))
}

// noteBackup returns what a list says about a container's backup: that it fails, or that its copy may be needed.
func noteBackup(x *protocol.ContainerExtra, words turns.Words, now time.Time) []string {
	switch b := x.Backup; {
	case b == nil:
	case b.Host != "" && (x.Unreachable || x.Lost):
		return []string{words.Choose("backup from ", "copy of ") + turns.FormatClock(b.At, now) + " on " + b.Host}
	case b.Suspended:
		return []string{"backup suspended"}
	case !b.Failing.IsZero():
		return []string{"backup fails"}
	case b.Consistency == protocol.Inconsistent:
		return []string{"backup inconsistent"}
	}
	return nil
}
