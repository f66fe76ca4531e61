package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"ddocker/cli/code"
	"ddocker/protocol"
)

// sentCode is a directory that the cluster has as an image.
type sentCode struct {
	tree  *code.Tree
	image string
}

// checkRetryCode refuses a "jobs retry --code" that would send another directory than the user means.
func (a *app) checkRetryCode(ctx context.Context, dir string, names []string) error {
	if dir == "" { // mostly from a variable that was not set
		return exitError{125, errors.New("--code= is empty: name a directory, or write --code for the current one")}
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	if info, err := os.Stat(names[0]); err == nil && info.IsDir() && len(names) > 1 {
		if _, err := cluster.jobOrMember(ctx, names[0]); err != nil {
			return exitError{125, fmt.Errorf("%q is a directory, and no job: write --code=%[1]q", names[0])}
		}
	}
	return requireFeature(ctx, cluster.creator, protocol.FeatureNewCode, "--code")
}

// resendCode sends a directory in place of the one that a job has. The image below it stays the same.
func (a *app) resendCode(ctx context.Context, cluster *connection, job *protocol.Job, flags codeFlags) (sent sentCode, err error) {
	if job.IsForeign() {
		return sent, fmt.Errorf("job %s belongs to %s, and only its owner can give it new code", job.Name, job.User)
	}
	if job.Code == "" {
		return sent, fmt.Errorf("job %s was submitted without a directory, so it has no code to replace: retry it without --code, or submit a new job", job.Name)
	}
	if sent.tree, err = code.Scan(ctx, flags.dir, a.System); err != nil {
		return sent, err
	}
	if config, err := cluster.containerConfig(ctx, job.Members[0].Name); err == nil && flags.dir == "." {
		if was := config.Labels[protocol.LabelJobDir]; was != "" && was != filepath.Base(sent.tree.Root) {
			return sent, fmt.Errorf("job %s was submitted from a directory named %q, so nothing was sent: run this there, or write --code=%q to send the current one",
				job.Name, was, sent.tree.Root)
		}
	}
	sent.tree.Confirmed = flags.yes
	sent.image, err = a.sendCode(ctx, cluster, sent.tree, job.Code, pullTerms{policy: pullNever, quiet: true})
	if err == nil && cluster.isSameImage(ctx, sent.image, job.Code) {
		a.warn("the files are the same as the last time that they were sent for job " + job.Name)
	}
	return sent, err
}

// isSameImage reports whether two names are known to mean one image. The same files get another name at a retry than at a submit.
func (c *connection) isSameImage(ctx context.Context, a, b string) bool {
	var first, second struct{ ID string }
	return a == b || c.get(ctx, "/images/"+a+"/json", nil, &first) == nil && c.get(ctx, "/images/"+b+"/json", nil, &second) == nil && first == second
}

// giveCode gives members the code for their next starts, and returns those that have got it.
func (c *connection) giveCode(ctx context.Context, names []string, sent sentCode) (given []string, err error) {
	err = changeMembersBy(1, names, func(name string) error { // in the order in which the queue starts them
		if _, err := c.read(ctx, http.MethodPost, protocol.FillPath(protocol.PathQueueCode, name), url.Values{"image": {sent.image}}, nil); err != nil {
			return errors.New(describe(err)) // also for a member that is lost with its host
		}
		given = append(given, name)
		return nil
	})
	return given, err
}

// listStarted returns those of the members that may have written files.
func listStarted(job *protocol.Job, names []string) (started []string) {
	for _, m := range job.Members {
		if slices.Contains(names, m.Name) && (m.State != protocol.JobWaits || m.HasRun) {
			started = append(started, m.Name)
		}
	}
	return started
}

// tellNewCode says how many members have got the new code, and which have not.
func (a *app) tellNewCode(job *protocol.Job, given int) {
	fmt.Fprintf(a.Stderr, "The new code goes to %s of job %s.", count(max(given, job.Nodes), "member"), job.Name)
	if job.Runs+job.Done > 0 && job.Nodes == 0 {
		fmt.Fprintf(a.Stderr, " The old code stays in %d running and %d done.", job.Runs, job.Done)
	}
	fmt.Fprintln(a.Stderr)
}
