package approval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// Planner returns what the removal of one argument would do.
type Planner func(ctx context.Context, cluster *apiclient.Connection, name string) (protocol.Plan, error)

// PlanDelete returns the Planner for a removal that is one request.
func PlanDelete(path string) Planner {
	return func(ctx context.Context, cluster *apiclient.Connection, name string) (protocol.Plan, error) {
		return cluster.Plan(ctx, []protocol.PlannedRequest{apiclient.Planned(http.MethodDelete, protocol.FillPath(path, name), nil)})
	}
}

// AddPreview gives --dry-run to a removal that, like docker's, usually asks no question.
func AddPreview(a *command.App, c *cobra.Command, plan Planner) *cobra.Command {
	o, remove := AddFlags(c), c.RunE
	c.Flags().Lookup("yes").Usage = "Do not ask. This overrides no refusal"
	c.Flags().Lookup("yes").Hidden = true

	c.RunE = func(c *cobra.Command, names []string) error {
		if err := o.Check(c); err != nil {
			return err
		}
		if !o.DryRun {
			return remove(c, names)
		}

		cluster, err := a.Connect()
		if err != nil {
			return err
		}

		var whole protocol.Plan
		failed := a.Each(c.Context(), names, func(name string) error {
			one, err := plan(c.Context(), cluster, name)
			whole.Merge(one)
			return err
		})
		if len(whole.Effects) == 0 && failed != nil {
			return failed
		}
		return cmp.Or(o.List(a, &whole), failed)
	}
	return c
}

// AddPruneFlags is [AddFlags] for a prune, where --force means --yes.
func AddPruneFlags(c *cobra.Command) *Options {
	o := AddFlags(c)
	if c.Flags().Lookup("force") == nil {
		c.Flags().BoolVarP(&o.Yes, "force", "f", false, "Do not prompt for confirmation")
	}

	// Docker's prunes read their own flag.
	yes := c.Flags().Lookup("yes")
	yes.Value, yes.Usage = c.Flags().Lookup("force").Value, "Same as --force"
	c.Flags().Lookup("dry-run").Usage = "Only list what would be removed"
	return o
}

// ApprovePrune is [Options.Approve] for a prune. That asks only once, because the agent skips what has changed since the plan.
func (o *Options) ApprovePrune(ctx context.Context, a *command.App, plan protocol.Plan) (bool, error) {
	verdict, err := o.Approve(ctx, a, func() (protocol.Plan, error) { return plan, nil })
	return verdict.IsApproved, err
}

// Check refuses --format without --dry-run.
func (o *Options) Check(c *cobra.Command) error {
	if o.Listing.Format != "" && !o.DryRun {
		return syntax.UsageError{Command: c, Code: 125, Message: "--format needs --dry-run"}
	}
	return nil
}

// Age is the flag --older of a prune.
type Age struct {
	Length time.Duration
	IsSet  bool
}

// AddFlag adds --older, and --filter until=, which is how docker's prunes spell it.
func (o *Age) AddFlag(c *cobra.Command, usage string) {
	c.Flags().Func("older", usage, o.set)
	c.Flags().Func("filter", "until=TIME, as --older", func(filter string) error {
		text, isUntil := strings.CutPrefix(filter, "until=")
		if !isUntil {
			return errors.New("the only filter is until=, as in --filter until=14d")
		}
		return o.set(text)
	})
	c.Flags().Lookup("filter").Hidden = true
}

func (o *Age) set(text string) error {
	if o.Length, o.IsSet = protocol.ParseDuration(text); !o.IsSet {
		return errors.New("write a time such as 12h or 14d")
	}
	return nil
}

// Tell says how the age was understood, before a person confirms: 6m is not six months.
func (o *Age) Tell(a *command.App) {
	if o.Length > 0 {
		before := time.Now().Add(-o.Length).Format("2006-01-02 15:04")
		fmt.Fprintf(a.Stderr, "Older than %s means before %s.\n", strings.ToLower(units.HumanDuration(o.Length)), before)
	}
}
