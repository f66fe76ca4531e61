package job

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/image"
	"ddocker/cli/console"
	"ddocker/protocol"
)

type retryOptions struct {
	stopped  bool
	code     container.CodeFlags
	packages string
}

// sends reports whether the members get new code or new packages.
func (o *retryOptions) sends() bool { return o.code.Sends() || o.packages != "" }

func newJobsRetry(a *command.App) *cobra.Command {
	o := &retryOptions{}
	c := newJobsChange(a, "retry [OPTIONS]", "Queue the failed members again", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		return runRetry(ctx, a, cluster, job, o)
	})
	c.Long = c.Short + ". Each member restarts with the files that it has written. NAME is a job, or one of its members. " +
		"If only the job's --output has failed, it is collected again.\n\n" +
		"With --code, these members and the queued ones get the directory as it is now. " +
		"So do queued jobs from the same directory that run after this job. Running and done members keep their code.\n\n" +
		"If the job's file of packages has changed, --code installs it again. --packages gives the members other packages, and keeps their code."
	c.PreRunE = func(c *cobra.Command, names []string) error {
		if c.Flags().Changed("packages") && o.packages == "" { // mostly from a variable that was not set
			return command.ExitError{Code: 125, Err: errors.New("--packages is empty: name a file")}
		}
		if !c.Flags().Changed("code") {
			return nil
		}
		return checkRetryCode(c.Context(), a, o.code.Dir, names)
	}
	f := c.Flags()
	f.BoolVar(&o.stopped, "stopped", false, "Also retry stopped members")
	f.StringVar(&o.code.Dir, "code", "", "Send the current directory again, or `DIR`")
	f.Lookup("code").NoOptDefVal = "."
	f.StringVar(&o.packages, "packages", "", "Install the Python packages in `FILE` in place of the job's")
	f.BoolVarP(&o.code.Yes, "yes", "y", false, "Send the directory even if it is over "+image.FormatCodeSize(image.LargeCode))
	return c
}

func runRetry(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, o *retryOptions) (err error) {
	if job.Blocked != nil && job.Failed+job.Stopped == 0 && !o.sends() {
		return errors.New("job " + console.OneLine(job.Blocked.Explain(job.Name)))
	}
	defer tellIfBlocked(ctx, a, cluster, job.Name)
	names := ListRetried(job, o.stopped)
	if job.Stopped > 0 && !o.stopped && job.FailedFirst == "" {
		defer fmt.Fprintf(a.Stderr, "Add --stopped to also retry the %s that someone stopped.\n", console.Count(job.Stopped, "member"))
	}
	if len(names) == 0 && job.Done > 0 && job.Output.Is(protocol.OutputFailed, protocol.OutputRemoved) && !o.sends() {
		return retryOutput(ctx, a, cluster, job)
	}
	var missed error // of members that are lost, or have started meanwhile
	if o.sends() && len(names)+job.Waits > 0 {
		sent, err := resendCode(ctx, a, cluster, job, o)
		if err != nil {
			return err
		}
		var given []string
		if given, missed = giveCode(ctx, cluster, append(job.ListMembers(protocol.JobWaits), names...), sent); len(given) == 0 {
			return missed
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(given, name) })
		if sent.tree == nil {
			tellNewCode(a, job, len(given), "environment")
		} else if err := finishNewCode(ctx, a, cluster, job, sent, given, refuseHidden(job, len(names) > 0, o.stopped)); err != nil {
			return errors.Join(missed, err)
		}
	}
	again, err := RetryMembers(ctx, cluster, job, names)
	switch {
	case again > 0 && err == nil:
		fmt.Fprintf(a.Stderr, "Queued %s of job %s again.\n", console.Count(again, "member"), job.Name)
		tellPipeline(a, job)
		warnOfNewerData(a, job, names)
	case again > 0, missed != nil, job.IsIncomplete():
	case !o.sends():
		fmt.Fprintf(a.Stderr, "Job %s has no failed members.\n", job.Name)
	case job.Waits == 0:
		fmt.Fprintf(a.Stderr, "Job %s has no failed or queued members, so nothing was sent.\n", job.Name)
	}
	if job.IsIncomplete() && !job.MayGrow {
		missed = errors.Join(missed, fmt.Errorf("job %s lacks members, which a retry cannot add: %s", job.Name, console.OneLine(job.Note)))
	}
	return errors.Join(missed, err)
}

// finishNewCode passes on the code that members were given, and returns whenHidden if their own files hide it.
func finishNewCode(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, sent sentCode, given []string, whenHidden error) error {
	tellNewCode(a, job, len(given), "code")
	if err := passCodeOn(ctx, a, cluster, job, sent); err != nil {
		return err
	}

	isHidden, err := tellHidden(ctx, a, cluster, listStarted(job, given), sent.tree)
	if err != nil {
		return fmt.Errorf("%w\nNothing was queued: repeat this command, or leave out --code to retry them unchecked", err)
	} else if isHidden {
		return whenHidden
	}
	return nil
}

// ListRetried returns the members that a retry queues again. Stopped includes those that a user has stopped.
func ListRetried(job *protocol.Job, stopped bool) []string {
	if stopped || job.FailedFirst != "" {
		return job.ListMembers(protocol.JobFailed, protocol.JobStopped)
	}
	return job.ListMembers(protocol.JobFailed)
}

// RetryMembers queues members of a job one by one, so that they run in their order. It returns how many they are.
func RetryMembers(ctx context.Context, c *apiclient.Connection, job *protocol.Job, names []string) (again int, err error) {
	if again = len(names); job.Nodes > 0 && again > 0 { // one takes the others along
		names, again = names[:1], job.Nodes
	}
	return again, apiclient.ChangeMembersBy(1, names, func(name string) error {
		if _, err := c.Read(ctx, http.MethodPost, protocol.FillPath(protocol.PathQueueJoin, name), nil, nil); err != nil {
			return errors.New(command.Describe(err)) // one that is lost with its host is not retried either
		}
		return nil
	})
}
