package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/docker/go-units"
	"golang.org/x/sync/errgroup"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/table"
	"ddocker/protocol"
)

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
	TimeLimitSeconds                              int64      `json:",omitempty"`
	DeadlineTime                                  *time.Time `json:",omitempty"`
	StartedTime, EndedTime                        *time.Time
	RunSeconds                                    *float64
	PeakMemory, PeakGPUMemory, LastLine           string
	PeakMemoryBytes, PeakGPUMemoryBytes           *int64
	AtWork                                        string
	GPUWorkedRatio                                protocol.WorkedRatios
	CPUSeconds                                    *float64
	Limit                                         protocol.Limit
	Blocked                                       *protocol.Blocked `json:",omitempty"`
	NeedsHelp                                     bool              `json:",omitempty"`
	table.PreemptionFields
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
	if _, known := r.GPUWorkedRatio.Mean(); known {
		peaks = append(peaks, "at work "+r.AtWork)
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

func newMemberRows(job *protocol.Job, w queuetext.Words) []memberRow {
	rows, now := make([]memberRow, len(job.Members)), time.Now()
	for i, m := range job.Members {
		row := memberRow{
			Name: m.Name, ID: table.ShortID(m.ID), Host: table.Dash(m.Host), Index: m.Index, Values: table.Dash(console.OneLine(m.Values)),
			State: w.DescribeState(m.State), ExitCode: m.ExitCode, Retried: m.Retried, Time: "-",
			Job: job.Name, User: job.User, FullID: m.ID, SweptValues: parseSweptValues(m.Values),
			IsQueued: m.State == protocol.JobWaits, IsRunning: m.State == protocol.JobRuns, HasFailed: m.State == protocol.JobFailed, HasTimedOut: m.TimedOut,
			IsOutOfMemory: m.OutOfMemory || m.Why == protocol.FailureMemory, LastLine: m.LastLine, PreemptionFields: table.NewPreemptionFields(m.Standing, nil),
		}
		row.PeakMemory, row.PeakMemoryBytes = describePeak(m.PeakMemory)
		row.PeakGPUMemory, row.PeakGPUMemoryBytes = describePeak(m.PeakGPUMemory)
		row.AtWork, row.GPUWorkedRatio, row.Limit = m.GPUWorkedRatio.Percent(), m.GPUWorkedRatio, m.Limit
		if m.CPUSeconds > 0 {
			row.CPUSeconds = &m.CPUSeconds
		}
		switch {
		case row.IsQueued:
			row.Host = "-" // it may run on any
		case row.IsRunning:
			row.StartedTime = table.KnownTime(m.Started)
		default:
			row.StartedTime, row.EndedTime = table.KnownTime(m.Started), table.KnownTime(m.Ended)
		}
		hasTime := row.StartedTime != nil && (row.IsRunning || row.EndedTime != nil)
		if took := m.RunTime(now); hasTime || took > 0 {
			row.Time, row.RunSeconds = took.Round(time.Second).String(), new(took.Seconds())
		}
		retried := ""
		if m.Retried > 0 {
			retried = "retried " + console.Count(m.Retried, "time")
		} else if len(m.Attempts) > 1 {
			retried = "started " + console.Count(len(m.Attempts), "time")
		}
		failedOver := ""
		if m.FailedOver != nil {
			failedOver = "failed over from " + m.FailedOver.From
		}
		row.Blocked, row.NeedsHelp = m.Blocked, m.NeedsHelp
		row.TimeLimitSeconds, row.DeadlineTime = m.TimeLimit, table.KnownTime(m.Deadline)
		row.Note = joinNotes(noteBlocked(m.Why, m.Blocked), w.Note(m.Standing, now), retried, failedOver, queuetext.DescribeLimit(m.RunLimit, now))
		rows[i] = row
	}
	return rows
}

func parseSweptValues(text string) map[string]string { return maps.Collect(protocol.ParseValues(text)) }

func layOutMembers() table.Layout {
	return table.Layout{
		Columns: "{{.Name}}\t{{.Values}}\t{{.State}}\t{{.Host}}\t{{.Time}}\t{{.WholeNote}}",
		Quiet:   "{{.Name}}",
		Titles: table.Titles{"Name": "NAME", "ID": "CONTAINER ID", "Host": "HOST", "Index": "INDEX", "Values": "VALUES", "State": "STATE",
			"ExitCode": "EXIT CODE", "Retried": "RETRIED", "Time": "TIME", "Note": "NOTE", "WholeNote": "NOTE",
			"AtWork": "AT WORK", "CPUSeconds": "CPU SECONDS", "Limit": "LIMIT", "PeakMemory": "PEAK MEM", "PeakGPUMemory": "PEAK GPU", "LastLine": "LAST LINE"},
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Name}}"},
			{Title: "VALUES", Cell: "{{.Values}}", Optional: true, Cut: 28},
			{Title: "STATE", Cell: "{{.State}}"},
			{Title: "HOST", Cell: "{{.Host}}", Drop: 1},
			{Title: "TIME", Cell: "{{.Time}}", Drop: 2},
			{Title: "AT WORK", Cell: "{{.AtWork}}", Optional: true},
			{Title: "PEAK MEM", Cell: "{{.PeakMemory}}", Optional: true},
			{Title: "PEAK GPU", Cell: "{{.PeakGPUMemory}}", Optional: true},
			{Title: "NOTE", Cell: "{{.NoteAndLine}}", Optional: true, Prose: true, IsAbridged: true},
		},
	}
}

// listedJob is a job whose members are listed.
type listedJob struct {
	name         string       // as it was typed
	whole, shown protocol.Job // filters change neither the columns of the results, nor the advice
}

// listMembers prints one table for all names. If some cannot be listed, it has the others.
func listMembers(ctx context.Context, a *command.App, cluster *apiclient.Connection, names []string, o *jobsOptions) error {
	jobs, missing := findListed(ctx, cluster, names, o)
	if len(jobs) == 0 {
		return missing
	}

	// Sentences about each of many runs would bury the table that compares them.
	isComparison := o.wantsResults() && len(jobs) > 1
	tellsOfJobs := o.Format == "" && !o.Quiet && !isComparison

	var rows []memberRow
	for _, one := range jobs {
		job := &one.shown
		if job.Members != nil && one.whole.IsIncomplete() {
			a.Warn(console.OneLine(job.Note))
		}
		if job.IsForeign() && tellsOfJobs {
			fmt.Fprintf(a.Stderr, "Job %s belongs to %s.\n", job.Name, job.User)
		}
		if job.Shared && tellsOfJobs {
			fmt.Fprintf(a.Stderr, "Job %s is shared with all users.\n", job.Name)
		}
		rows = append(rows, newMemberRows(job, o.Words(a.Stdout))...)
	}

	var err error
	first := jobs[0]
	if o.wantsResults() {
		err = writeResults(ctx, a, cluster, o, jobs)
	} else {
		err = table.Write(a.Stdout, layOutMembers(), o.Listing, rows)
	}

	hasResult := func(m protocol.Member) bool { return m.State == protocol.JobDone && m.Values != "" }
	hasResults := len(jobs) == 1 && len(rows) > 1 && slices.ContainsFunc(first.shown.Members, hasResult)
	if hasResults && o.IsForPerson(a.Stdout) && !o.wantsResults() {
		fmt.Fprintf(a.Stderr, "\"ddocker jobs --results %s\" compares the members' last lines.\n", first.name)
	}
	for _, one := range jobs {
		if tellsOfJobs && len(one.shown.Members) > 0 {
			tellInputs(a, &one.shown)
			tellOutput(a, &one.shown)
			tellBlocked(a, one.name, one.shown.Blocked)
			tellReadOnlyData(a, &one.whole, one.name)
		}
	}
	return cmp.Or(err, missing)
}

// findListed returns the jobs that it could read in the order of their names, and the errors of the others.
func findListed(ctx context.Context, cluster *apiclient.Connection, names []string, o *jobsOptions) ([]*listedJob, error) {
	if err := o.Resolve(ctx, cluster); err != nil {
		return nil, err
	}
	query := url.Values{"standing": {"1"}, protocol.QueryDetails: {strconv.FormatBool(!o.Quiet)}}
	if o.wantsResults() {
		query.Set(protocol.QueryResults, "1")
		query.Set(protocol.QueryRuns, "1")
	}
	names, unmatched := cluster.ExpandJobs(ctx, names)

	jobs, failures := make([]*listedJob, len(names)), make([]error, len(names))
	var asking errgroup.Group
	asking.SetLimit(apiclient.AtOnce)
	for i, name := range names {
		asking.Go(func() error {
			job, err := askJobOrMember(ctx, cluster, name, maps.Clone(query))
			if failures[i] = err; err != nil {
				return nil
			}

			jobs[i] = &listedJob{name, job, job}
			jobs[i].shown.Members = nil
			if o.HasOwner(job.User, job.Account) {
				jobs[i].shown.Members = slices.DeleteFunc(slices.Clone(job.Members), func(m protocol.Member) bool { return !o.selectsMember(m) })
			}
			return nil
		})
	}
	_ = asking.Wait() // failures has the errors
	return slices.DeleteFunc(jobs, func(job *listedJob) bool { return job == nil }), errors.Join(append(failures, unmatched)...)
}

// askForFailures returns a job that has ended once more, with the details of its failed members. The answer has no members if
// none has failed, or if the cluster does not answer: the job's end is then told without them.
func askForFailures(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) protocol.Job {
	if job.Failed == 0 {
		return protocol.Job{}
	}
	detailed, _ := askJobOrMember(ctx, cluster, job.Name, url.Values{protocol.QueryDetails: {"1"}})
	return detailed
}

// maxLastLines is how many failed members the summary of a job quotes.
const maxLastLines = 5

// tellLastLines adds the last lines of its failed members to a job that has ended, and prints the first few.
func tellLastLines(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job) {
	now := askForFailures(ctx, cluster, job)
	told := 0
	for _, m := range now.Members {
		at := slices.IndexFunc(job.Members, func(was protocol.Member) bool { return was.Name == m.Name && was.Ended.Equal(m.Ended) })
		if at < 0 || m.LastLine == "" {
			continue
		}
		if job.Members[at].LastLine, told = m.LastLine, told+1; told <= maxLastLines {
			fmt.Fprintf(a.Stderr, "  last line of %s: %s\n", m.Name, console.OneLine(m.LastLine))
		}
	}
	if told > maxLastLines {
		fmt.Fprintf(a.Stderr, "  and %d more: see \"ddocker jobs %s\"\n", told-maxLastLines, job.Name)
	}
	tellReadOnlyData(a, &now, job.Name)
}
