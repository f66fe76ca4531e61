package job

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"
	docker "github.com/moby/moby/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/image"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// sentCode is a directory that the cluster has as an image.
type sentCode struct {
	tree  *code.Tree
	image string
	later []laterJob // that get it, too
}

// memberConfig says how the members of a job were created.
type memberConfig struct {
	Config     docker.Config
	HostConfig docker.HostConfig
}

func (m *memberConfig) writesToMounts() bool { return container.WritesToMounts(&m.HostConfig) }

// checkCode refuses a tree that does not go with the job's packages or its command.
func (m *memberConfig) checkCode(ctx context.Context, a *command.App, job *protocol.Job, tree *code.Tree) error {
	if err := container.RefuseChangedPackages(ctx, a, job.Name, job.Code, m.Config.Labels, tree); err != nil {
		return err
	}
	if err := container.CheckPathsAgain(a, tree, m.Config, &m.HostConfig); err != nil {
		return fmt.Errorf("job %s cannot get this code, as a new submit could not: %w", job.Name, err)
	}
	return nil
}

// inspectMember asks each of a job's hosts until one answers.
func inspectMember(ctx context.Context, c *apiclient.Connection, job *protocol.Job) (*memberConfig, error) {
	isSilent := map[string]bool{}
	for _, m := range job.Members {
		if isSilent[m.Host] {
			continue
		}

		var member memberConfig
		brief, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
		err := c.Get(brief, "/containers/"+m.Name+"/json", nil, &member)
		cancel()
		if _, isOutline := member.Config.Labels[protocol.LabelUnreachable]; err == nil && !isOutline {
			return &member, nil
		}
		isSilent[m.Host] = !errdefs.IsNotFound(err)
	}
	return nil, fmt.Errorf(`no host of job %s answers, so nothing was sent: repeat this when "ddocker nodes" shows one of them`, job.Name)
}

// checkRetryCode refuses a "jobs retry --code" that would send another directory than the user means.
func checkRetryCode(ctx context.Context, a *command.App, dir string, names []string) error {
	if dir == "" { // mostly from a variable that was not set
		return command.ExitError{Code: 125, Err: errors.New("--code= is empty: name a directory, or write --code for the current one")}
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	if info, err := os.Stat(names[0]); err == nil && info.IsDir() && len(names) > 1 {
		if _, err := jobOrMember(ctx, cluster, names[0]); err != nil {
			return command.ExitError{Code: 125, Err: fmt.Errorf("%q is a directory, and no job: write --code=%[1]q", names[0])}
		}
	}
	return nil
}

// resendCode sends a directory in place of the one that a job has. The image below it stays the same.
func resendCode(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, flags container.CodeFlags) (sent sentCode, err error) {
	if job.IsForeign() {
		return sent, fmt.Errorf("job %s belongs to %s, and only its owner can give it new code", job.Name, job.User)
	}
	if job.Code == "" {
		return sent, fmt.Errorf("job %s was submitted without a directory, so it has no code to replace: retry it without --code, or submit a new job", job.Name)
	}
	if sent.tree, err = code.Scan(ctx, flags.Dir, a.System); err != nil {
		return sent, err
	}
	member, err := inspectMember(ctx, cluster, job)
	if err != nil {
		return sent, err
	}
	if was := member.Config.Labels[protocol.LabelJobDir]; flags.Dir == "." && was != "" && was != filepath.Base(sent.tree.Root) {
		return sent, fmt.Errorf("job %s was submitted from a directory named %q, so nothing was sent: run this there, or write --code=%q to send the current one",
			job.Name, was, sent.tree.Root)
	}
	if err := member.checkCode(ctx, a, job, sent.tree); err != nil {
		return sent, err
	}
	if sent.later, err = findLaterJobs(ctx, a, cluster, job, member, sent.tree); err != nil {
		return sent, err
	}

	sent.tree.MeetsMounts = member.writesToMounts()
	sent.tree.Confirmed = flags.Yes
	made, err := image.SendCode(ctx, a, cluster, sent.tree, job.Code, image.PullTerms{Policy: image.PullNever, Quiet: true})
	sent.image = made.Name
	if err == nil && isSameImage(ctx, cluster, sent.image, job.Code) {
		a.Warn("the files are the same as the last time that they were sent for job " + job.Name)
	}
	return sent, err
}

// isSameImage reports whether two names are known to mean one image. The same files get another name at a retry than at a submit.
func isSameImage(ctx context.Context, c *apiclient.Connection, a, b string) bool {
	var first, second struct{ ID string }
	return a == b || c.Get(ctx, "/images/"+a+"/json", nil, &first) == nil && c.Get(ctx, "/images/"+b+"/json", nil, &second) == nil && first == second
}

// giveCode gives members the code for their next starts, and returns those that have got it.
func giveCode(ctx context.Context, c *apiclient.Connection, names []string, sent sentCode) (given []string, err error) {
	err = apiclient.ChangeMembersBy(1, names, func(name string) error { // in the order in which the queue starts them
		if _, err := c.Read(ctx, http.MethodPost, protocol.FillPath(protocol.PathQueueCode, name), url.Values{"image": {sent.image}}, nil); err != nil {
			return errors.New(command.Describe(err)) // also for a member that is lost with its host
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
func tellNewCode(a *command.App, job *protocol.Job, given int) {
	fmt.Fprintf(a.Stderr, "The new code goes to %s of job %s.", console.Count(max(given, job.Nodes), "member"), job.Name)
	if job.Runs+job.Done > 0 && job.Nodes == 0 {
		fmt.Fprintf(a.Stderr, " The old code stays in %d running and %d done.", job.Runs, job.Done)
	}
	fmt.Fprintln(a.Stderr)
}
