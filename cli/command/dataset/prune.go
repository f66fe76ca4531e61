package dataset

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// pruneOptions are the flags of "dataset prune".
type pruneOptions struct {
	*approval.Options
	older    approval.Age
	keep     uint
	allUsers bool
}

func newPrune(a *command.App) *cobra.Command {
	var o pruneOptions
	c := &cobra.Command{
		Use:   "prune [OPTIONS] [[OWNER/]NAME...]",
		Short: "Remove old versions of your datasets",
		Long: "Remove old versions of your datasets, or of the named ones, from all hosts. Give --older, --keep or both.\n" +
			"The newest version of each dataset stays unless you pass --keep 0. " +
			"A version also stays while any container mounts it, even an ended one, or a job waits for it.",
		Example:           "  ddocker dataset prune --older 30d --dry-run\n  ddocker dataset prune --keep 3 NAME",
		Args:              syntax.Arguments(0, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.DatasetNames),
		RunE: func(c *cobra.Command, names []string) error {
			if err := o.Check(c); err != nil {
				return err
			}
			if mistake := o.findMistake(c, names); mistake != "" {
				return syntax.UsageError{Command: c, Code: 125, Message: mistake}
			}
			return o.run(c.Context(), a, names)
		},
	}

	o.Options = approval.AddPruneFlags(c)
	o.older.AddFlag(c, "Only versions that were created and last used longer ago than this `time`, such as 30d")
	c.Flags().UintVar(&o.keep, "keep", 1, "Keep this `number` of each dataset's newest versions")
	c.Flags().BoolVar(&o.allUsers, "all-users", false, "Also prune other users' datasets (administrators only; needs --older)")
	return c
}

func (o *pruneOptions) findMistake(c *cobra.Command, names []string) string {
	switch {
	case o.older.IsSet:
		return ""
	case o.allUsers:
		return "--all-users needs --older, such as --older 30d"
	case !c.Flags().Changed("keep"):
		return "say which versions are old, such as with --older 30d or --keep 3"
	case o.keep == 0 && len(names) == 0:
		return "--keep 0 alone would remove all your datasets: add --older, or name the datasets"
	}
	return ""
}

func (o *pruneOptions) run(ctx context.Context, a *command.App, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}

	query := url.Values{"name": names, "keep": {fmt.Sprint(o.keep)}, "all-users": {strconv.FormatBool(o.allUsers)}}
	if o.older.IsSet {
		query.Set("older", protocol.FormatDuration(o.older.Length))
	}
	plan, err := cluster.Plan(ctx, []protocol.PlannedRequest{apiclient.Planned(http.MethodPost, protocol.PathPruneDatasets, query)})
	if err != nil {
		return err
	}
	if !o.DryRun {
		o.older.Tell(a)
	}
	if isApproved, err := o.ApprovePrune(ctx, a, plan); !isApproved {
		return err
	}
	if !plan.ChangesAnything() {
		fmt.Fprintln(a.Stderr, "There are no versions to remove.")
	}

	removals := plan.Select(func(e protocol.Effect) bool { return e.Change == protocol.ChangeRemoved })
	for batch := range slices.Chunk(removals.Effects, protocol.MaxPrunedVersions) {
		if err := pruneBatch(ctx, a, cluster, query, batch); err != nil {
			return err
		}
	}
	return nil
}

func pruneBatch(ctx context.Context, a *command.App, cluster *apiclient.Connection, query url.Values, batch []protocol.Effect) error {
	approved := protocol.DatasetPrune{Owners: map[string]string{}, States: map[string]string{}}
	for _, e := range batch {
		approved.Owners[e.ID], approved.States[e.ID] = e.Owner, e.State
	}
	body, _ := json.Marshal(approved) // it always encodes

	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	var result protocol.DatasetRemoval
	if err := cluster.AwaitAnswer(ctx, protocol.PathPruneDatasets, query, body, &result); err != nil {
		return err
	}

	for _, e := range batch {
		if slices.Contains(result.Removed, e.Name) {
			fmt.Fprintln(a.Stdout, e.Name)
		} else {
			a.Warn(console.OneLine(e.Name) + " was skipped, because its dataset was used or changed meanwhile")
		}
	}
	return nil
}
