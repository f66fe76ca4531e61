package job

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// pruner is one run of "jobs prune".
type pruner struct {
	*command.App
	age     approval.Age
	scope   protocol.Prune
	preview *approval.Options
}

// prunedJob is a row of the dry run.
type prunedJob struct {
	Name, Owner, Host string
	Members           int

	plan protocol.Plan
}

func newJobsPrune(a *command.App) *cobra.Command {
	p := &pruner{App: a}
	c := &cobra.Command{
		Use:   "prune [OPTIONS]",
		Short: "Remove your ended jobs, with their logs and files",
		Long: "Remove your ended jobs, with their logs and files. A job stays while a queued job runs after it.\n" +
			"Members on hosts that are down stay, too.",
		Example:           "  ddocker jobs prune --older 14d\n  ddocker jobs prune --all-users --older 30d --dry-run",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			if p.scope.AllUsers && !p.age.IsSet {
				return syntax.UsageError{Command: c, Code: 125, Message: "--all-users needs --older, such as --older 30d"}
			}
			if err := p.preview.Check(c); err != nil {
				return err
			}
			return p.run(c.Context())
		},
	}
	p.preview = approval.AddPruneFlags(c)
	p.age.AddFlag(c, "Only jobs that ended longer ago than this `time`, such as 14d")
	c.Flags().BoolVar(&p.scope.AllUsers, "all-users", false, "Also remove other users' jobs (administrators only; needs --older)")
	c.Flags().StringArrayVar(&p.scope.Nodes, "node", nil, "Only remove the members on this `host`")
	return c
}

func (p *pruner) run(ctx context.Context) error {
	cluster, err := p.Connect()
	if err != nil {
		return err
	}
	query := apiclient.PruneQuery(client.Filters{}, p.scope)
	query.Set("older", protocol.FormatDuration(p.age.Length))
	plan, err := cluster.PlanPatiently(ctx, apiclient.Planned(http.MethodPost, protocol.PathPruneJobs, query))
	if err != nil {
		return err
	}

	names, jobs := groupByJob(plan)
	if p.preview.DryRun || len(names) == 0 {
		approval.Show(p.App, plan.Select(func(e protocol.Effect) bool { return e.Change == protocol.ChangeKept }))
		return p.writePlan(names, jobs)
	}
	p.age.Tell(p.App)
	if isApproved, err := p.preview.ApprovePrune(ctx, p.App, plan); !isApproved {
		return err
	}

	// A request for each job shows progress, and lets an interrupt fall between two jobs.
	return p.Each(ctx, names, func(name string) error {
		query.Set("name", name)
		done, err := cluster.CarryOut(ctx, protocol.PathPruneJobs, query, &jobs[name].plan)
		for _, e := range done.Effects {
			if e.Change == protocol.ChangeKept {
				return fmt.Errorf("job %s was not removed, because %s", name, e.Detail)
			}
			fmt.Fprintln(p.Stdout, name)
		}
		return err
	})
}

// groupByJob returns the jobs whose members a plan removes, and their names in its order.
func groupByJob(plan protocol.Plan) (names []string, jobs map[string]*prunedJob) {
	jobs = map[string]*prunedJob{}
	for _, e := range plan.Effects {
		if e.Change != protocol.ChangeRemoved || e.Kind != protocol.ItemContainer {
			continue
		}
		if jobs[e.Job] == nil {
			names, jobs[e.Job] = append(names, e.Job), &prunedJob{Name: e.Job, Owner: e.Owner}
		}
		jobs[e.Job].plan.Add(e)
	}

	for _, j := range jobs {
		var hosts []string
		for _, e := range j.plan.Effects {
			hosts = append(hosts, e.Hosts...)
		}
		slices.Sort(hosts)
		j.Members, j.Host = len(j.plan.Effects), table.Dash(strings.Join(slices.Compact(hosts), ","))
	}
	return names, jobs
}

func (p *pruner) describeNothing() string {
	switch {
	case p.age.Length > 0:
		return "There are no jobs to remove that ended so long ago."
	case p.scope.AllUsers:
		return "There are no ended jobs to remove."
	}
	return "You have no ended jobs to remove."
}

func (p *pruner) writePlan(names []string, jobs map[string]*prunedJob) error {
	if len(names) == 0 {
		fmt.Fprintln(p.Stderr, p.describeNothing())
		return nil
	}

	var rows []prunedJob
	for _, name := range names {
		rows = append(rows, *jobs[name])
	}
	layout, listing := table.Layout{Columns: "{{.Name}}\t{{.Owner}}\t{{.Members}}\t{{.Host}}"}, p.preview.Listing
	if !p.scope.AllUsers && listing.FitsTo(p.Stdout) == 0 { // scripts read a list of names
		layout.Columns, listing.Format = "{{.Name}}", cmp.Or(listing.Format, "{{.Name}}")
	}
	return table.Write(p.Stdout, layout, listing, rows)
}
