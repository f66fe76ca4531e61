package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

func newLeave(a *app) *cobra.Command {
	force := false
	c := &cobra.Command{
		Use:   "leave [OPTIONS]",
		Short: "Take this host out of the cluster for good",
		Long: "Take this host, or the one that -H names, out of the cluster for good.\n\n" +
			"The host hands over its vote and everything else that other hosts need from it. Then\n" +
			"its agent ends, and its identity, keys and log are removed. Its Docker Engine is not\n" +
			"touched.\n\n" +
			"The command fails while the host holds containers: \"ddocker node drain HOST --move\"\n" +
			"takes them to other hosts. With --force they keep running outside the cluster, which\n" +
			"lists them as lost. If the host joins again, its containers, volumes, networks and\n" +
			"images return to their owners.",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.leave(c.Context(), force) },
	}
	c.Flags().BoolVarP(&force, "force", "f", false, "Leave even if the host holds containers: they keep running outside the cluster")
	return c
}

func (a *app) leave(ctx context.Context, force bool) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var d protocol.Departure
	if err := cluster.get(ctx, protocol.PathLeave, nil, &d); err != nil {
		return err
	}
	a.printDeparture(d)
	if err := cluster.decode(ctx, http.MethodPost, protocol.PathLeave, forced(force), &d); err != nil {
		return err
	}
	for _, warning := range d.Warnings {
		a.warn(oneLine(warning))
	}
	fmt.Fprintln(a.Stdout, d.Node)
	return nil
}

func newNodeRm(a *app) *cobra.Command {
	force := false
	c := &cobra.Command{
		Use:   "rm [OPTIONS] NAME [NAME...]",
		Short: "Remove lost hosts from the cluster",
		Long: "Remove lost hosts, which will not come back, from the cluster.\n\n" +
			"Their containers are listed as lost. \"ddocker start --from-backup\" restores those with\n" +
			"a backup. \"ddocker rm\" removes one from the list, and keeps its backup.\n" +
			"The names, ports and GPUs of these containers are free at once. Their volumes keep\n" +
			"their names until \"ddocker volume rm\" gives them up.\n\n" +
			"The command fails for a host that is up: run \"ddocker leave\" on that host, or use\n" +
			"--force.",
		Example:           "  ddocker node rm HOST",
		Args:              arguments(1, -1),
		ValidArgsFunction: a.completeNames(0, nodeNames),
		RunE:              func(c *cobra.Command, args []string) error { return a.nodeRm(c.Context(), force, args) },
	}
	c.Flags().BoolVarP(&force, "force", "f", false, "Also remove hosts that are up: their containers keep running outside the cluster")
	return c
}

func (a *app) nodeRm(ctx context.Context, force bool, names []string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	return a.each(ctx, names, func(name string) error {
		var d protocol.Departure
		if err := cluster.decode(ctx, http.MethodDelete, protocol.FillPath(protocol.PathNode, url.PathEscape(name)), forced(force), &d); err != nil {
			return err
		}
		a.printDeparture(d)
		fmt.Fprintln(a.Stdout, name)
		return nil
	})
}

func forced(force bool) url.Values {
	if force {
		return url.Values{"force": {"1"}}
	}
	return nil
}

// printDeparture lists what the cluster loses when the host leaves.
func (a *app) printDeparture(d protocol.Departure) {
	var containers []string
	for _, c := range d.Containers {
		if !slices.Contains(d.Copied, c.Name) {
			containers = append(containers, c.Name)
		}
	}
	if len(d.Copied) > 0 {
		fmt.Fprintf(a.Stderr, "Containers on %s with a backup on another host, for \"ddocker start --from-backup NAME\": %s\n", d.Node, strings.Join(d.Copied, ", "))
	}
	for _, of := range []struct {
		what  string
		names []string
	}{{"Containers", containers}, {"Networks", d.Networks}, {"Volumes", d.Volumes}, {"Images", d.Images}, {"Backups", d.Backups}} {
		if len(of.names) > 0 {
			fmt.Fprintf(a.Stderr, "%s on %s only: %s\n", of.what, d.Node, oneLine(strings.Join(of.names, ", ")))
		}
	}
}
