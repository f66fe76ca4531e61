package apiclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"

	"ddocker/cli/console"
	"ddocker/protocol"
)

// ChangeMembers calls change for all names, a few at once. The error names the first that has failed, and how many have.
// A container that is gone is no failure.
func ChangeMembers(names []string, change func(name string) error) error {
	return ChangeMembersBy(AtOnce, names, change)
}

// ChangeMembersBy is ChangeMembers with so many at once.
func ChangeMembersBy(together int, names []string, change func(name string) error) error {
	errs := make([]error, len(names))
	var group errgroup.Group
	group.SetLimit(together)
	for i, name := range names {
		group.Go(func() error {
			errs[i] = change(name)
			return nil
		})
	}
	group.Wait()
	var first error
	failed := 0
	for i, err := range errs {
		if err == nil || errdefs.IsNotFound(err) {
			continue
		}
		if failed++; first == nil {
			first = fmt.Errorf("%s: %w", names[i], err)
		}
	}
	if failed > 1 {
		return fmt.Errorf("%w; and %s", first, console.Count(failed-1, "more member"))
	}
	return first
}

// changeMembersIn calls change with the [protocol.Member.Ref] of each member that is in one of the states.
func changeMembersIn(job *protocol.Job, change func(ref string) error, states ...protocol.JobState) error {
	refs := map[string]string{}
	for _, m := range job.Members {
		refs[m.Name] = m.Ref()
	}
	return ChangeMembers(job.ListMembers(states...), func(name string) error { return change(refs[name]) })
}

// endMembers calls end for the members that wait, and then for those that run, whose places the others would get.
func endMembers(job *protocol.Job, end func(ref string) error) error {
	return errors.Join(changeMembersIn(job, end, protocol.JobWaits), changeMembersIn(job, end, protocol.JobRuns))
}

// StopJob returns when all members have ended. It writes to news if that takes longer than their grace.
func (c *Connection) StopJob(ctx context.Context, job *protocol.Job, grace *int, news io.Writer) error {
	err := c.stopMembers(ctx, job, grace)
	if !errdefs.IsConflict(err) {
		return err
	}

	// A member can be stopped only once it has its container. If its create has died, it vanishes instead.
	deadline := time.Now().Add(createPatience)
	tell := sync.OnceFunc(func() {
		fmt.Fprintf(news, "Waiting for a member of job %s that is still being created. If its submit was cut off, that takes about two minutes.\n", job.Name)
	})
	for _, m := range job.Members {
		for m.ID == "" && m.State == protocol.JobWaits && errdefs.IsConflict(c.Stop(ctx, m.Name, grace)) && time.Now().Before(deadline) {
			tell()
			select {
			case <-time.After(createPause):
			case <-ctx.Done():
				return err
			}
		}
	}
	return c.stopMembers(ctx, job, grace)
}

const (
	// createPatience is longer than the cluster keeps the place of a container whose create has died.
	createPatience = 4 * time.Minute
	createPause    = 250 * time.Millisecond
)

// stopMembers signals all members of a sweep first, so that they share one grace.
func (c *Connection) stopMembers(ctx context.Context, job *protocol.Job, grace *int) error {
	if job.Nodes > 0 || job.Runs <= AtOnce {
		return endMembers(job, func(name string) error { return c.Stop(ctx, name, grace) })
	}
	query := url.Values{protocol.QueryDetach: {"1"}}
	if grace != nil {
		query.Set("t", strconv.Itoa(*grace))
	}
	begun := endMembers(job, func(name string) error {
		return c.SendPatiently(ctx, "/containers/"+name+"/stop", query)
	})
	return cmp.Or(begun, changeMembersIn(job, func(ref string) error { return c.Stop(ctx, ref, nil) }, protocol.JobRuns))
}

// RemoveJob removes all members of a job, the queued ones first.
func (c *Connection) RemoveJob(ctx context.Context, job *protocol.Job, o *RmOptions) error {
	remove := func(name string) error { return c.Remove(ctx, name, o) }
	return errors.Join(endMembers(job, remove), changeMembersIn(job, remove, protocol.JobDone, protocol.JobFailed, protocol.JobStopped))
}

// Job returns the job with this name.
func (c *Connection) Job(ctx context.Context, name string) (protocol.Job, error) {
	return c.AskJob(ctx, name, nil)
}

// AskJob is [Connection.Job] with a query.
func (c *Connection) AskJob(ctx context.Context, name string, query url.Values) (job protocol.Job, err error) {
	if !JobName.MatchString(name) {
		return job, fmt.Errorf(`%q is not the name of a job: "ddocker jobs" lists them`, name)
	}
	err = c.Get(ctx, protocol.FillPath(protocol.PathJob, name), query, &job)
	return job, err
}

// shortHex matches a name that an agent would also take for the start of some container's ID.
var shortHex = regexp.MustCompile(`^[0-9a-f]{1,11}$`)

// OnContainerOrJob calls onContainer, or onJob if a job has the name and no container does.
func (c *Connection) OnContainerOrJob(ctx context.Context, name string, onContainer func() error, onJob func(*protocol.Job) error) error {
	if shortHex.MatchString(name) {
		if job, err := c.Job(ctx, name); err == nil {
			var found struct{ Name string }
			err := c.Get(ctx, "/containers/"+name+"/json", nil, &found)
			refusal, refused := errors.AsType[*APIError](err)
			isUnsure := err != nil && (!refused || refusal.Status >= http.StatusInternalServerError)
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
	job, err := c.Job(ctx, name)
	if err != nil {
		return failed
	}
	return onJob(&job)
}

// JobNamed returns the sweep or multi-node job that has this name, if a request for a container of that name has failed
// with err because there is none. Otherwise it returns nil. Another user's sweep does not count: it leaves its name free for
// containers, and scripts remove those without a look.
func (c *Connection) JobNamed(ctx context.Context, name string, err error) *protocol.Job {
	if !errdefs.IsNotFound(err) {
		return nil
	}
	job, err := c.Job(ctx, name)
	hasOtherNames := slices.ContainsFunc(job.Members, func(m protocol.Member) bool { return m.Name != name })
	isOthersSweep := job.Nodes == 0 && job.Own != nil && !*job.Own
	if err != nil || !hasOtherNames || isOthersSweep {
		return nil
	}
	return &job
}

// IsMember reports whether a container is known to belong to a job.
func (c *Connection) IsMember(ctx context.Context, name string) bool {
	config, err := c.ContainerConfig(ctx, name)
	return err == nil && config.Labels[protocol.LabelJob] != ""
}

// Standing returns the position in the queue, from 1, of the container with this ID or name, and its entry. The
// position is 0 if it does not wait.
func (c *Connection) Standing(ctx context.Context, id string) (position int, w protocol.Waiting, err error) {
	queue, err := c.Queue(ctx)
	if err != nil {
		return 0, w, err
	}
	at := slices.IndexFunc(queue, func(w protocol.Waiting) bool { return w.ID == id || w.Name == id })
	if at < 0 {
		return 0, w, nil
	}
	return at + 1, queue[at], nil
}

// JobName is Docker's rule for the names of containers, with the cluster's limit for jobs.
var JobName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}$`)

// Queue lists the queued containers in their order.
func (c *Connection) Queue(ctx context.Context) (queue []protocol.Waiting, err error) {
	err = c.Get(ctx, protocol.PathQueue, nil, &queue)
	return queue, err
}
