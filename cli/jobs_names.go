package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/protocol"
)

// People give the name of a job to commands for containers, and that of a member to commands for jobs.

// hintTime bounds the question whether a name that no container has is a job's.
const hintTime = time.Second

var (
	// shortHex matches a name that an agent would also take for the start of some container's ID.
	shortHex = regexp.MustCompile(`^[0-9a-f]{1,11}$`)
	// missingContainer matches Docker's sentence, which all commands for containers pass on.
	missingContainer = regexp.MustCompile(`(?i)no such (?:container|object): ([\w.-]*\w)`)
)

// onContainerOrJob calls onContainer, or onJob if a job has the name and no container does.
func (c *connection) onContainerOrJob(ctx context.Context, name string, onContainer func() error, onJob func(*protocol.Job) error) error {
	if shortHex.MatchString(name) {
		if job, err := c.job(ctx, name); err == nil {
			var found struct{ Name string }
			err := c.get(ctx, "/containers/"+name+"/json", nil, &found)
			refusal, refused := errors.AsType[*apiError](err)
			isUnsure := err != nil && (!refused || refusal.status >= http.StatusInternalServerError)
			switch isSingle := len(job.Members) == 1 && job.Members[0].Name == name; {
			case isUnsure && !isSingle:
				return err // a container with that name may exist
			case !isUnsure && found.Name != "/"+name: // no ID begins like that, or one, or several
				return onJob(&job)
			}
		}
	}
	failed := onContainer()
	if !errdefs.IsNotFound(failed) {
		return failed
	}
	job, err := c.job(ctx, name)
	if err != nil {
		return failed
	}
	return onJob(&job)
}

func (c *connection) jobOrMember(ctx context.Context, name string) (protocol.Job, error) {
	return c.askJobOrMember(ctx, name, nil)
}

// askJobOrMember returns the job with this name. For the name of a member it returns its job, as if that had no others.
func (c *connection) askJobOrMember(ctx context.Context, name string, query url.Values) (protocol.Job, error) {
	job, failed := c.askJob(ctx, name, query)
	if !errdefs.IsNotFound(failed) {
		return job, failed
	}
	config, err := c.containerConfig(ctx, name)
	if err != nil {
		return job, failed
	}
	whole, err := c.askJob(ctx, config.Labels[protocol.LabelJob], query)
	if part, has := pickMember(&whole, name); err == nil && has {
		return part, nil
	}
	return job, failed
}

// pickMember returns a job as if it had only the member with this name.
func pickMember(whole *protocol.Job, name string) (job protocol.Job, has bool) {
	if job = narrowJob(whole, func(m protocol.Member) bool { return m.Name == name }); len(job.Members) == 0 {
		return protocol.Job{}, false
	}
	m := &job.Members[0]
	job.Note, job.Ended, job.AwaitedBy, job.Outdated = m.Why, m.Ended, whole.AwaitedBy, whole.Outdated
	if job.Blocked = m.Blocked; m.Blocked != nil {
		job.BlockedMembers = 1
	}
	return job, true
}

// narrowJob returns a job with only some of its members, and their counts.
func narrowJob(whole *protocol.Job, keeps func(protocol.Member) bool) protocol.Job {
	job := protocol.Job{Name: whole.Name, User: whole.User, Account: whole.Account, Own: whole.Own, Created: whole.Created, Nodes: whole.Nodes, Code: whole.Code}
	job.Members = slices.DeleteFunc(slices.Clone(whole.Members), func(m protocol.Member) bool { return !keeps(m) })
	in := func(state protocol.JobState) int { return len(job.ListMembers(state)) }
	job.Waits, job.Runs, job.Done, job.Failed, job.Stopped = in(protocol.JobWaits), in(protocol.JobRuns), in(protocol.JobDone), in(protocol.JobFailed), in(protocol.JobStopped)
	return job
}

// isPart reports whether a job of askJobOrMember stands for one of several members.
func (c *connection) isPart(ctx context.Context, job *protocol.Job) bool {
	if len(job.Members) != 1 || job.Members[0].Name == job.Name {
		return false
	}
	whole, err := c.job(ctx, job.Name)
	return err != nil || whole.Size() > 1
}

// hintAtJob returns a further line for an error's text if that misses a container whose name a job has, or "".
func (a *app) hintAtJob(text string) string {
	missing := missingContainer.FindStringSubmatch(text)
	if missing == nil {
		return ""
	}
	cluster, ok := a.connectAgain()
	if !ok {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), hintTime)
	defer cancel()
	job, err := cluster.job(ctx, missing[1])
	if err != nil || len(job.Members) == 0 || job.Members[0].Name == missing[1] { // that member is lost
		return ""
	}
	next := fmt.Sprintf(`"ddocker jobs %s" lists them`, job.Name)
	verbs := map[string]string{"rm": "rm", "stop": "stop", "kill": "stop", "wait": "wait", "start": "retry --stopped"}
	if verb := verbs[a.command]; verb != "" {
		next = fmt.Sprintf(`For the whole job, run "ddocker jobs %s %s"`, verb, job.Name)
	}
	return fmt.Sprintf("\n%s is a job. Name one of its members, such as %s. %s.", job.Name, job.Members[0].Name, next)
}
