package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

const backupUsage = "Keep a copy of its files and own volumes on another host, renewed this often, such as 24h"

func newBackup(a *app) *cobra.Command {
	var force bool
	var list listing
	c := &cobra.Command{
		Use:   "backup [NAME [TIME | now | off]]",
		Short: "List backups, or show, begin, renew or end the backup of a container",
		Long: "With a TIME from 10m to 366d, another host keeps a copy of the container's files and own volumes, and renews it that often. " +
			"\"now\" renews it at once and waits for that; \"off\" removes it. \"ddocker cp --from-backup\" reads files from it.\n\n" +
			"The container is not paused. If its files keep changing, the copy is called inconsistent, and the last consistent one stays beside it.\n\n" +
			"Without a NAME it lists your backups, also those of lost containers. Their copies stay after \"ddocker rm\", until \"off\".\n\n" +
			"When the container's host is dead, \"ddocker start\" offers the copy. For the cluster's own state, see \"ddocker raft snapshot\".",
		Example:           "  ddocker backup nb 24h\n  ddocker backup nb now\n  ddocker backup nb",
		Args:              named(0, 2, 1),
		ValidArgsFunction: a.completeNames(1, containerNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.connect()
			if err != nil {
				return err
			}
			switch {
			case len(args) == 0:
				err = a.listBackups(c.Context(), cluster, list)
			case len(args) == 2 && args[1] == "off":
				err = a.endBackup(c.Context(), cluster, args[0], force)
			default:
				err = a.backUp(c.Context(), cluster, args[0], strings.Join(args[1:], ""))
			}
			if refusalKind(err) == protocol.KindNoRoute {
				return errors.New("the agent is too old for backups: " + adviseUpgrade)
			}
			return err
		},
	}
	c.Flags().BoolVar(&force, "force", false, `With "off": also remove a copy that may be the last one of the container's files`)
	list.formatFlag(c)
	return c
}

func (a *app) backUp(ctx context.Context, cluster *connection, name, what string) (err error) {
	path, is := protocol.FillPath(protocol.PathBackup, name), protocol.Backup{}
	switch what {
	case "":
		err = cluster.decode(ctx, http.MethodGet, path, nil, &is)
	case "now":
		if err = cluster.awaitAnswer(ctx, path, url.Values{"now": {"1"}}, nil, &is); err == nil && is.Why != "" {
			err = errors.New("no new copy of " + name + ": " + oneLine(is.Why))
		}
	default:
		err = cluster.decode(ctx, http.MethodPost, path, url.Values{"every": {what}}, &is)
	}
	if err == nil {
		writeBackup(a.Stdout, name, &is, time.Now())
		a.tellLastCopies(ctx, cluster, name)
	}
	return err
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

func writeBackup(w io.Writer, name string, is *protocol.Backup, now time.Time) {
	state := "There is no copy yet."
	if is.Host != "" {
		state = fmt.Sprintf("%s has %s, %s.", is.Host, describeCopy(is.At, now), diskSize(is.Bytes))
	}
	fmt.Fprintln(w, oneLine(fmt.Sprintf("%s is copied every %s. %s", name, is.Every, state)))
	for _, line := range judgeCopy(name, is, now) {
		fmt.Fprintln(w, oneLine(line))
	}
	if len(is.Omitted) == 0 && len(is.Lacks) > 0 { // the agent is older
		fmt.Fprintln(w, oneLine("Not in the copy, because they are shared or belong to the host: "+strings.Join(is.Lacks, ", ")))
	}
	for _, o := range is.Omitted {
		fmt.Fprintln(w, "Not in the copy: "+oneLine(o.String()))
	}
	if !is.Failing.IsZero() {
		fmt.Fprintln(w, oneLine("It fails since "+turns.FormatClock(is.Failing, now)+": "+is.Why))
	}
}

// judgeCopy returns the lines that say how far the newest copy can be trusted.
func judgeCopy(name string, is *protocol.Backup, now time.Time) (lines []string) {
	if is.Damaged {
		lines = append(lines, "The copy is damaged: "+is.Host+" has lost some of its files.")
	}
	switch {
	case is.Host == "":
	case is.Consistency == "":
		lines = append(lines, "The copy is unverified: an older ddocker did not check whether files changed while they were copied.")
	case is.Consistency == protocol.Inconsistent:
		kept := "There is no consistent copy."
		if c := is.Sound; c != nil {
			kept = fmt.Sprintf("%s also keeps %s, %s, which is %s.", c.Host, describeCopy(c.At, now), diskSize(c.Bytes), rateCopy(c.Consistency, c.Damaged))
			if c.AtHome {
				kept += " " + name + " is on that host, too, so a dead disk would take both."
			}
		}
		lines = append(lines, "The copy is inconsistent: "+is.Changed+" changed during the copy, so a database in it may be corrupt.", kept,
			fmt.Sprintf(`For a consistent copy, run "ddocker backup %s now" while its programs write nothing, or while it is stopped.`, name))
	}
	return lines
}

// rateCopy returns one word for a copy.
func rateCopy(consistency protocol.Consistency, damaged bool) string {
	if damaged {
		return "damaged"
	}
	return firstOf(string(consistency), "unverified")
}

// describeCopy returns "the copy of 03:10 (6 hours old)".
func describeCopy(at, now time.Time) string {
	return fmt.Sprintf("the copy of %s (%s old)", turns.FormatClock(at, now), strings.ToLower(units.HumanDuration(now.Sub(at))))
}

// noteBackup returns what a list says about a container's backup: that it fails, or that its copy may be needed.
func noteBackup(x *protocol.ContainerExtra, now time.Time) []string {
	switch b := x.Backup; {
	case b == nil:
	case b.Host != "" && (x.Unreachable || x.Lost):
		return []string{"copy of " + turns.FormatClock(b.At, now) + " on " + b.Host}
	case !b.Failing.IsZero():
		return []string{"backup fails"}
	case b.Consistency == protocol.Inconsistent:
		return []string{"backup inconsistent"}
	}
	return nil
}
