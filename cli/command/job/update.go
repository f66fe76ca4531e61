package job

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func newJobsUpdate(a *command.App) *cobra.Command {
	var flags container.SizeFlags
	size, query := protocol.Size{}, url.Values{}
	c := newJobsChange(a, "update [OPTIONS]", "Change a submitted job, or a member", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		return updateJob(ctx, a, cluster, job, query, size)
	})
	c.Long = c.Short + ". Only queued, failed and stopped members are resized."
	flags.Add(c)
	c.Flags().String("time-limit", "", "Total `TIME` for each member, or 'none'")
	c.Flags().Uint("parallel", 0, "Run at most `N` members at once; 0 for all")
	c.PreRunE = func(c *cobra.Command, names []string) (err error) {
		if len(names) > 0 && !hasOwnFlags(c) {
			return syntax.UsageError{Command: c, Code: 125, Message: "say what to change: --time-limit, --parallel, --gpus, --cpus or --memory"}
		}
		for _, name := range []string{"time-limit", "parallel"} {
			if f := c.Flag(name); f.Changed {
				query.Set(name, f.Value.String())
			}
		}
		size, err = flags.Read(c)
		return err
	}
	return orJobOfThatName(a, c)
}

func updateJob(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, query url.Values, size protocol.Size) error {
	const shown = 8 // members in a sentence
	name := job.Name
	if job.Nodes == 0 && isPart(ctx, cluster, job) {
		name = job.Members[0].Name
	}
	if job.Done == job.Size() && job.Nodes == 0 {
		return fmt.Errorf("%s is done, so there is nothing to change", name)
	}
	body, _ := json.Marshal(size) // numbers and strings always encode
	var done protocol.JobUpdated
	err := cluster.AwaitAnswer(ctx, protocol.FillPath(protocol.PathJobUpdate, name), query, body, &done)
	if apiclient.RefusalKind(err) == protocol.KindNoRoute {
		return errors.New(`the agent is too old for "jobs update": ` + apiclient.AdviseUpgrade)
	} else if err != nil {
		return err
	}
	for _, warning := range done.Warnings {
		a.Warn(console.OneLine(warning))
	}
	switch limit := query.Get("time-limit"); limit {
	case "":
	case "0", "none":
		fmt.Fprintf(a.Stderr, "%s has no time limit now.\n", name)
	default:
		fmt.Fprintf(a.Stderr, "The time limit of %s is now %s.\n", name, limit)
	}
	if size.IsSet() && len(done.Resized) > 0 {
		fmt.Fprintf(a.Stderr, "Resized %s.\n", console.JoinFew(shown, done.Resized))
	}
	if len(done.Started) > 0 {
		fmt.Fprintf(a.Stderr, "Already started, and not resized: %s. To resize a member, run \"ddocker jobs stop %s\", this command, and \"ddocker jobs retry --stopped %[2]s\".\n",
			console.JoinFew(shown, done.Started), done.Started[0])
	}
	if len(done.Tied) > 0 {
		fmt.Fprintf(a.Stderr, "On a host that cannot hold this size, and not resized: %s. To move a member with its files, give the size to \"ddocker move %s\".\n",
			console.JoinFew(shown, done.Tied), done.Tied[0])
	}
	if size.IsSet() && len(done.Resized) == 0 {
		return fmt.Errorf("%s was not resized", name)
	}
	if job.Failed > 0 {
		fmt.Fprintf(a.Stderr, "\"ddocker jobs retry %s\" queues the failed members again.\n", name)
	}
	if job.Stopped > 0 && size.IsSet() {
		fmt.Fprintf(a.Stderr, "\"ddocker jobs retry --stopped %s\" queues the stopped members again.\n", name)
	}
	return nil
}
