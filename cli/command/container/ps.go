package container

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

type psOptions struct {
	table.Listing
	owner             table.Selection
	all, latest, size bool
	last              int
}

// NewPs returns the command "ddocker ps".
func NewPs(a *command.App) *cobra.Command {
	o := &psOptions{}
	c := &cobra.Command{
		Use:   "ps [OPTIONS]",
		Short: "List containers",
		Long: "List the containers of all hosts and users. Queued and stopped containers need --all.\n\n" +
			"USER is the owner, and ACCOUNT the name for which the container counts instead, if it has the\n" +
			"label ddocker.account. GPU has the numbers of the container's GPUs on its host, and UTIL how\n" +
			"busy they are. NOTE says until when a container runs, since when it is idle, when it is\n" +
			"preempted and for whom, or why it failed.\n\n" +
			"A container is \"unreachable\" while its host does not answer. It is \"lost\" if that host was\n" +
			"removed from the cluster, or if Docker there has lost its data. \"ddocker why NAME\" says\n" +
			"what you can do, and whether the container fails over.\n\n" +
			"On a terminal the table is fitted to the width. --no-trunc shows all columns in full.\n\n" +
			"Templates for --format can use docker's fields, and all that --format json shows, such as\n" +
			".Host .User .GPU .Note .IsRunning .ExitCode.",
		Example: "  ddocker ps -a --mine\n" +
			"  ddocker ps --user alice\n" +
			"  ddocker ps -a --size --filter node=gpu2\n" +
			"  ddocker ps --filter name=train --format '{{.Names}} {{.Host}}'",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runPs(c.Context(), a, o) },
	}
	c.Flags().BoolVarP(&o.all, "all", "a", false, "Show all containers (default shows just running)")
	c.Flags().BoolVarP(&o.latest, "latest", "l", false, "Show the latest created container (includes all states)")
	c.Flags().IntVarP(&o.last, "last", "n", -1, "Show n last created containers (includes all states)")
	c.Flags().BoolVarP(&o.size, "size", "s", false, "Show the size of the files that each container has written outside volumes")
	o.Flags(c, "Only display container IDs")
	o.FilterFlag(c)
	o.owner.AddOwnerFlags(c, "containers")
	o.TruncFlag(c)
	return c
}

func runPs(ctx context.Context, a *command.App, o *psOptions) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	if o.Filters, err = o.owner.ResolveFilters(ctx, cluster, o.Filters); err != nil {
		return err
	}
	query, err := o.query()
	if err != nil {
		return err
	}
	if len(o.owner.Users) > 0 {
		query.Set(protocol.QueryAccounts, "1")
	}
	list, err := cluster.Containers(ctx, query)
	if err != nil {
		return err
	}
	rows, words := make([]Row, len(list.Rows)), o.Words(a.Stdout)
	for i, c := range list.Rows {
		if rows[i] = NewRow(c, !o.NoTrunc, words); words == queuetext.Plain {
			rows[i].shorten(&c)
		}
	}
	t := containerTable()
	if list.GPUs > 0 || list.Owners() > 1 {
		t.Columns += "\t{{.User}}"
	}
	if list.GPUs > 0 {
		t.Columns += "\t{{.GPU}}\t{{.Util}}"
	}
	if slices.ContainsFunc(rows, func(r Row) bool { return r.Note != "-" }) {
		t.Columns += "\t{{.Note}}"
	}
	table.AddAccounts(&t, rows, func(r Row) string { return r.Account })
	if o.size {
		const cell = `{{if or .IsUnreachable .IsLost}}-{{else}}{{.Size}}{{end}}`
		t.Columns += "\t{{.Size}}"
		t.Screen = slices.Insert(t.Screen, len(t.Screen)-1, table.Column{Title: "SIZE", Cell: cell, IsAbridged: true}) // NOTE stays last
	}
	return table.Write(a.Stdout, t, o.Listing, rows)
}

func (o *psOptions) query() (url.Values, error) {
	query, err := table.FilterQuery(o.Filters)
	if err != nil {
		return nil, err
	}
	if o.latest && o.last < 0 {
		o.last = 1
	}
	if o.last > 0 {
		query.Set("limit", strconv.Itoa(o.last))
	}
	if o.all {
		query.Set("all", "1")
	}
	if o.size || strings.Contains(o.Format, ".Size") {
		query.Set("size", "1")
	}
	return query, nil
}
