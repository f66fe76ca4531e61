package node

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// NewLeave returns the command "ddocker leave".
func NewLeave(a *command.App) *cobra.Command {
	var o leaveOptions
	c := &cobra.Command{
		Use:   "leave [OPTIONS]",
		Short: "Permanently remove this host from the cluster",
		Long: "Permanently remove this host, or the host named with -H, from the cluster.\n\n" +
			"The host hands over its vote and any data that other hosts need. Then its agent exits, and its identity, keys and log are deleted. " +
			"Plain docker can start its containers afterwards, with their GPUs and restart policies. Warnings name the exceptions first.\n\n" +
			"The command fails while the host has containers, or the last copy of a dataset or of an image that was made or run through the cluster: " +
			"move them first with \"ddocker node drain HOST --move --archived\". " +
			"With --force the containers keep running outside the cluster, and are listed as lost. " +
			"If the host joins again, its containers, volumes, networks, images and datasets return to their owners.",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			if o.format != "" && !o.dryRun {
				return syntax.UsageError{Command: c, Code: 125, Message: "--format needs --dry-run"}
			}
			return runLeave(c.Context(), a, o)
		},
	}
	c.Flags().BoolVarP(&o.force, "force", "f", false, "Leave even with containers or last copies; containers keep running")
	c.Flags().BoolVar(&o.dryRun, "dry-run", false, "Only show what would be done")
	o.format.Flag(c)
	return c
}

type leaveOptions struct {
	force, dryRun bool
	format        table.AnswerFormat
}

func runLeave(ctx context.Context, a *command.App, o leaveOptions) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var d protocol.Departure
	if err := cluster.Get(ctx, protocol.PathLeave, nil, &d); err != nil {
		return err
	}
	if o.format != "" {
		return o.format.Print(a.Stdout, d)
	}
	printDeparture(a, d)
	printWarnings(a, d)
	if o.dryRun {
		return nil
	}
	d.Warnings = nil
	if err := cluster.Decode(ctx, http.MethodPost, protocol.PathLeave, apiclient.Forced(o.force), &d); err != nil {
		return err
	}
	printWarnings(a, d)
	fmt.Fprintln(a.Stdout, d.Node)
	return nil
}

func printWarnings(a *command.App, d protocol.Departure) {
	for _, warning := range d.Warnings {
		a.Warn(console.OneLine(warning))
	}
}

func newNodeRm(a *command.App) *cobra.Command {
	force := false
	c := &cobra.Command{
		Use:   "rm [OPTIONS] NAME [NAME...]",
		Short: "Remove lost hosts from the cluster",
		Long: "Remove hosts that will not come back from the cluster.\n\n" +
			"Their containers are listed as lost, and the names, ports and GPUs of those containers are released. " +
			"A container with --failover starts on its standby host at once. \"ddocker start --from-backup\" restores a container that has a backup. " +
			"\"ddocker rm\" and \"docker compose down\" remove a container from the list, and keep its backup. " +
			"The names of lost volumes stay taken until you run \"ddocker volume rm\".\n\n" +
			"Users need not wait for this command: they can give up a container on a dead host with \"ddocker rm -f\".\n\n" +
			"The command fails for a host that is up: run \"ddocker leave\" on that host, or use --force. A host with archived job members, or with the last copy of a dataset, needs --force too.",
		Example:           "  ddocker node rm HOST",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.NodeNames),
		RunE:              func(c *cobra.Command, args []string) error { return nodeRm(c.Context(), a, force, args) },
	}
	c.Flags().BoolVarP(&force, "force", "f", false, "Also remove running hosts; their containers continue outside the cluster")

	return approval.AddPreview(a, c, func(ctx context.Context, cluster *apiclient.Connection, name string) (protocol.Plan, error) {
		path := protocol.FillPath(protocol.PathNode, name)
		return cluster.Plan(ctx, []protocol.PlannedRequest{apiclient.Planned(http.MethodDelete, path, removalQuery(name, c.Flags().Args(), force))})
	})
}

// removalQuery returns the query for the removal of one of several hosts.
func removalQuery(name string, all []string, force bool) url.Values {
	query := url.Values{protocol.QueryRemovedWith: all[slices.Index(all, name)+1:]}
	maps.Copy(query, apiclient.Forced(force))
	return query
}

func nodeRm(ctx context.Context, a *command.App, force bool, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		var d protocol.Departure
		if err := cluster.Decode(ctx, http.MethodDelete, protocol.FillPath(protocol.PathNode, url.PathEscape(name)), removalQuery(name, names, force), &d); err != nil {
			return err
		}
		printDeparture(a, d)
		fmt.Fprintln(a.Stdout, name)
		return nil
	})
}

// printDeparture lists what the cluster loses when the host leaves.
func printDeparture(a *command.App, d protocol.Departure) {
	var containers []string
	for _, c := range d.Containers {
		if !slices.Contains(d.Copied, c.Name) {
			containers = append(containers, c.Name)
		}
	}
	if d.Archived > 0 {
		fmt.Fprintf(a.Stderr, "Archived job members on %s only: %d, in the directory \"ddocker-archive\" on its Docker's disk\n", d.Node, d.Archived)
	}
	if len(d.Copied) > 0 {
		fmt.Fprintf(a.Stderr, "Containers on %s with a backup on another host, for %s: %s\n", d.Node, advice.Restore("NAME"), strings.Join(d.Copied, ", "))
	}
	volumes := slices.DeleteFunc(slices.Clone(d.Volumes), func(name string) bool { return slices.Contains(d.CopiedVolumes, name) })
	if len(d.CopiedVolumes) > 0 {
		fmt.Fprintf(a.Stderr, "Volumes on %s with a backup on another host, for %s: %s\n", d.Node, advice.RestoreVolume("NAME"), strings.Join(d.CopiedVolumes, ", "))
	}
	for _, of := range []struct {
		what  string
		names []string
	}{{"Containers", containers}, {"Networks", d.Networks}, {"Volumes", volumes}, {"Images", d.Images}, {"Datasets", d.Datasets}, {"Backups", d.Backups}} {
		if len(of.names) > 0 {
			fmt.Fprintf(a.Stderr, "%s on %s only: %s\n", of.what, d.Node, console.OneLine(strings.Join(of.names, ", ")))
		}
	}
}
