package image

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

type rmiOptions struct{ force, noPrune bool }

// NewRmi returns the command "ddocker rmi".
func NewRmi(a *command.App) *cobra.Command {
	o := &rmiOptions{}
	c := &cobra.Command{
		Use:   "rmi [OPTIONS] IMAGE [IMAGE...]",
		Short: "Remove images",
		Long: "Remove images, or their names, on all hosts.\n\n" +
			"A host that is down removes them when it is back. An image that a container on any\n" +
			"host uses is kept; with --force it only loses its name.",
		Example: "  ddocker rmi IMAGE\n" +
			"  ddocker rmi IMAGE@HOST",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.ImageNames),
		RunE:              func(c *cobra.Command, args []string) error { return runRmi(c.Context(), a, o, args) },
	}
	c.Flags().BoolVarP(&o.force, "force", "f", false, "Force removal of the image")
	c.Flags().BoolVar(&o.noPrune, "no-prune", false, "Do not delete untagged parents")

	return approval.AddPreview(a, c, func(ctx context.Context, cluster *apiclient.Connection, name string) (protocol.Plan, error) {
		return cluster.Plan(ctx, []protocol.PlannedRequest{apiclient.Planned(http.MethodDelete, "/images/"+name, apiclient.Forced(o.force))})
	})
}

func runRmi(ctx context.Context, a *command.App, o *rmiOptions, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		gone, err := removeImage(ctx, cluster, name, o)
		if o.force && errdefs.IsNotFound(err) {
			a.Complain(err) // not a failure: the image is gone
			return nil
		}
		if err != nil {
			return err
		}
		writeRemoved(a.Stdout, gone, "Untagged: ", "Deleted: ")
		return nil
	})
}

func removeImage(ctx context.Context, c *apiclient.Connection, name string, o *rmiOptions) ([]image.DeleteResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	return c.Docker.ImageRemove(ctx, name, image.RemoveOptions{Force: o.force, PruneChildren: !o.noPrune})
}

func writeRemoved(w io.Writer, gone []image.DeleteResponse, untagged, deleted string) {
	for _, part := range gone {
		if part.Deleted != "" {
			fmt.Fprintln(w, deleted+part.Deleted)
		} else {
			fmt.Fprintln(w, untagged+part.Untagged)
		}
	}
}

type pruneOptions struct {
	all     bool
	filters []string
}

func newPrune(a *command.App) *cobra.Command {
	o := &pruneOptions{}
	c := &cobra.Command{
		Use:               "prune [OPTIONS]",
		Short:             "Remove unused images",
		Long:              "Remove your images without a name on all hosts. With --all, also remove those of yours that\nno container on any host uses.",
		Example:           "  ddocker image prune -a --filter label=KEY=VALUE --filter until=240h",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runPrune(c.Context(), a, o) },
	}
	c.Flags().BoolVarP(&o.all, "all", "a", false, "Remove all unused images, not just dangling ones")
	c.Flags().BoolP("force", "f", false, "Do not prompt for confirmation") // system.ExtendPrune asks
	c.Flags().StringArrayVar(&o.filters, "filter", nil, "Provide filter values (e.g. \"until=24h\", \"label=KEY\")")
	return c
}

func runPrune(ctx context.Context, a *command.App, o *pruneOptions) error {
	conditions, err := table.FilterArgs(o.filters)
	if err != nil {
		return err
	}
	conditions.Add("dangling", strconv.FormatBool(!o.all))
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	report, err := pruneImages(ctx, cluster, conditions)
	if err != nil {
		return err
	}
	if len(report.ImagesDeleted) > 0 {
		fmt.Fprintln(a.Stdout, "Deleted Images:")
		writeRemoved(a.Stdout, report.ImagesDeleted, "untagged: ", "deleted: ")
		fmt.Fprintln(a.Stdout)
	}
	fmt.Fprintln(a.Stdout, "Total reclaimed space:", units.HumanSize(float64(report.SpaceReclaimed)))
	a.PassWarning(report.header)
	for _, away := range report.Ddocker.Away {
		fmt.Fprintf(a.Stderr, "WARNING: host %s does not answer and was skipped: see \"ddocker nodes\"\n", away)
	}
	return nil
}

// pruneReport is docker's report, plus the hosts that were skipped.
type pruneReport struct {
	image.PruneReport
	Ddocker protocol.PruneExtra
	header  http.Header
}

// pruneImages sends the request itself because docker's client drops the field for the hosts.
func pruneImages(ctx context.Context, c *apiclient.Connection, conditions filters.Args) (report pruneReport, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	wanted, err := filters.ToJSON(conditions)
	if err != nil {
		return report, err
	}
	answer, err := c.Send(ctx, http.MethodPost, "/images/prune", url.Values{"filters": {wanted}}, nil)
	if err != nil {
		return report, err
	}
	defer answer.Body.Close()
	report.header = answer.Header
	if err := json.NewDecoder(answer.Body).Decode(&report); err != nil {
		return report, fmt.Errorf("read what was pruned: %w", err)
	}
	return report, nil
}
