package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

type retryOptions struct {
	stopped bool
	code    codeFlags
}

func newJobsRetry(a *app) *cobra.Command {
	o := &retryOptions{}
	c := newJobsChange(a, "retry [OPTIONS]", "Queue the failed members again", func(ctx context.Context, cluster *connection, job *protocol.Job) error {
		return a.retry(ctx, cluster, job, o)
	})
	c.Long = c.Short + ". Each member restarts with the files that it has written. NAME is a job, or one of its members.\n\n" +
		"With --code, these members and the queued ones get the directory as it is now. " +
		"So do queued jobs from the same directory that run after this job. Running and done members keep their code."
	c.PreRunE = func(c *cobra.Command, names []string) error {
		if !c.Flags().Changed("code") {
			return nil
		}
		return a.checkRetryCode(c.Context(), o.code.dir, names)
	}
	f := c.Flags()
	f.BoolVar(&o.stopped, "stopped", false, "Also retry stopped members")
	f.StringVar(&o.code.dir, "code", "", "Send the current directory again, or `DIR`")
	f.Lookup("code").NoOptDefVal = "."
	f.BoolVar(&o.code.yes, "yes", false, "Send the directory even if it is over "+formatCodeSize(largeCode))
	return c
}

func (a *app) retry(ctx context.Context, cluster *connection, job *protocol.Job, o *retryOptions) (err error) {
	if job.Blocked != nil && job.Failed+job.Stopped == 0 && !o.code.sends() {
		return errors.New("job " + oneLine(job.Blocked.Explain(job.Name)))
	}
	defer a.tellIfBlocked(ctx, cluster, job.Name)
	names := listRetried(job, o.stopped)
	if job.Stopped > 0 && !o.stopped && job.FailedFirst == "" {
		defer fmt.Fprintf(a.Stderr, "Add --stopped to also retry the %s that someone stopped.\n", count(job.Stopped, "member"))
	}
	var missed error // of members that are lost, or have started meanwhile
	if o.code.sends() && len(names)+job.Waits > 0 {
		sent, err := a.resendCode(ctx, cluster, job, o.code)
		if err != nil {
			return err
		}
		var given []string
		if given, missed = cluster.giveCode(ctx, append(job.ListMembers(protocol.JobWaits), names...), sent); len(given) == 0 {
			return missed
		}
		a.tellNewCode(job, len(given))
		a.passCodeOn(ctx, cluster, job, sent)
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(given, name) })
		if a.tellHidden(ctx, cluster, listStarted(job, given), sent.tree) {
			return errors.Join(missed, refuseHidden(job, len(names) > 0, o.stopped))
		}
	}
	again, err := cluster.retryMembers(ctx, job, names)
	switch {
	case again > 0 && err == nil:
		fmt.Fprintf(a.Stderr, "Queued %s of job %s again.\n", count(again, "member"), job.Name)
	case again > 0, missed != nil, job.HasGivenUp():
	case !o.code.sends():
		fmt.Fprintf(a.Stderr, "Job %s has no failed members.\n", job.Name)
	case job.Waits == 0:
		fmt.Fprintf(a.Stderr, "Job %s has no failed or queued members, so nothing was sent.\n", job.Name)
	}
	if job.HasGivenUp() {
		a.warn(oneLine(job.Note))
	}
	return errors.Join(missed, err)
}

// listRetried returns the members that a retry queues again. Stopped includes those that a user has stopped.
func listRetried(job *protocol.Job, stopped bool) []string {
	if stopped || job.FailedFirst != "" {
		return job.ListMembers(protocol.JobFailed, protocol.JobStopped)
	}
	return job.ListMembers(protocol.JobFailed)
}

// retryMembers queues members of a job one by one, so that they run in their order. It returns how many they are.
func (c *connection) retryMembers(ctx context.Context, job *protocol.Job, names []string) (again int, err error) {
	if again = len(names); job.Nodes > 0 && again > 0 { // one takes the others along
		names, again = names[:1], job.Nodes
	}
	return again, changeMembersBy(1, names, func(name string) error {
		if _, err := c.read(ctx, http.MethodPost, protocol.FillPath(protocol.PathQueueJoin, name), nil, nil); err != nil {
			return errors.New(describe(err)) // one that is lost with its host is not retried either
		}
		return nil
	})
}
