package dataset

import (
	"context"
	"fmt"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func newRemove(a *command.App) *cobra.Command {
	var force bool
	var review *approval.Options
	c := &cobra.Command{
		Use:     "rm [OPTIONS] [OWNER/]NAME[@VERSION]...",
		Aliases: []string{"remove"},
		Short:   "Remove datasets or single versions from all hosts",
		Long: "Remove a version from all hosts. A name alone means all of its versions. " +
			"A version cannot be removed while a running or queued container mounts it.",
		Example:           "  ddocker dataset rm NAME@1\n  ddocker dataset rm NAME",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.DatasetNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			review.Yes = review.Yes || force
			return a.Each(c.Context(), args, func(ref string) error {
				err := remove(c.Context(), a, cluster, ref, review)
				if force && errdefs.IsNotFound(err) {
					return nil
				}
				return err
			})
		},
	}
	review = approval.AddFlags(c)
	c.Flags().BoolVarP(&force, "force", "f", false, "Do not ask, and ignore missing datasets")
	return c
}

func remove(ctx context.Context, a *command.App, cluster *apiclient.Connection, ref string, review *approval.Options) error {
	if _, err := protocol.ParseDatasetRef(ref); err != nil {
		return err
	}
	path := protocol.FillPath(protocol.PathDataset, ref)
	verdict, err := review.Review(ctx, a, cluster, apiclient.Planned(http.MethodDelete, path, nil))
	if !verdict.IsApproved {
		return err
	}

	var result protocol.DatasetRemoval
	if err := cluster.Decode(ctx, http.MethodDelete, path, verdict.Expect(nil), &result); err != nil {
		return err
	}
	for _, removed := range result.Removed {
		fmt.Fprintln(a.Stdout, removed)
	}
	verdict.PassWarnings(a, result.Warnings...)
	return nil
}
