package job

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/protocol"
)

func newJobsCollect(a *command.App) *cobra.Command {
	c := newJobsChange(a, "collect", "Make the output of a stopped job", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		return collectOutput(ctx, a, cluster, job.Name)
	})
	c.Long = "Make a job's --output from the members that have succeeded, were stopped, or have reached their time limit. " +
		"Members that have failed otherwise stay out. The command waits until the dataset is ready."
	c.Example = "  ddocker jobs collect fit"
	return orJobOfThatName(a, c)
}

func collectOutput(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string) error {
	job, err := cluster.Job(ctx, name) // an output is of the whole job, also if a member was named
	if err != nil {
		return err
	}

	switch {
	case job.Output == nil:
		return fmt.Errorf(`job %[1]s has no --output: copy its files with "ddocker jobs fetch %[1]s PATH"`, name)
	case !job.HasEnded():
		return fmt.Errorf(`job %[1]s has not ended: wait with "ddocker jobs wait %[1]s", or run "ddocker jobs stop %[1]s"`, name)
	case job.Done+job.Output.Uncollected+job.Output.StoppedMembers == 0:
		return fmt.Errorf(`no member of job %[1]s has succeeded or was stopped: copy the files of failed members with "ddocker jobs fetch %[1]s PATH"`, name)
	}

	if isComplete := job.Output.Is(protocol.OutputReady) && job.Output.Uncollected == 0; !isComplete {
		query := url.Values{"stopped": {"true"}}
		if _, err := cluster.Read(ctx, http.MethodPost, protocol.FillPath(protocol.PathRetryOutput, job.Members[0].Name), query, nil); err != nil {
			return err
		}
	}

	ended, err := awaitJob(ctx, a, cluster, name, func(*protocol.Job) bool { return true })
	if err != nil {
		return err
	}
	tellOutput(a, ended)
	tellBlockedBy(ctx, a, cluster, ended, map[string]bool{}) // --after still waits for a success
	if !ended.Output.Is(protocol.OutputReady) {
		return fmt.Errorf("the output of job %s was not made", name)
	}
	return nil
}

func adviseCollect(a *command.App, job *protocol.Job) {
	fmt.Fprintf(a.Stderr, "To put the files of stopped and timed-out members into the output, run \"ddocker jobs collect %s\".\n", job.Name)
}
