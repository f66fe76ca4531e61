package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// pruner is one run of "jobs prune".
type pruner struct {
	*command.App
	age      approval.Age
	allUsers bool
	nodes    []string
	preview  *approval.Options

	cluster *apiclient.Connection
	now     protocol.Now
}

// prunedJob is a row of the dry run.
type prunedJob struct {
	Name, Owner, Host string
	Members           int

	created time.Time
	ids     map[string]string // of the members that go, by name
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
			if p.allUsers && !p.age.IsSet {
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
	c.Flags().BoolVar(&p.allUsers, "all-users", false, "Also remove other users' jobs (administrators only; needs --older)")
	c.Flags().StringArrayVar(&p.nodes, "node", nil, "Only remove the members on this `host`")
	return c
}

func (p *pruner) run(ctx context.Context) (err error) {
	if p.cluster, err = p.Connect(); err != nil {
		return err
	}
	plan, err := p.plan(ctx)
	switch {
	case err != nil:
		return err
	case len(plan) == 0 && p.age.Length > 0:
		fmt.Fprintln(p.Stderr, "There are no jobs to remove that ended so long ago.")
		return nil
	case len(plan) == 0 && p.allUsers:
		fmt.Fprintln(p.Stderr, "There are no ended jobs to remove.")
		return nil
	case len(plan) == 0:
		fmt.Fprintln(p.Stderr, "You have no ended jobs to remove.")
		return nil
	case p.preview.DryRun:
		return p.writePlan(plan)
	}

	var names []string
	var removals []protocol.PlannedRequest
	indexes := make(map[string]int, len(plan))
	for i, j := range plan {
		names, indexes[j.Name] = append(names, j.Name), i
		for _, member := range slices.Sorted(maps.Keys(j.ids)) {
			removals = append(removals, apiclient.Planned(http.MethodDelete, "/containers/"+member, url.Values{protocol.QueryOwner: {j.Owner}}))
		}
	}
	losses, err := p.cluster.Plan(ctx, removals)
	if err != nil { // a member may have just gone; each removal is checked again
		for _, j := range plan {
			losses.Add(protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemJob, Name: j.Name, Owner: j.Owner, Hosts: p.nodes, Detail: "with files, logs and backups"})
		}
	}

	p.age.Tell(p.App)
	approval.Show(p.App, &losses)
	if !p.preview.Yes {
		if yes, err := p.AskToContinue(ctx, "--force"); !yes {
			return err
		}
	}
	return p.Each(ctx, names, func(name string) error { return p.remove(ctx, plan[indexes[name]]) })
}

func (p *pruner) isOld(j *protocol.Job) bool {
	isOldEnough := p.age.Length == 0 || !j.Ended.IsZero() && p.now.Time.Sub(j.Ended) >= p.age.Length
	return (p.allUsers || j.User == p.now.User) && j.HasEnded() && isOldEnough
}

// plan returns what goes, and says what is kept although it is old.
func (p *pruner) plan(ctx context.Context) (plan []prunedJob, err error) {
	if err := p.cluster.Get(ctx, protocol.PathNow, nil, &p.now); err != nil {
		return nil, err
	}
	if err := p.checkScope(); err != nil {
		return nil, err
	}

	q := protocol.JobQuery{Members: true}
	if !p.allUsers {
		q.Owner = p.now.User
	}
	_, err = p.cluster.EachJob(ctx, q, func(j *protocol.Job) error {
		switch {
		case !p.isOld(j):
		case len(j.AwaitedBy) > 0:
			fmt.Fprintf(p.Stderr, "Job %s is kept, because it is needed by %s.\n", j.Name, strings.Join(j.AwaitedBy, ", "))
		case j.HasUncollectedOutput():
			fmt.Fprintf(p.Stderr, "Job %s is kept, because its %s.\n", j.Name, console.OneLine(j.Output.String()))
		default:
			if row := p.chooseMembers(j); row.Members > 0 {
				plan = append(plan, row)
			}
		}
		return nil
	})
	slices.SortStableFunc(plan, func(x, y prunedJob) int { return x.created.Compare(y.created) })
	return plan, err
}

func (p *pruner) checkScope() error {
	for _, name := range p.nodes {
		if p.hostState(name) == "" {
			return fmt.Errorf(`there is no host %q: see "ddocker nodes"`, name)
		}
	}
	if p.allUsers && !p.now.Admin {
		return errors.New("only administrators can prune the jobs of all users: without --all-users, you prune your own")
	}
	return nil
}

// hostState returns "" for a host that is not in the cluster.
func (p *pruner) hostState(name string) string {
	for i := range p.now.Hosts {
		if h := &p.now.Hosts[i]; h.Name == name {
			return h.State
		}
	}
	return ""
}

func (p *pruner) chooseMembers(j *protocol.Job) prunedJob {
	ids, hosts, down := map[string]string{}, map[string]bool{}, map[string]int{}
	for _, m := range j.Members {
		switch {
		case len(p.nodes) > 0 && !slices.Contains(p.nodes, m.Host):
		case p.hostState(m.Host) == "down":
			down[m.Host]++
		default:
			ids[m.Name], hosts[m.Host] = m.ID, true
		}
	}
	for _, host := range slices.Sorted(maps.Keys(down)) {
		fmt.Fprintf(p.Stderr, "Job %s keeps %s, because host %s is down.\n", j.Name, console.Count(down[host], "member"), host)
	}
	return prunedJob{Name: j.Name, Owner: j.User, Host: table.Dash(strings.Join(slices.Sorted(maps.Keys(hosts)), ",")), Members: len(ids), created: j.Created, ids: ids}
}

func (p *pruner) writePlan(plan []prunedJob) error {
	layout, listing := table.Layout{Columns: "{{.Name}}\t{{.Owner}}\t{{.Members}}\t{{.Host}}"}, p.preview.Listing
	if !p.allUsers && listing.FitsTo(p.Stdout) == 0 { // scripts read a list of names
		layout.Columns, listing.Format = "{{.Name}}", cmp.Or(listing.Format, "{{.Name}}")
	}
	return table.Write(p.Stdout, layout, listing, plan)
}

// remove takes no more than the plan has. With the expected owner, the agent gives up nothing on a host that has just gone down.
func (p *pruner) remove(ctx context.Context, planned prunedJob) error {
	j, err := p.cluster.Job(ctx, planned.Name)
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	var names []string
	for _, m := range j.Members {
		if id, isPlanned := planned.ids[m.Name]; isPlanned && id == m.ID {
			names = append(names, m.Name)
		}
	}
	if !p.isOld(&j) || len(j.AwaitedBy) > 0 || len(names) == 0 {
		return fmt.Errorf("job %s was not removed, because it has been retried meanwhile, or another job now runs after it", j.Name)
	}
	err = apiclient.ChangeMembers(names, func(name string) error {
		return p.cluster.Delete(ctx, "/containers/"+name, url.Values{protocol.QueryOwner: {planned.Owner}})
	})
	if err == nil {
		fmt.Fprintln(p.Stdout, j.Name)
	}
	return err
}
