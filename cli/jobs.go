package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// jobRow is one job as templates and --format json see it.
type jobRow struct {
	Name, User                         string
	Waits, Runs, Done, Failed, Stopped int
	Created, CreatedAt, Note           string
	Hosts                              string `json:",omitempty"`
}

// memberRow is one member of a job as templates and --format json see it.
type memberRow struct {
	Name, ID, Host string
	Index          int
	Values         string
	State          protocol.JobState
	ExitCode       *int
	Retried        int
	Time, Note     string
}

func newJobs(a *app) *cobra.Command {
	o := &listing{}
	c := &cobra.Command{
		Use:   "jobs [OPTIONS] [NAME]",
		Short: "List jobs, or the members of one",
		Long: "List the jobs of \"ddocker submit\": how many of their members wait, run, are done and have failed, and why. " +
			"\"ddocker jobs NAME\" lists the members with their values. Members are containers: logs, exec and why work on them.\n\n" +
			"Templates for --format can use .Name .User .Waits .Runs .Done .Failed .Stopped .Created .CreatedAt .Hosts .Note, and for " +
			"members .Name .ID .Host .Index .Values .State .ExitCode .Retried .Time .Note.",
		Example:           "  ddocker jobs\n  ddocker jobs lr\n  ddocker jobs retry lr\n  ddocker jobs fetch lr out results",
		Args:              named(0, 1, 1),
		ValidArgsFunction: a.completeNames(1, jobNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.connect()
			if err != nil {
				return err
			}
			if len(args) > 0 {
				return a.listMembers(c.Context(), cluster, args[0], *o)
			}
			return a.listJobs(c.Context(), cluster, *o)
		},
	}
	o.flags(c, "Only display names")
	c.AddCommand(newJobsWait(a), newJobsStop(a), newJobsRetry(a), newJobsFetch(a), newJobsRm(a), newJobsPrune(a))
	return c
}

func (a *app) listJobs(ctx context.Context, cluster *connection, l listing) error {
	all, err := cluster.jobs(ctx)
	if err != nil {
		return err
	}
	rows := make([]jobRow, len(all))
	severalOwners := slices.ContainsFunc(all, func(j protocol.Job) bool { return j.User != all[0].User })
	for i, j := range all {
		var owner string
		if !severalOwners && j.IsForeign() && l.format == "" { // no column says so
			owner = "belongs to " + j.User
		}
		rows[i] = jobRow{
			Name: j.Name, User: dash(j.User), Waits: j.Waits, Runs: j.Runs, Done: j.Done, Failed: j.Failed, Stopped: j.Stopped,
			Created: units.HumanDuration(time.Since(j.Created)) + " ago", CreatedAt: j.Created.Format(time.RFC3339), Note: joinNotes(j.Note, turns.DescribeJob(&j, time.Now()), owner),
			Hosts: strings.Join(j.Hosts, ","),
		}
	}
	t := table{columns: "{{.Name}}", quiet: "{{.Name}}", titles: titles{"Name": "NAME", "User": "USER", "Waits": "WAITS", "Runs": "RUNS",
		"Done": "DONE", "Failed": "FAILED", "Stopped": "STOPPED", "Created": "CREATED", "CreatedAt": "CREATED AT", "Note": "NOTE", "Hosts": "HOSTS"}}
	if severalOwners {
		t.columns += "\t{{.User}}"
	}
	t.columns += "\t{{.Waits}}\t{{.Runs}}\t{{.Done}}\t{{.Failed}}\t{{.Stopped}}\t{{.Created}}"
	if slices.ContainsFunc(rows, func(r jobRow) bool { return r.Hosts != "" }) {
		t.columns += "\t{{or .Hosts \"-\"}}"
	}
	t.columns += "\t{{.Note}}"
	return write(a.Stdout, t, l, rows)
}

func (a *app) listMembers(ctx context.Context, cluster *connection, name string, l listing) error {
	job, err := cluster.askJob(ctx, name, url.Values{"standing": {"1"}})
	if err != nil {
		return err
	}
	rows := make([]memberRow, len(job.Members))
	for i, m := range job.Members {
		row := memberRow{Name: m.Name, ID: shortID(m.ID), Host: dash(m.Host), Index: m.Index, Values: dash(oneLine(m.Values)),
			State: m.State, ExitCode: m.ExitCode, Retried: m.Retried, Time: "-"}
		switch m.State {
		case protocol.JobWaits:
			row.Host = "-" // it may run on any
		case protocol.JobRuns:
			m.Ended = time.Now()
		}
		if m.State != protocol.JobWaits && !m.Started.IsZero() && !m.Ended.IsZero() {
			row.Time = max(m.Ended.Sub(m.Started), 0).Round(time.Second).String()
		}
		retried := ""
		if m.Retried > 0 {
			retried = "retried " + count(m.Retried, "time")
		}
		row.Note = joinNotes(m.Why, turns.Note(m.Standing, time.Now()), retried)
		rows[i] = row
	}
	t := table{
		columns: "{{.Name}}\t{{.Values}}\t{{.State}}\t{{.Host}}\t{{.Time}}\t{{.Note}}",
		quiet:   "{{.Name}}",
		titles: titles{"Name": "NAME", "ID": "CONTAINER ID", "Host": "HOST", "Index": "INDEX", "Values": "VALUES", "State": "STATE",
			"ExitCode": "EXIT CODE", "Retried": "RETRIED", "Time": "TIME", "Note": "NOTE"},
	}
	if job.IsForeign() && l.format == "" && !l.quiet {
		fmt.Fprintf(a.Stderr, "Job %s belongs to %s.\n", job.Name, job.User)
	}
	return write(a.Stdout, t, l, rows)
}

// joinNotes returns the notes that are not empty as one cell of a table.
func joinNotes(notes ...string) string {
	return dash(oneLine(strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), ", ")))
}

// jobs returns the jobs that the caller may see, without their members.
func (c *connection) jobs(ctx context.Context) (all []protocol.Job, err error) {
	err = c.get(ctx, protocol.PathJobs, nil, &all)
	return all, explainNoJobs(err)
}

// markOwn sets Own of the jobs that an older agent has described. It asks who the caller is only then.
func (c *connection) markOwn(ctx context.Context, jobs []protocol.Job) error {
	if !slices.ContainsFunc(jobs, func(j protocol.Job) bool { return j.Own == nil && j.User != "" }) {
		return nil
	}
	var now protocol.Now
	if err := c.get(ctx, protocol.PathNow, nil, &now); err != nil {
		return err
	}
	for i := range jobs {
		jobs[i].Own = new(jobs[i].User == now.User)
	}
	return nil
}

func (c *connection) job(ctx context.Context, name string) (protocol.Job, error) {
	return c.askJob(ctx, name, nil)
}

func (c *connection) askJob(ctx context.Context, name string, query url.Values) (job protocol.Job, err error) {
	if !jobName.MatchString(name) {
		return job, fmt.Errorf(`%q is not the name of a job: "ddocker jobs" lists them`, name)
	}
	err = c.get(ctx, protocol.FillPath(protocol.PathJob, name), query, &job)
	return job, explainNoJobs(err)
}

func explainNoJobs(err error) error {
	if refusalKind(err) == protocol.KindNoRoute {
		return errors.New("the agent is too old for jobs: " + adviseUpgrade)
	}
	return err
}

func (c *connection) containerConfig(ctx context.Context, name string) (*container.Config, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	found, err := c.docker.ContainerInspect(ctx, name)
	if err == nil && found.Config == nil {
		err = fmt.Errorf("the cluster does not say how container %s was made", name)
	}
	return found.Config, err
}

func jobNames(ctx context.Context, c *connection) ([]string, error) {
	all, err := c.jobs(ctx)
	var names []string
	for _, j := range all {
		names = append(names, j.Name)
	}
	return names, err
}
