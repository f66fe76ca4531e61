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
	"strconv"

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
	tree     *code.Tree // nil if only the packages are new
	image    string
	later    []laterJob // that get it, too
	replaces codeSource
}

// codeSource is what decides on which packages a job's new code lies: its present code image, and its file of packages.
type codeSource struct{ image, packages string }

func (m *memberConfig) findSource(job *protocol.Job) codeSource {
	return codeSource{job.Code, m.Config.Labels[protocol.LabelPackagesFile]}
}

// memberConfig says how the members of a job were created.
type memberConfig struct {
	Config     docker.Config
	HostConfig docker.HostConfig
}

func (m *memberConfig) writesToMounts() bool { return container.WritesToMounts(&m.HostConfig) }

// checkCode refuses a tree that does not go with the job's command.
func (m *memberConfig) checkCode(a *command.App, job *protocol.Job, tree *code.Tree) error {
	if err := container.CheckPathsAgain(a, tree, m.Config, &m.HostConfig); err != nil {
		return fmt.Errorf("job %s cannot get this code, as a new submit could not: %w", job.Name, err)
	}
	return nil
}

// inspectAny asks each of a job's hosts until one answers for a member.
func inspectAny(ctx context.Context, c *apiclient.Connection, job *protocol.Job) (*protocol.Member, *memberConfig, error) {
	isSilent := map[string]bool{}
	for i, m := range job.Members {
		if isSilent[m.Host] {
			continue
		}

		var member memberConfig
		brief, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
		err := c.Get(brief, "/containers/"+m.Ref()+"/json", nil, &member)
		cancel()
		if _, isOutline := member.Config.Labels[protocol.LabelUnreachable]; err == nil && !isOutline {
			return &job.Members[i], &member, nil
		}
		isSilent[m.Host] = !errdefs.IsNotFound(err)
	}
	return nil, nil, fmt.Errorf(`no host of job %s answers, so nothing was done: repeat this when "ddocker nodes" shows one of them`, job.Name)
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

// resendCode sends a directory in place of the one that a job has, other packages, or both.
func resendCode(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, o *retryOptions) (sent sentCode, err error) {
	if job.IsForeign() {
		return sent, fmt.Errorf("job %s belongs to %s, and only its owner can give it new code", job.Name, job.User)
	}
	if job.Code == "" {
		return sent, fmt.Errorf(`job %[1]s was submitted without a directory, so its members keep their image: retry it as it is, or make a new job with "ddocker submit --like %[1]s" and this flag`, job.Name)
	}
	if !o.code.Sends() {
		sent.image, err = sendWithPackages(ctx, a, cluster, job, nil, o.packages)
		return sent, err
	}

	if sent.tree, err = code.Scan(ctx, o.code.Dir, a.System); err != nil {
		return sent, err
	}
	_, member, err := inspectAny(ctx, cluster, job)
	if err != nil {
		return sent, err
	}
	if was := member.Config.Labels[protocol.LabelJobDir]; o.code.Dir == "." && was != "" && was != filepath.Base(sent.tree.Root) {
		return sent, fmt.Errorf("job %s was submitted from a directory named %q, so nothing was sent: run this there, or write --code=%q to send the current one",
			job.Name, was, sent.tree.Root)
	}
	if err := member.checkCode(a, job, sent.tree); err != nil {
		return sent, err
	}
	if sent.later, err = findLaterJobs(ctx, a, cluster, job, member, sent.tree); err != nil {
		return sent, err
	}

	sent.tree.Confirmed, sent.replaces = o.code.Yes, member.findSource(job)
	sent.image, err = sendTree(ctx, a, cluster, job, member, sent.tree, o.packages)
	if err == nil && isSameImage(ctx, cluster, sent.image, job.Code) {
		a.Warn("the files are the same as the last time that they were sent for job " + job.Name)
	}
	return sent, err
}

// sendTree returns the image that has a tree in place of a job's code. The packages below it stay, unless a file of packages is
// named or the job's own has changed.
func sendTree(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, member *memberConfig, tree *code.Tree, packages string) (string, error) {
	tree.MeetsMounts = member.writesToMounts()
	if packages == "" {
		labels := listNewestLabels(ctx, cluster, job, member)
		hasChanged, err := container.HasChangedPackages(ctx, a, job.Code, labels, tree)
		if err != nil {
			return "", err
		} else if hasChanged {
			fmt.Fprintf(a.Stderr, "%s has changed, so job %s gets other packages.\n", console.OneLine(labels[protocol.LabelPackagesFile]), job.Name)
			packages = filepath.Join(tree.Root, labels[protocol.LabelPackagesFile])
		}
	}
	if packages != "" {
		return sendWithPackages(ctx, a, cluster, job, tree, packages)
	}

	made, err := image.SendCode(ctx, a, cluster, tree, job.Code, image.PullTerms{Policy: image.PullNever, Quiet: true})
	return made.Name, err
}

// listNewestLabels returns the labels that describe the packages below a job's newest code. The member may have older ones.
func listNewestLabels(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job, member *memberConfig) map[string]string {
	var newest struct {
		Config struct{ Labels map[string]string }
	}
	own := member.Config.Labels
	isOwn := job.Code == member.Config.Image
	if isOwn || cluster.Get(ctx, "/images/"+job.Code+"/json", nil, &newest) != nil { // after a chown, the image is another user's
		return own
	}

	if newest.Config.Labels[protocol.LabelCodeEnvironment] == own[protocol.LabelCodeEnvironment] {
		return own
	}
	return newest.Config.Labels
}

// sendWithPackages returns the image that "submit --like JOB --packages FILE" would make. Without a tree, the code stays.
func sendWithPackages(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, tree *code.Tree, packages string) (string, error) {
	run, err := findRun(ctx, cluster, job.Name, askRuns())
	if err != nil {
		return "", err
	}

	o := &submitOptions{}
	c := newSubmit(a, o)
	err = c.Flags().Set("packages", packages)
	if tree != nil {
		err = errors.Join(err, c.Flags().Set("code", tree.Root), c.Flags().Set("yes", strconv.FormatBool(tree.Confirmed)))
	} else {
		// Those that get the packages must all have the same code, which they then keep.
		given := job.ListMembers(protocol.JobWaits, protocol.JobFailed, protocol.JobStopped)
		run.job.Members = slices.DeleteFunc(run.job.Members, func(m protocol.Member) bool { return !slices.Contains(given, m.Name) })
		if slices.ContainsFunc(run.job.Members, func(m protocol.Member) bool { return m.Run.HasNextCode }) {
			return "", fmt.Errorf("job %s has got new code that has not run yet: add --code", job.Name)
		}
		err = errors.Join(err, run.checkSameCode("retry them one by one, or add --code"))
		err = errors.Join(err, run.inspect(ctx, cluster))
	}
	if err != nil {
		return "", err
	}

	if err := o.inheritFlags(a, c, run); err != nil {
		return "", err
	}
	if err := o.readFlags(ctx, a); err != nil {
		return "", err
	}
	if tree, err = o.readFiles(ctx, a); err != nil {
		return "", err
	}
	err = container.PrepareImage(ctx, a, cluster, &o.CreateOptions, tree)
	return o.Image, err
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

// tellNewCode says how many members have got the new code or environment, and which have not.
func tellNewCode(a *command.App, job *protocol.Job, given int, what string) {
	fmt.Fprintf(a.Stderr, "The new %s goes to %s of job %s.", what, console.Count(max(given, job.Nodes), "member"), job.Name)
	if job.Runs+job.Done > 0 && job.Nodes == 0 {
		fmt.Fprintf(a.Stderr, " The old %s stays in %d running and %d done.", what, job.Runs, job.Done)
	}
	fmt.Fprintln(a.Stderr)
}
