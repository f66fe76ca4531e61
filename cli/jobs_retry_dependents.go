package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ddocker/cli/code"
	"ddocker/protocol"
)

// passCodeOn gives a job's new code to the queued jobs that run after that job, directly or not, and names those that it does not reach.
func (a *app) passCodeOn(ctx context.Context, cluster *connection, job *protocol.Job, sent sentCode) {
	if len(job.AwaitedBy) == 0 {
		return
	}
	directories := []string{hashShort(sent.tree.Root)}
	if first := cluster.findDirectory(ctx, job); first != "" {
		directories = append(directories, first)
	}
	sent.tree.Confirmed, sent.tree.Warnings = true, nil // the user has seen both
	images := map[string]string{job.Code: sent.image}
	names := slices.Clone(job.AwaitedBy)
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		next, err := cluster.job(ctx, names[i])
		for _, name := range next.AwaitedBy {
			if name != job.Name && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		switch {
		case err != nil:
		case next.Code == "":
			fmt.Fprintf(a.Stderr, "Job %s runs after %s, and has no code to replace.\n", next.Name, job.Name)
		case !slices.Contains(directories, cluster.findDirectory(ctx, &next)):
			err = errors.New("it is not known to be from the same directory")
		default:
			err = a.recodeQueued(ctx, cluster, &next, sent.tree, images)
		}
		if err != nil {
			a.warn(fmt.Sprintf(`job %[1]s runs after %[2]s, and keeps old code: %[3]s. To replace the code, run "ddocker jobs retry --code %[1]s" in that job's directory`,
				names[i], job.Name, oneLine(describe(err))))
		}
	}
}

// findDirectory returns a job's [protocol.LabelJobDirHash], or "" if the job has none or its hosts do not answer.
func (c *connection) findDirectory(ctx context.Context, job *protocol.Job) string {
	asked := map[string]bool{}
	for _, m := range job.Members {
		if asked[m.Host] {
			continue
		}
		asked[m.Host] = true
		if config, err := c.containerConfig(ctx, m.Name); err == nil && config.Labels[protocol.LabelJobDirHash] != "" {
			return config.Labels[protocol.LabelJobDirHash]
		}
	}
	return ""
}

// recodeQueued gives a directory to a job's queued members, on the job's own base image. Images has the code images that were sent
// so far, by the images that they replace.
func (a *app) recodeQueued(ctx context.Context, cluster *connection, job *protocol.Job, tree *code.Tree, images map[string]string) (err error) {
	if images[job.Code] == "" {
		if images[job.Code], err = a.sendCode(ctx, cluster, tree, job.Code, pullTerms{policy: pullNever, quiet: true}); err != nil {
			return err
		}
	}
	given, err := cluster.giveCode(ctx, job.ListMembers(protocol.JobWaits), sentCode{tree, images[job.Code]})
	if len(given) == 0 && err == nil {
		return errors.New("it has left the queue")
	}
	if len(given) > 0 {
		a.tellNewCode(job, len(given))
		a.tellHidden(ctx, cluster, listStarted(job, given), tree)
	}
	return err
}
