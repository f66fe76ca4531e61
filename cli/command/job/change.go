package job

import (
	"context"
	"fmt"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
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
		if err := cluster.StopJob(ctx, job, grace, a.Stderr); err != nil {
			return err
		}

		if job.Output != nil && job.Runs > 0 {
			adviseCollect(a, job)
		}
		return nil
	})
	c.Flags().IntVarP(&seconds, "timeout", "t", 0, "Seconds to wait before killing a member (default: its --stop-timeout, or your grace period)")
	addMine(a, c)
	return c
}

// addMine lets --mine stand for the names of all the caller's jobs that are queued or running.
func addMine(a *command.App, c *cobra.Command) {
	mine := c.Flags().Bool("mine", false, "Stop all your queued and running jobs, in place of names")
	checkNames, run := c.Args, c.RunE
	c.Args = func(c *cobra.Command, names []string) error {
		switch {
		case !*mine:
			return checkNames(c, names)
		case len(names) > 0:
			return syntax.UsageError{Command: c, Code: 1, Message: "write either --mine or names of jobs"}
		}
		return nil
	}

	c.RunE = func(c *cobra.Command, names []string) (err error) {
		if *mine {
			if names, err = listOwnActiveJobs(c.Context(), a); err != nil {
				return err
			}
		}
		if len(names) == 0 {
			fmt.Fprintln(a.Stderr, "You have no queued or running jobs.")
		}
		return run(c, names)
	}
}

// listOwnActiveJobs returns the newest job first, so that none starts in the place of an older one that has just been stopped.
func listOwnActiveJobs(ctx context.Context, a *command.App) (names []string, err error) {
	cluster, err := a.Connect()
	if err != nil {
		return nil, err
	}
	var me protocol.Account
	if err := cluster.Get(ctx, protocol.PathAccount, nil, &me); err != nil {
		return nil, err
	}

	jobs, err := cluster.Jobs(ctx, protocol.JobQuery{Owner: me.User, Live: true})
	for _, job := range slices.Backward(jobs) {
		if job.User == me.User && job.IsActive() {
			names = append(names, job.Name)
		}
	}
	return names, err
}

func newJobsRm(a *command.App) *cobra.Command {
	o, told := &apiclient.RmOptions{}, map[string]bool{}
	c := newJobsChange(a, "rm [OPTIONS]", "Remove jobs with their logs and files", nil)
	c.RunE = func(c *cobra.Command, names []string) error {
		var shown map[string]*protocol.Job
		if yes, _ := c.Flags().GetBool("yes"); !o.Force && !yes && console.IsTerminal(a.Stdin) {
			var goesOn bool
			var err error
			if shown, goesOn, err = askAboutUnfinished(a, c, names); !goesOn {
				return err
			}
		}

		return changeJobs(c.Context(), a, names, func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
			how := *o
			if shown != nil {
				was := shown[job.Name]
				if was == nil {
					return fmt.Errorf("job %s was not removed, because the question has not shown it", job.Name)
				}
				if err := job.CheckShown(was); err != nil {
					return err
				}
				how.Force = was.NeedsForce()
			}
			if err := checkRemoval(ctx, cluster, job, how.Force); err != nil {
				return err
			}
			defer tellBlockedBy(ctx, a, cluster, job, told)
			return cluster.RemoveJob(ctx, job, &how)
		})
	}
	c.Flags().BoolVarP(&o.Force, "force", "f", false, "Also remove queued and running members, and uncollected output")
	c.Flags().BoolVarP(&o.Volumes, "volumes", "v", false, "Remove the members' anonymous volumes")

	return approval.AddPreview(a, c, func(ctx context.Context, cluster *apiclient.Connection, name string) (plan protocol.Plan, err error) {
		job, err := jobOrMember(ctx, cluster, name)
		if err == nil {
			err = checkRemoval(ctx, cluster, &job, o.Force)
		}
		if err == nil {
			plan, err = cluster.PlanJobRemoval(ctx, &job)
		}
		container.WarnOfVolumes(c, &plan)
		return plan, err
	})
}

// askAboutUnfinished asks one question if any of the jobs has queued or running members. It returns the jobs that it has shown, by
// name, or nil if there was no question.
func askAboutUnfinished(a *command.App, c *cobra.Command, names []string) (shown map[string]*protocol.Job, goesOn bool, err error) {
	cluster, err := a.Connect()
	if err != nil {
		return nil, false, err
	}
	ctx := c.Context()

	var jobs []*protocol.Job
	for _, name := range names {
		if job, err := cluster.Job(ctx, name); err == nil { // the removal repeats an error
			jobs = append(jobs, &job)
		}
	}
	if !slices.ContainsFunc(jobs, (*protocol.Job).IsActive) {
		return nil, true, nil
	}

	var whole protocol.Plan
	shown = map[string]*protocol.Job{}
	for _, job := range jobs {
		plan, err := cluster.PlanJobRemoval(ctx, job)
		if err != nil {
			return nil, false, err
		}
		if job.IsActive() {
			plan.Warn(fmt.Sprintf("job %s has not ended: this kills %d running and %d queued members", job.Name, job.Runs, job.Waits))
		}
		whole.Merge(plan)
		shown[job.Name] = job
	}
	container.WarnOfVolumes(c, &whole)
	approval.Show(a, &whole)

	if goesOn, err = a.AskToContinue(ctx, "--force"); !goesOn {
		fmt.Fprintln(a.Stderr, "Nothing was changed.")
	}
	return shown, goesOn, err
}

// checkRemoval returns why "jobs rm" refuses a job, or nil.
func checkRemoval(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job, force bool) error {
	if isPart(ctx, cluster, job) {
		return fmt.Errorf(`%s is a member of job %s: remove it with "ddocker rm %[1]s", or the whole job with "ddocker jobs rm %[2]s"`, job.Members[0].Name, job.Name)
	}
	return cluster.CheckJobRemoval(ctx, job, force)
}

// orJobOfThatName is for a subcommand that is younger than jobs, so that a job may have its name. Without arguments, the
// command lists that job.
func orJobOfThatName(a *command.App, c *cobra.Command) *cobra.Command {
	o, listing, run := &jobsOptions{}, &cobra.Command{}, c.RunE
	o.Flags(listing, "Only display names")
	o.TruncFlag(listing)
	listing.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	c.Flags().AddFlagSet(listing.Flags())
	c.Args = syntax.Named(0, -1, -1)
	c.RunE = func(c *cobra.Command, names []string) error {
		if format := c.Flags().Lookup("format"); format.Changed && len(names) == 0 { // the subcommand may have such a flag itself
			if err := listing.Flags().Set(format.Name, format.Value.String()); err != nil {
				return err
			}
		}

		switch lists := hasOwnFlags(listing); {
		case len(names) > 0 && lists:
			return syntax.UsageError{Command: c, Code: 125, Message: `"ddocker jobs ` + c.Name() + ` NAME" takes no options for lists`}
		case len(names) > 0:
			return run(c, names)
		case lists || !hasOwnFlags(c):
			if err := runJobs(a, c, o, []string{c.Name()}); !errdefs.IsNotFound(err) {
				return err
			}
		}
		return syntax.UsageError{Command: c, Code: 1, Message: "name a job: ddocker jobs " + c.Name() + " NAME"}
	}
	return c
}
