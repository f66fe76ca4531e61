package job

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

func newJobsUnblock(a *command.App) *cobra.Command {
	change := func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		return unblockJob(ctx, a, cluster, job)
	}
	c := newJobsChange(a, "unblock", "Let jobs start although their dependencies have failed", change)
	c.Long = c.Short + ". A job still waits for the members that are queued or running, and then starts however they end, " +
		"as with \"submit --after-any\". NAME is a job, or one of its members."
	c.Example = "  ddocker jobs unblock report"
	return orJobOfThatName(a, c)
}

func unblockJob(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job) error {
	names := job.ListMembers(protocol.JobWaits, protocol.JobStopped)
	if len(names) == 0 {
		return fmt.Errorf(`job %s has no queued members, so there is nothing to unblock: name the job that waits, see "ddocker jobs"`, job.Name)
	}
	name, query := job.Name, url.Values{"all": {"1"}}
	if isPart(ctx, cluster, job) {
		name, query = names[0], nil
	}
	_, err := cluster.Read(ctx, http.MethodPost, protocol.FillPath(protocol.PathUnblock, names[0]), query, nil)
	if err != nil {
		return err
	}
	switch now, err := jobOrMember(ctx, cluster, name); {
	case err != nil: // the change is made
	case job.Waits == 0:
		fmt.Fprintf(a.Stderr, "%s is stopped: \"ddocker jobs retry --stopped %[1]s\" queues it again.\n", name)
	case now.Waits > 0 && now.Failed == 0 && now.Note != "":
		fmt.Fprintf(a.Stderr, "%s is still queued: %s.\n", name, console.OneLine(now.Note))
	}
	return nil
}

// tellBlocked says why a job or a member is blocked, and what helps. B may be nil.
func tellBlocked(a *command.App, name string, b *protocol.Blocked) {
	if b != nil {
		fmt.Fprintln(a.Stderr, console.OneLine(b.Explain(name))+".")
	}
}

// needsAdvice reports whether a list of jobs ends with the remedies for this one. The first blocked job of a pipeline speaks for the later ones.
func needsAdvice(j *protocol.Job) bool {
	return j.Blocked != nil && j.Blocked.Via == "" && !j.IsForeign()
}

// tellBlockedNow calls tellBlocked for the blocked jobs that matter.
func tellBlockedNow(ctx context.Context, a *command.App, cluster *apiclient.Connection, matters func(*protocol.Job) bool) {
	all, _ := cluster.Jobs(ctx, protocol.JobQuery{Live: true}) // it only adds to a command that has succeeded
	for _, j := range all {
		if j.Blocked != nil && matters(&j) {
			tellBlocked(a, j.Name, j.Blocked)
		}
	}
}

// tellBlockedBy tells of the jobs that a stop or a removal of this one has blocked, unless their names are in told. It adds them.
func tellBlockedBy(ctx context.Context, a *command.App, cluster *apiclient.Connection, changed *protocol.Job, told map[string]bool) {
	if len(changed.AwaitedBy) > 0 {
		tellBlockedNow(ctx, a, cluster, func(j *protocol.Job) bool {
			isNews := !told[j.Name] && (j.Blocked.Job == changed.Name || slices.Contains(changed.AwaitedBy, j.Name))
			told[j.Name] = told[j.Name] || isNews
			return isNews
		})
	}
}

// tellIfBlocked tells of a job or a member that is blocked although a command has just queued it.
func tellIfBlocked(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string) {
	if job, err := jobOrMember(ctx, cluster, name); err == nil {
		tellBlocked(a, name, job.Blocked)
	}
}

// noteBlocked marks the note of what is blocked. B may be nil.
func noteBlocked(note string, b *protocol.Blocked) string {
	if b == nil {
		return note
	}
	return strings.Replace(note, b.String(), "blocked: "+b.String(), 1)
}

// checkAfter refuses the names of --after and --after-any that are neither jobs of the caller nor their members.
func checkAfter(ctx context.Context, c *apiclient.Connection, o *submitOptions, known []protocol.Job) error {
	for i, name := range slices.Concat(o.after, o.afterAny) {
		flag := "--after"
		if i >= len(o.after) {
			flag = "--after-any"
		}
		at := slices.IndexFunc(known, func(j protocol.Job) bool { return j.Name == name })
		if at < 0 && strings.Contains(name, "-") { // it may be a member
			if part, err := jobOrMember(ctx, c, name); err == nil {
				at, known = len(known), append(slices.Clip(known), part)
			}
		}
		if at < 0 {
			return fmt.Errorf(`%s: there is no job %q: "ddocker jobs" lists them`, flag, name)
		}
		if j := &known[at]; j.IsForeign() {
			return fmt.Errorf("%s: job %s belongs to %s: a job can run only after your own", flag, j.Name, j.User)
		}
	}
	return nil
}
