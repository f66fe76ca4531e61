package dataset

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func newShare(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:               "share [OWNER/]NAME...",
		Short:             "Let all users read datasets",
		Long:              "Let all users read and mount a dataset, with its present and future versions. The sharing ends when its last version is removed.",
		Example:           "  ddocker dataset share imagenet",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.DatasetNames),
		RunE:              func(c *cobra.Command, args []string) error { return setSharing(c.Context(), a, args, false) },
	}
}

func newUnshare(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "unshare [OWNER/]NAME...",
		Short: "Make datasets private",
		Long: "Let only the owner and administrators see and read a dataset, with its present and future versions. " +
			"Other users' containers that mount it go on reading it until they stop, and cannot start again.",
		Example:           "  ddocker dataset unshare scans",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.DatasetNames),
		RunE:              func(c *cobra.Command, args []string) error { return setSharing(c.Context(), a, args, true) },
	}
}

func setSharing(ctx context.Context, a *command.App, names []string, isPrivate bool) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	query := url.Values{}
	setPrivate(query, isPrivate)

	return a.Each(ctx, names, func(name string) error {
		if _, err := protocol.ParseDatasetRef(name); err != nil {
			return err
		}
		var result protocol.DatasetSharingChange
		if err := cluster.Decode(ctx, http.MethodPost, protocol.FillPath(protocol.PathDatasetSharing, name), query, &result); err != nil {
			return err
		}

		fmt.Fprintln(a.Stdout, result.Dataset.DescribeReaders())
		if result.Opens != "" {
			fmt.Fprintln(a.Stderr, result.Opens)
		}
		for _, warning := range result.Warnings {
			a.Warn(console.OneLine(warning))
		}
		return nil
	})
}

func setPrivate(query url.Values, isPrivate bool) {
	if isPrivate {
		query.Set(protocol.QueryPrivate, "1")
	}
}
