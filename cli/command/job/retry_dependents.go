package job

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// laterJob is a queued job that runs after a retried one, and is from the same directory.
type laterJob struct {
	protocol.Job
	member *memberConfig
}

// findLaterJobs returns the jobs that get a job's new code because they run after it, directly or not. It names those with other code,
// and refuses the retry if one would have to keep an old version of this code.
func findLaterJobs(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, first *memberConfig, tree *code.Tree) (later []laterJob, err error) {
	directories := []string{hashShort(tree.Root), first.Config.Labels[protocol.LabelJobDirHash]}
	names := slices.Clone(job.AwaitedBy)
	for i := 0; i < len(names); i++ {
		next, err := cluster.Job(ctx, names[i])
		if err != nil {
			return nil, fmt.Errorf("job %s runs after %s: %w", names[i], job.Name, err)
		}
		for _, name := range next.AwaitedBy {
			if name != job.Name && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if next.Code == "" {
			fmt.Fprintf(a.Stderr, "Job %s runs after %s, and has no code to replace.\n", next.Name, job.Name)
			continue
		}

		_, member, err := inspectAny(ctx, cluster, &next)
		if err != nil {
			return nil, err
		}
		if dir := member.Config.Labels[protocol.LabelJobDirHash]; dir == "" || !slices.Contains(directories, dir) || next.IsForeign() {
			fmt.Fprintf(a.Stderr, "Job %s runs after %s, and keeps its code, which is from another directory. \"ddocker jobs retry --code %[1]s\" there replaces it.\n", next.Name, job.Name)
			continue
		}
		if err := member.checkCode(a, &next, tree); err != nil {
			return nil, err
		}
		later = append(later, laterJob{next, member})
	}
	return later, nil
}

// passCodeOn gives a job's new code to the queued members of the later jobs, each on its own base image.
func passCodeOn(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, sent sentCode) error {
	sent.tree.Confirmed, sent.tree.Warnings, sent.tree.Ignored = true, nil, nil // the user has seen them
	images := map[codeSource]string{sent.replaces: sent.image}
	for _, next := range sent.later {
		if err := recodeQueued(ctx, a, cluster, &next, sent.tree, images); err != nil {
			return fmt.Errorf("nothing was queued, because job %s runs after %s and would keep old code: %s. Repeat this command once that is solved",
				next.Name, job.Name, console.OneLine(command.Describe(err)))
		}
	}
	return nil
}

// recodeQueued is passCodeOn for one job.
func recodeQueued(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *laterJob, tree *code.Tree, images map[codeSource]string) error {
	old := job.member.findSource(&job.Job)
	if images[old] == "" {
		made, err := sendTree(ctx, a, cluster, &job.Job, job.member, tree, "")
		if err != nil {
			return err
		}
		images[old] = made
	}

	given, err := giveCode(ctx, cluster, job.ListMembers(protocol.JobWaits), sentCode{tree: tree, image: images[old]})
	if len(given) == 0 {
		return err
	}
	tellNewCode(a, &job.Job, len(given), "code")
	isHidden, unchecked := tellHidden(ctx, a, cluster, listStarted(&job.Job, given), tree)
	if isHidden {
		err = errors.Join(err, errors.New("run the commands above"))
	}
	return errors.Join(err, unchecked)
}
