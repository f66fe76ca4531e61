package approval

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// Options are the flags of a command that has a plan.
type Options struct {
	DryRun, Yes bool
	// Listing formats the dry run.
	Listing table.Listing
}

// AddFlags adds --dry-run, --yes and --format to a command.
func AddFlags(c *cobra.Command) *Options {
	o := &Options{}
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "Only list who would lose or gain what")
	c.Flags().BoolVarP(&o.Yes, "yes", "y", false, "Do not ask")
	o.Listing.FormatFlag(c)
	return o
}

// Verdict says whether a command goes on.
type Verdict struct {
	IsApproved bool
	// Plan is what the user was shown. With --yes, the command goes on without one if the agent gives none.
	Plan    protocol.Plan
	HasPlan bool
	// IsAnswer says that the user has seen Plan before the command was approved, which is not so with --yes.
	IsAnswer bool
}

// Expect returns the query of the request that was planned, with what makes the agent refuse anything but the approved plan.
func (v *Verdict) Expect(query url.Values) url.Values {
	if !v.IsAnswer {
		return query
	}
	return apiclient.Sealed(query, &v.Plan)
}

// Review is [Options.Approve] for the plan of one request.
func (o *Options) Review(ctx context.Context, a *command.App, cluster *apiclient.Connection, request protocol.PlannedRequest) (Verdict, error) {
	return o.Approve(ctx, a, func() (protocol.Plan, error) { return cluster.Plan(ctx, []protocol.PlannedRequest{request}) })
}

// Approve shows a plan, and asks if it changes anything. A dry run ends with the plan, and --yes answers in advance.
// The answer may come from a pipe. An input that ends without one is an error.
func (o *Options) Approve(ctx context.Context, a *command.App, fetch func() (protocol.Plan, error)) (Verdict, error) {
	if o.Listing.Format != "" && !o.DryRun {
		return Verdict{}, errors.New("--format needs --dry-run")
	}
	plan, err := fetch()

	switch {
	case !o.DryRun && o.Yes:
		// The request itself repeats a refusal.
		if errors.Is(err, context.DeadlineExceeded) {
			a.Warn("the agent has not said in time who loses what by this command")
		}
		Show(a, &plan)
		return Verdict{IsApproved: true, Plan: plan, HasPlan: err == nil}, nil
	case err != nil:
		return Verdict{}, err
	case o.DryRun:
		return Verdict{}, o.List(a, &plan)
	}

	for {
		Show(a, &plan)
		if !plan.ChangesAnything() {
			return Verdict{IsApproved: true, Plan: plan, HasPlan: true, IsAnswer: true}, nil
		}
		if yes, err := a.AskToContinue(ctx, "--yes"); !yes {
			fmt.Fprintln(a.Stderr, "Nothing was changed.")
			return Verdict{Plan: plan}, err
		}

		// The question may have stood for hours.
		now, err := fetch()
		if err != nil {
			return Verdict{}, err
		}
		if isWithin(&now, &plan) {
			return Verdict{IsApproved: true, Plan: now, HasPlan: true, IsAnswer: true}, nil
		}
		fmt.Fprintln(a.Stderr, "The cluster has changed meanwhile, and the command would not do what you have approved.")
		plan = now
	}
}

// isWithin reports whether a plan changes only what was approved.
func isWithin(plan, approved *protocol.Plan) bool {
	left := map[string]int{}
	for _, e := range approved.Effects {
		left[e.Stamp()]++
	}
	for _, e := range plan.Effects {
		left[e.Stamp()]--
		if left[e.Stamp()] < 0 && e.Change != protocol.ChangeKept {
			return false
		}
	}
	return true
}

// Show prints a plan on standard error.
func Show(a *command.App, plan *protocol.Plan) {
	for i, line := range plan.Lines() {
		if i == 0 {
			line = "WARNING! " + line
		}
		fmt.Fprintln(a.Stderr, console.OneLine(line))
	}
	for _, warning := range plan.Warnings {
		a.Warn(console.OneLine(warning))
	}
}

// PassWarnings prints those warnings of an answer that the plan has not shown.
func (v *Verdict) PassWarnings(a *command.App, warnings ...string) {
	shown := v.Plan.Cautions()
	for _, warning := range warnings {
		if warning != "" && !slices.Contains(shown, warning) {
			a.Warn(console.OneLine(warning))
		}
	}
}

// List prints a row for each effect.
func (o *Options) List(a *command.App, plan *protocol.Plan) error {
	Show(a, &protocol.Plan{Warnings: plan.Warnings})

	type row struct {
		Change                          protocol.Change
		Kind                            protocol.ItemKind
		Name, Owner, Host, User, Detail string
	}
	rows := make([]row, len(plan.Effects))
	for i, e := range plan.Effects {
		rows[i] = row{e.Change, e.Kind, e.Name, e.Owner, strings.Join(e.Hosts, ","), e.User, e.Detail}
	}
	layout := table.Layout{
		Columns: "{{.Change}}\t{{.Kind}}\t{{or .Name \"-\"}}\t{{or .Owner \"-\"}}\t{{or .Host \"-\"}}\t{{or .User \"-\"}}\t{{.Detail}}",
		Titles:  table.Titles{"User": "FOR"},
	}
	return table.Write(a.Stdout, layout, o.Listing, rows)
}
