package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// containerSummary is one element of /containers/json, with the cluster's additions.
type containerSummary struct {
	container.Summary
	Ddocker protocol.ContainerExtra
}

// host returns the name of the container's host.
func (c *containerSummary) host() string {
	return firstOf(c.Ddocker.Node, c.Labels[protocol.LabelNode])
}

type psOptions struct {
	listing
	owner       ownerFlags
	all, latest bool
	last        int
}

func newPs(a *app) *cobra.Command {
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
			"  ddocker ps --filter name=train --format '{{.Names}} {{.Host}}'",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.ps(c.Context(), o) },
	}
	c.Flags().BoolVarP(&o.all, "all", "a", false, "Show all containers (default shows just running)")
	c.Flags().BoolVarP(&o.latest, "latest", "l", false, "Show the latest created container (includes all states)")
	c.Flags().IntVarP(&o.last, "last", "n", -1, "Show n last created containers (includes all states)")
	o.flags(c, "Only display container IDs")
	o.owner.add(c, "containers")
	o.filterFlag(c)
	o.truncFlag(c)
	return c
}

func (a *app) ps(ctx context.Context, o *psOptions) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	o.filters = slices.DeleteFunc(o.filters, o.owner.takeFilter)
	user, err := o.owner.choose(ctx, cluster)
	if err != nil {
		return err
	}
	if user != "" {
		o.filters = append(o.filters, "label="+protocol.LabelOwner+"="+user)
	}
	query, err := o.query()
	if err != nil {
		return err
	}
	if len(o.owner.users) > 0 {
		query.Set(protocol.QueryAccounts, "1")
	}
	list, err := cluster.containers(ctx, query)
	if err != nil {
		return err
	}
	rows, words := make([]containerRow, len(list.rows)), o.words(a.Stdout)
	for i, c := range list.rows {
		if rows[i] = newContainerRow(c, !o.noTrunc, words); words == turns.Plain {
			rows[i].shorten(&c)
		}
	}
	t := containerTable()
	if list.gpus > 0 || list.owners() > 1 {
		t.columns += "\t{{.User}}"
	}
	if list.gpus > 0 {
		t.columns += "\t{{.GPU}}\t{{.Util}}"
	}
	if slices.ContainsFunc(rows, func(r containerRow) bool { return r.Note != "-" }) {
		t.columns += "\t{{.Note}}"
	}
	addAccounts(&t, rows, func(r containerRow) string { return r.Account })
	return write(a.Stdout, t, o.listing, rows)
}

func (o *psOptions) query() (url.Values, error) {
	query, err := filterQuery(o.filters)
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
	if strings.Contains(o.format, ".Size") {
		query.Set("size", "1")
	}
	return query, nil
}

// filterQuery encodes KEY=VALUE conditions as the query parameter "filters" of Docker's API.
func filterQuery(conditions []string) (url.Values, error) {
	query := url.Values{}
	if len(conditions) == 0 {
		return query, nil
	}
	args, err := filterArgs(conditions)
	if err != nil {
		return nil, err
	}
	text, err := filters.ToJSON(args)
	if err != nil {
		return nil, fmt.Errorf("encode the filters: %w", err)
	}
	query.Set("filters", text)
	return query, nil
}

// filterArgs parses KEY=VALUE conditions.
func filterArgs(conditions []string) (filters.Args, error) {
	args := filters.NewArgs()
	for _, condition := range conditions {
		key, value, ok := strings.Cut(condition, "=")
		if !ok {
			return args, exitError{125, fmt.Errorf("invalid filter %q: write KEY=VALUE", condition)}
		}
		args.Add(strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value))
	}
	return args, nil
}

// owners counts the different owners. Containers from outside the cluster have none.
func (l *containerList) owners() int {
	owners := map[string]bool{}
	for _, r := range l.rows {
		owners[r.Ddocker.Owner] = true
	}
	delete(owners, "")
	return len(owners)
}

// containerList is a list of containers, and the number of GPUs in the cluster.
type containerList struct {
	rows []containerSummary
	gpus int
}

func (c *connection) containers(ctx context.Context, query url.Values) (containerList, error) {
	const path = "/containers/json"
	var list containerList
	header, text, err := c.ask(ctx, http.MethodGet, path, query, nil)
	if err == nil {
		err = understand(path, text, &list.rows)
	}
	list.gpus, _ = strconv.Atoi(header.Get(protocol.HeaderGPUs)) // the header is missing without GPUs: 0
	return list, err
}
