package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// jobRow is one job as templates and --format json see it.
type jobRow struct {
	Name, User                         string
	Waits, Runs, Done, Failed, Stopped int
	Created, CreatedAt, Note           string
	Hosts                              string `json:",omitempty"`

	MemberCount, Nodes     int
	HasEnded, HasSucceeded bool
	CreatedTime, EndedTime *time.Time
	HostList               []string
	Blocked                *protocol.Blocked `json:",omitempty"`
}

// memberRow is one member of a job as templates and --format json see it.
type memberRow struct {
	Name, ID, Host string
	Index          int
	Values         string
	State          string
	ExitCode       *int
	Retried        int
	Time, Note     string

	Job, User, FullID                             string
	SweptValues                                   map[string]string
	IsQueued, IsRunning, HasFailed, IsOutOfMemory bool
	HasTimedOut                                   bool
	StartedTime, EndedTime                        *time.Time
	RunSeconds                                    *float64
	PeakMemory, PeakGPUMemory, LastLine           string
	PeakMemoryBytes, PeakGPUMemoryBytes           *int64
	Blocked                                       *protocol.Blocked `json:",omitempty"`
	preemptionFields
}

// NoteAndLine is the row's note on a terminal.
func (r memberRow) NoteAndLine() string { return r.noteWith() }

// WholeNote is the note in a pipe, where the columns must stay as they were released.
func (r memberRow) WholeNote() string {
	var peaks []string
	if r.PeakMemoryBytes != nil {
		peaks = append(peaks, "peak memory "+r.PeakMemory)
	}
	if r.PeakGPUMemoryBytes != nil {
		peaks = append(peaks, "peak GPU memory "+r.PeakGPUMemory)
	}
	return r.noteWith(peaks...)
}

func (r memberRow) noteWith(notes ...string) string {
	if r.Note != "-" {
		notes = slices.Insert(notes, 0, r.Note)
	}
	if r.LastLine != "" {
		notes = append(notes, "last line: "+r.LastLine)
	}
	return joinNotes(notes...)
}

// describePeak returns a peak for people and for programs. It is unknown if it is 0.
func describePeak(bytes int64) (string, *int64) {
	if bytes == 0 {
		return "-", nil
	}
	return units.BytesSize(float64(bytes)), &bytes
}

type jobsOptions struct {
	listing
	owner ownerFlags
}

func newJobs(a *app) *cobra.Command {
	o := &jobsOptions{}
	c := &cobra.Command{
		Use:   "jobs [OPTIONS] [NAME]",
		Short: "List jobs, or the members of one",
		Long: "List the jobs of \"ddocker submit\": how many of their members are queued, running, done\n" +
			"and failed, and why. \"ddocker jobs NAME\" lists the members of a job with their values.\n\n" +
			"Members are containers, so every command for containers works on them. logs, why and stop\n" +
			"also take the name of a whole job.\n\n" +
			"On a terminal the table is fitted to the width. --no-trunc shows all columns in full.\n\n" +
			"Templates for --format can use the fields that --format json shows, such as .Name .Failed\n" +
			".HasEnded, and for members .State .ExitCode .Host .SweptValues.",
		Example:           "  ddocker jobs --mine\n  ddocker jobs lr\n  ddocker logs lr\n  ddocker jobs retry lr\n  ddocker jobs fetch lr out results",
		Args:              named(0, -1, -1),
		ValidArgsFunction: a.completeNames(1, jobNames),
		RunE:              func(c *cobra.Command, args []string) error { return a.jobs(c, o, args) },
	}
	o.flags(c, "Only display names")
	o.truncFlag(c)
	o.owner.addWithFilter(c, "jobs")
	c.SetFlagErrorFunc(func(failed *cobra.Command, err error) error {
		if failed == c && c.Flags().Arg(0) == "logs" {
			return usageError{c, 125, `"ddocker jobs logs" takes no options: use "ddocker logs [OPTIONS] NAME"`}
		}
		return c.Root().FlagErrorFunc()(failed, err)
	})
	c.AddCommand(newJobsWait(a), newJobsStop(a), newJobsRetry(a), newJobsUnblock(a), newJobsFetch(a), newJobsRm(a), newJobsPrune(a))
	return c
}

// jobs also understands ls, list, logs and cancel. They are no subcommands, because those would hide jobs of these names.
func (a *app) jobs(c *cobra.Command, o *jobsOptions, args []string) error {
	ctx := c.Context()
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	switch {
	case len(args) == 0:
		return a.listJobs(ctx, cluster, o)
	case len(args) > 1 && args[0] == "cancel" && hasOwnFlags(c):
		return usageError{c, 125, `"ddocker jobs cancel" takes no options: use "ddocker jobs stop [OPTIONS] NAME"`}
	case len(args) == 1:
		err := a.listMembers(ctx, cluster, args[0], o)
		switch {
		case !errdefs.IsNotFound(err):
		case isListWord(args[0]):
			return a.listJobs(ctx, cluster, o)
		case args[0] == "logs", args[0] == "cancel":
			return usageError{c, 1, "name a job: ddocker jobs " + args[0] + " NAME"}
		}
		return err
	case len(args) == 2 && isListWord(args[0]):
		return a.listMembers(ctx, cluster, args[1], o)
	case len(args) == 2 && args[0] == "logs":
		job, err := cluster.jobOrMember(ctx, args[1])
		if err != nil {
			return err
		}
		return a.showJobLogs(ctx, cluster, &job, container.LogsOptions{})
	case args[0] == "cancel":
		return a.changeJobs(ctx, args[1:], func(ctx context.Context, cluster *connection, job *protocol.Job) error {
			return cluster.stopJob(ctx, job, nil)
		})
	}
	return usageError{c, 1, fmt.Sprintf("unknown command: ddocker jobs %s\nUse fetch, prune, retry, rm, stop, unblock or wait, or show one job with \"ddocker jobs %s\"", args[0], args[1])}
}

// hasOwnFlags reports whether the command line has a flag of this command, and not only global ones.
func hasOwnFlags(c *cobra.Command) (has bool) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) { has = has || f.Changed })
	return has
}

func newJobRow(j *protocol.Job, w turns.Words) jobRow {
	return jobRow{
		Name: j.Name, User: dash(j.User), Waits: j.Waits, Runs: j.Runs, Done: j.Done, Failed: j.Failed, Stopped: j.Stopped,
		Created: units.HumanDuration(time.Since(j.Created)) + " ago", CreatedAt: j.Created.Format(time.RFC3339),
		Note: joinNotes(noteBlocked(j.Note, j.Blocked), w.DescribeJob(j, time.Now())), Blocked: j.Blocked, Hosts: strings.Join(j.Hosts, ","),
		MemberCount: j.Size(), Nodes: j.Nodes, HasEnded: j.HasEnded(), HasSucceeded: j.Done == j.Size() && j.FailedFirst == "",
		CreatedTime: knownTime(j.Created), EndedTime: knownTime(j.Ended), HostList: append([]string{}, j.Hosts...),
	}
}

func (a *app) listJobs(ctx context.Context, cluster *connection, o *jobsOptions) error {
	user, err := o.owner.choose(ctx, cluster)
	if err != nil {
		return err
	}
	all, err := cluster.jobs(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(j protocol.Job) bool { return user != "" && j.User != user })
	rows, words := make([]jobRow, len(all)), o.words(a.Stdout)
	severalOwners := slices.ContainsFunc(all, func(j protocol.Job) bool { return j.User != all[0].User })
	for i, j := range all {
		rows[i] = newJobRow(&j, words)
		if words == turns.Plain {
			rows[i].Created = briefAges(rows[i].Created)
		} else if !severalOwners && j.IsForeign() && o.format == "" { // no column says so
			rows[i].Note = joinNotes(noteBlocked(j.Note, j.Blocked), words.DescribeJob(&j, time.Now()), "belongs to "+j.User)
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
	t.screen = []column{
		{title: "NAME", cell: "{{.Name}}"},
		{title: "USER", cell: "{{.User}}", drop: 2},
		{title: "WAITS", cell: "{{.Waits}}", drop: 1},
		{title: "RUNS", cell: "{{.Runs}}"},
		{title: "DONE", cell: "{{.Done}}"},
		{title: "FAILED", cell: "{{.Failed}}"},
		{title: "STOPPED", cell: "{{.Stopped}}", drop: 3},
		{title: "CREATED", cell: "{{.Created}}", drop: 4},
		{title: "HOSTS", cell: `{{or .Hosts "-"}}`, optional: true, cut: 11, drop: 5},
		{title: "NOTE", cell: "{{.Note}}", optional: true, prose: true},
	}
	err = write(a.Stdout, t, o.listing, rows)
	for _, j := range all {
		if o.format == "" && !o.quiet && needsAdvice(&j) {
			a.tellBlocked(j.Name, j.Blocked)
		}
	}
	return err
}

func newMemberRows(job *protocol.Job, w turns.Words) []memberRow {
	rows, now := make([]memberRow, len(job.Members)), time.Now()
	for i, m := range job.Members {
		row := memberRow{
			Name: m.Name, ID: shortID(m.ID), Host: dash(m.Host), Index: m.Index, Values: dash(oneLine(m.Values)),
			State: w.DescribeState(m.State), ExitCode: m.ExitCode, Retried: m.Retried, Time: "-",
			Job: job.Name, User: job.User, FullID: m.ID, SweptValues: parseSweptValues(m.Values),
			IsQueued: m.State == protocol.JobWaits, IsRunning: m.State == protocol.JobRuns, HasFailed: m.State == protocol.JobFailed, HasTimedOut: m.TimedOut,
			IsOutOfMemory: m.OutOfMemory || m.Why == protocol.FailureMemory, LastLine: m.LastLine, preemptionFields: newPreemptionFields(m.Standing, nil),
		}
		row.PeakMemory, row.PeakMemoryBytes = describePeak(m.PeakMemory)
		row.PeakGPUMemory, row.PeakGPUMemoryBytes = describePeak(m.PeakGPUMemory)
		switch {
		case row.IsQueued:
			row.Host = "-" // it may run on any
		case row.IsRunning:
			row.StartedTime, m.Ended = knownTime(m.Started), now
		default:
			row.StartedTime, row.EndedTime = knownTime(m.Started), knownTime(m.Ended)
		}
		if row.StartedTime != nil && !m.Ended.IsZero() {
			took := max(m.Ended.Sub(m.Started), 0)
			row.Time, row.RunSeconds = took.Round(time.Second).String(), new(took.Round(time.Millisecond).Seconds())
		}
		retried := ""
		if m.Retried > 0 {
			retried = "retried " + count(m.Retried, "time")
		}
		failedOver := ""
		if m.FailedOver != nil {
			failedOver = "failed over from " + m.FailedOver.From
		}
		row.Blocked = m.Blocked
		row.Note = joinNotes(noteBlocked(m.Why, m.Blocked), w.Note(m.Standing, now), retried, failedOver)
		rows[i] = row
	}
	return rows
}

func parseSweptValues(text string) map[string]string { return maps.Collect(protocol.ParseValues(text)) }

func (a *app) listMembers(ctx context.Context, cluster *connection, name string, o *jobsOptions) error {
	user, err := o.owner.choose(ctx, cluster)
	if err != nil {
		return err
	}
	job, err := cluster.askJobOrMember(ctx, name, url.Values{"standing": {"1"}, protocol.QueryDetails: {strconv.FormatBool(!o.quiet)}})
	if err != nil {
		return err
	}
	if user != "" && job.User != user {
		job.Members = nil
	} else if job.HasGivenUp() {
		a.warn(oneLine(job.Note))
	}
	t := table{
		columns: "{{.Name}}\t{{.Values}}\t{{.State}}\t{{.Host}}\t{{.Time}}\t{{.WholeNote}}",
		quiet:   "{{.Name}}",
		titles: titles{"Name": "NAME", "ID": "CONTAINER ID", "Host": "HOST", "Index": "INDEX", "Values": "VALUES", "State": "STATE",
			"ExitCode": "EXIT CODE", "Retried": "RETRIED", "Time": "TIME", "Note": "NOTE", "WholeNote": "NOTE",
			"PeakMemory": "PEAK MEM", "PeakGPUMemory": "PEAK GPU", "LastLine": "LAST LINE"},
		screen: []column{
			{title: "NAME", cell: "{{.Name}}"},
			{title: "VALUES", cell: "{{.Values}}", optional: true, cut: 28},
			{title: "STATE", cell: "{{.State}}"},
			{title: "HOST", cell: "{{.Host}}", drop: 1},
			{title: "TIME", cell: "{{.Time}}", drop: 2},
			{title: "PEAK MEM", cell: "{{.PeakMemory}}", optional: true},
			{title: "PEAK GPU", cell: "{{.PeakGPUMemory}}", optional: true},
			{title: "NOTE", cell: "{{.NoteAndLine}}", optional: true, prose: true},
		},
	}
	if job.IsForeign() && o.format == "" && !o.quiet {
		fmt.Fprintf(a.Stderr, "Job %s belongs to %s.\n", job.Name, job.User)
	}
	if o.format == "" && !o.quiet && len(job.Members) > 0 {
		defer a.tellBlocked(name, job.Blocked)
	}
	return write(a.Stdout, t, o.listing, newMemberRows(&job, o.words(a.Stdout)))
}

// maxLastLines is how many failed members the summary of a job quotes.
const maxLastLines = 5

// tellLastLines adds the last lines of its failed members to a job that has ended, and prints the first few. The job's end is
// told without them if the cluster does not answer.
func (a *app) tellLastLines(ctx context.Context, cluster *connection, job *protocol.Job) {
	if job.Failed == 0 {
		return
	}
	now, _ := cluster.askJobOrMember(ctx, job.Name, url.Values{protocol.QueryDetails: {"1"}})
	told := 0
	for _, m := range now.Members {
		at := slices.IndexFunc(job.Members, func(was protocol.Member) bool { return was.Name == m.Name && was.Ended.Equal(m.Ended) })
		if at < 0 || m.LastLine == "" {
			continue
		}
		if job.Members[at].LastLine, told = m.LastLine, told+1; told <= maxLastLines {
			fmt.Fprintf(a.Stderr, "  last line of %s: %s\n", m.Name, oneLine(m.LastLine))
		}
	}
	if told > maxLastLines {
		fmt.Fprintf(a.Stderr, "  and %d more: see \"ddocker jobs %s\"\n", told-maxLastLines, job.Name)
	}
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
		err = fmt.Errorf("the cluster does not say how container %s was created", name)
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
