package job

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/system"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// newJobsChange returns a command that calls change for each job that it names, and then prints the name.
func newJobsChange(a *command.App, use, short string, change func(context.Context, *apiclient.Connection, *protocol.Job) error) *cobra.Command {
	return &cobra.Command{
		Use:               use + " NAME [NAME...]",
		Short:             short,
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, jobNames),
		RunE:              func(c *cobra.Command, names []string) error { return changeJobs(c.Context(), a, names, change) },
	}
}

func changeJobs(ctx context.Context, a *command.App, names []string, change func(context.Context, *apiclient.Connection, *protocol.Job) error) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		job, err := jobOrMember(ctx, cluster, name)
		if err == nil {
			err = change(ctx, cluster, &job)
		}
		if err == nil {
			fmt.Fprintln(a.Stdout, name)
		}
		return err
	})
}

func newJobsStop(a *command.App) *cobra.Command {
	var c *cobra.Command
	seconds, told := 0, map[string]bool{}
	c = newJobsChange(a, "stop [OPTIONS]", "Stop the running and queued members", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		var grace *int
		if c.Flags().Changed("timeout") {
			grace = &seconds
		}
		defer tellBlockedBy(ctx, a, cluster, job, told)
		return cluster.StopJob(ctx, job, grace)
	})
	c.Flags().IntVarP(&seconds, "timeout", "t", 0, "Seconds to wait before killing a member (default: its --stop-timeout, or your grace period)")
	return c
}

func newJobsRm(a *command.App) *cobra.Command {
	o, told := &apiclient.RmOptions{}, map[string]bool{}
	c := newJobsChange(a, "rm [OPTIONS]", "Remove jobs with their logs and files", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		if isPart(ctx, cluster, job) {
			return fmt.Errorf(`%s is a member of job %s: remove it with "ddocker rm %[1]s", or the whole job with "ddocker jobs rm %[2]s"`, job.Members[0].Name, job.Name)
		}
		if !o.Force && !job.HasEnded() {
			return fmt.Errorf(`job %[1]s has queued or running members, so nothing was removed: stop them first with "ddocker jobs stop %[1]s"`, job.Name)
		}
		defer tellBlockedBy(ctx, a, cluster, job, told)
		return cluster.RemoveJob(ctx, job, o)
	})
	c.Flags().BoolVarP(&o.Force, "force", "f", false, "Also remove queued and running members")
	c.Flags().BoolVarP(&o.Volumes, "volumes", "v", false, "Remove the members' anonymous volumes")
	return c
}

func newJobsPrune(a *command.App) *cobra.Command {
	older, force := "", false
	var preview *system.PrunePreview
	c := &cobra.Command{
		Use:               "prune [OPTIONS]",
		Short:             "Remove your ended jobs, with their logs and files",
		Long:              "Remove your ended jobs, with their logs and files. A job stays while a queued job runs after it.",
		Example:           "  ddocker jobs prune --older 14d",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			age, isValid := protocol.ParseDuration(older)
			if c.Flags().Changed("older") && !isValid {
				return command.ExitError{Code: 125, Err: fmt.Errorf("invalid --older %q: write a time such as 12h or 14d", older)}
			}
			if err := preview.Check(c); err != nil {
				return err
			}
			return pruneJobs(c.Context(), a, age, force, preview)
		},
	}
	preview = system.AddPrunePreview(c)
	c.Flags().StringVar(&older, "older", "", "Only jobs that ended longer ago than this, such as 14d")
	c.Flags().BoolVarP(&force, "force", "f", false, "Do not prompt for confirmation")
	return c
}

// pruneJobs removes only the caller's jobs, also for an administrator.
func pruneJobs(ctx context.Context, a *command.App, age time.Duration, force bool, preview *system.PrunePreview) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	all, err := cluster.Jobs(ctx)
	if err != nil {
		return err
	}
	var now protocol.Now
	if err := cluster.Get(ctx, protocol.PathNow, nil, &now); err != nil {
		return err
	}
	isOld := func(j *protocol.Job) bool {
		return j.User == now.User && j.HasEnded() && (age == 0 || !j.Ended.IsZero() && now.Time.Sub(j.Ended) >= age)
	}
	var names []string
	for i := range all {
		if j := &all[i]; isOld(j) && len(j.AwaitedBy) > 0 {
			fmt.Fprintf(a.Stderr, "Job %s is kept, because it is needed by %s.\n", j.Name, strings.Join(j.AwaitedBy, ", "))
		} else if isOld(j) {
			names = append(names, all[i].Name)
		}
	}
	if len(names) == 0 {
		fmt.Fprintln(a.Stderr, "You have no ended jobs to remove.")
		return nil
	}
	if preview.IsAsked {
		rows := make([]struct{ Name string }, len(names))
		for i, name := range names {
			rows[i].Name = name
		}
		return table.Write(a.Stdout, table.Layout{Columns: "{{.Name}}"}, table.Listing{Format: cmp.Or(preview.Format, "{{.Name}}")}, rows)
	}
	if !force {
		fmt.Fprintf(a.Stderr, "WARNING! This will remove the logs and files of %s: %s.\n", console.Count(len(names), "job"), strings.Join(names, ", "))
		if yes, err := a.AskToContinue(ctx, "--force"); !yes {
			return err
		}
	}
	return changeJobs(ctx, a, names, func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		if !isOld(job) || len(job.AwaitedBy) > 0 {
			return fmt.Errorf("job %s was not removed, because it has been retried meanwhile, or another job now runs after it", job.Name)
		}
		return cluster.RemoveJob(ctx, job, &apiclient.RmOptions{})
	})
}
