package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"ddocker/protocol"
)

// newJobsChange returns a command that calls change for each job that it names, and then prints the name.
func newJobsChange(a *app, use, short string, change func(context.Context, *connection, *protocol.Job) error) *cobra.Command {
	return &cobra.Command{
		Use:               use + " NAME [NAME...]",
		Short:             short,
		Args:              named(1, -1, -1),
		ValidArgsFunction: a.completeNames(0, jobNames),
		RunE:              func(c *cobra.Command, names []string) error { return a.changeJobs(c.Context(), names, change) },
	}
}

func (a *app) changeJobs(ctx context.Context, names []string, change func(context.Context, *connection, *protocol.Job) error) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	return a.each(ctx, names, func(name string) error {
		job, err := cluster.jobOrMember(ctx, name)
		if err == nil {
			err = change(ctx, cluster, &job)
		}
		if err == nil {
			fmt.Fprintln(a.Stdout, name)
		}
		return err
	})
}

// changeMembers calls change for all names, a few at once. The error names the first that has failed, and how many have.
// A container that is gone is no failure.
func changeMembers(names []string, change func(name string) error) error {
	return changeMembersBy(atOnce, names, change)
}

// changeMembersBy is changeMembers with so many at once.
func changeMembersBy(together int, names []string, change func(name string) error) error {
	errs := make([]error, len(names))
	var group errgroup.Group
	group.SetLimit(together)
	for i, name := range names {
		group.Go(func() error {
			errs[i] = change(name)
			return nil
		})
	}
	group.Wait()
	var first error
	failed := 0
	for i, err := range errs {
		if err == nil || errdefs.IsNotFound(err) && refusalKind(err) != protocol.KindNoRoute {
			continue
		}
		if failed++; first == nil {
			first = fmt.Errorf("%s: %w", names[i], err)
		}
	}
	if failed > 1 {
		return fmt.Errorf("%w; and %s", first, count(failed-1, "more member"))
	}
	return first
}

// endMembers calls end for the members that wait, and then for those that run, whose places the others would get.
func endMembers(job *protocol.Job, end func(name string) error) error {
	return errors.Join(changeMembers(job.ListMembers(protocol.JobWaits), end), changeMembers(job.ListMembers(protocol.JobRuns), end))
}

// stopJob returns when all members have ended. Those of a sweep are all signalled first, so that they share one grace.
func (c *connection) stopJob(ctx context.Context, job *protocol.Job, grace *int) error {
	if job.Nodes > 0 || job.Runs <= atOnce {
		return endMembers(job, func(name string) error { return c.stop(ctx, name, grace) })
	}
	query := url.Values{protocol.QueryDetach: {"1"}}
	if grace != nil {
		query.Set("t", strconv.Itoa(*grace))
	}
	begun := endMembers(job, func(name string) error {
		return c.sendPatiently(ctx, "/containers/"+name+"/stop", query)
	})
	return cmp.Or(begun, changeMembers(job.ListMembers(protocol.JobRuns), func(name string) error { return c.stop(ctx, name, nil) }))
}

func newJobsStop(a *app) *cobra.Command {
	var c *cobra.Command
	seconds, told := 0, map[string]bool{}
	c = newJobsChange(a, "stop [OPTIONS]", "Stop the running and queued members", func(ctx context.Context, cluster *connection, job *protocol.Job) error {
		var grace *int
		if c.Flags().Changed("timeout") {
			grace = &seconds
		}
		defer a.tellBlockedBy(ctx, cluster, job, told)
		return cluster.stopJob(ctx, job, grace)
	})
	c.Flags().IntVarP(&seconds, "timeout", "t", 0, "Seconds to wait before killing a member (default: its --stop-timeout, or your grace period)")
	return c
}

func newJobsRm(a *app) *cobra.Command {
	o, told := &rmOptions{}, map[string]bool{}
	c := newJobsChange(a, "rm [OPTIONS]", "Remove jobs with their logs and files", func(ctx context.Context, cluster *connection, job *protocol.Job) error {
		if cluster.isPart(ctx, job) {
			return fmt.Errorf(`%s is a member of job %s: remove it with "ddocker rm %[1]s", or the whole job with "ddocker jobs rm %[2]s"`, job.Members[0].Name, job.Name)
		}
		if !o.force && !job.HasEnded() {
			return fmt.Errorf(`job %[1]s has queued or running members, so nothing was removed: stop them first with "ddocker jobs stop %[1]s"`, job.Name)
		}
		defer a.tellBlockedBy(ctx, cluster, job, told)
		return cluster.removeJob(ctx, job, o)
	})
	c.Flags().BoolVarP(&o.force, "force", "f", false, "Also remove queued and running members")
	c.Flags().BoolVarP(&o.volumes, "volumes", "v", false, "Remove the members' anonymous volumes")
	return c
}

func (c *connection) removeJob(ctx context.Context, job *protocol.Job, o *rmOptions) error {
	remove := func(name string) error { return c.remove(ctx, name, o) }
	return errors.Join(endMembers(job, remove), changeMembers(job.ListMembers(protocol.JobDone, protocol.JobFailed, protocol.JobStopped), remove))
}

func newJobsPrune(a *app) *cobra.Command {
	older, force := "", false
	var preview *prunePreview
	c := &cobra.Command{
		Use:               "prune [OPTIONS]",
		Short:             "Remove your ended jobs, with their logs and files",
		Long:              "Remove your ended jobs, with their logs and files. A job stays while a queued job runs after it.",
		Example:           "  ddocker jobs prune --older 14d",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			age, isValid := protocol.ParseDuration(older)
			if c.Flags().Changed("older") && !isValid {
				return exitError{125, fmt.Errorf("invalid --older %q: write a time such as 12h or 14d", older)}
			}
			if err := preview.check(c); err != nil {
				return err
			}
			return a.pruneJobs(c.Context(), age, force, preview)
		},
	}
	preview = addPrunePreview(c)
	c.Flags().StringVar(&older, "older", "", "Only jobs that ended longer ago than this, such as 14d")
	c.Flags().BoolVarP(&force, "force", "f", false, "Do not prompt for confirmation")
	return c
}

// pruneJobs removes only the caller's jobs, also for an administrator.
func (a *app) pruneJobs(ctx context.Context, age time.Duration, force bool, preview *prunePreview) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	all, err := cluster.jobs(ctx)
	if err != nil {
		return err
	}
	var now protocol.Now
	if err := cluster.get(ctx, protocol.PathNow, nil, &now); err != nil {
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
	if preview.isAsked {
		rows := make([]struct{ Name string }, len(names))
		for i, name := range names {
			rows[i].Name = name
		}
		return write(a.Stdout, table{columns: "{{.Name}}"}, listing{format: cmp.Or(preview.format, "{{.Name}}")}, rows)
	}
	if !force {
		fmt.Fprintf(a.Stderr, "WARNING! This will remove the logs and files of %s: %s.\n", count(len(names), "job"), strings.Join(names, ", "))
		if yes, err := a.askToContinue(ctx, "--force"); !yes {
			return err
		}
	}
	return a.changeJobs(ctx, names, func(ctx context.Context, cluster *connection, job *protocol.Job) error {
		if !isOld(job) || len(job.AwaitedBy) > 0 {
			return fmt.Errorf("job %s was not removed, because it has been retried meanwhile, or another job now runs after it", job.Name)
		}
		return cluster.removeJob(ctx, job, &rmOptions{})
	})
}
