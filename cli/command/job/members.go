package job

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/docker/go-units"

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
		switch {
		case row.IsQueued:
			row.Host = "-" // it may run on any
		case row.IsRunning:
			row.StartedTime, m.Ended = table.KnownTime(m.Started), now
		default:
			row.StartedTime, row.EndedTime = table.KnownTime(m.Started), table.KnownTime(m.Ended)
		}
		if row.StartedTime != nil && !m.Ended.IsZero() {
			took := max(m.Ended.Sub(m.Started), 0)
			row.Time, row.RunSeconds = took.Round(time.Second).String(), new(took.Round(time.Millisecond).Seconds())
		}
		retried := ""
		if m.Retried > 0 {
			retried = "retried " + console.Count(m.Retried, "time")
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
			"PeakMemory": "PEAK MEM", "PeakGPUMemory": "PEAK GPU", "LastLine": "LAST LINE"},
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Name}}"},
			{Title: "VALUES", Cell: "{{.Values}}", Optional: true, Cut: 28},
			{Title: "STATE", Cell: "{{.State}}"},
			{Title: "HOST", Cell: "{{.Host}}", Drop: 1},
			{Title: "TIME", Cell: "{{.Time}}", Drop: 2},
			{Title: "PEAK MEM", Cell: "{{.PeakMemory}}", Optional: true},
			{Title: "PEAK GPU", Cell: "{{.PeakGPUMemory}}", Optional: true},
			{Title: "NOTE", Cell: "{{.NoteAndLine}}", Optional: true, Prose: true},
		},
	}
}

func listMembers(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string, o *jobsOptions) error {
	user, err := o.owner.Choose(ctx, cluster)
	if err != nil {
		return err
	}
	query := url.Values{"standing": {"1"}, protocol.QueryDetails: {strconv.FormatBool(!o.Quiet)}}
	if o.wantsResults() {
		if err := apiclient.RequireFeature(ctx, cluster.Creator, protocol.FeatureResults, "--results, --sort and --format csv"); err != nil {
			return err
		}
		query.Set(protocol.QueryResults, "1")
	}
	job, err := askJobOrMember(ctx, cluster, name, query)
	if err != nil {
		return err
	}

	whole := job // filters change neither the columns of the results, nor the advice
	if !o.owner.Selects(user, job.User, job.Account) {
		job.Members = nil
	} else if job.HasGivenUp() {
		a.Warn(console.OneLine(job.Note))
	}
	job.Members = slices.DeleteFunc(slices.Clone(job.Members), func(m protocol.Member) bool { return !o.selectsMember(m) })

	if job.IsForeign() && o.Format == "" && !o.Quiet {
		fmt.Fprintf(a.Stderr, "Job %s belongs to %s.\n", job.Name, job.User)
	}
	if o.Format == "" && !o.Quiet && len(job.Members) > 0 {
		defer tellReadOnlyData(a, &whole, name)
		defer tellBlocked(a, name, job.Blocked)
		defer tellOutput(a, &job)
		defer tellInputs(a, &job)
	}
	if o.wantsResults() {
		return writeResults(a, o, &job, findColumns(whole.Members))
	}

	err = table.Write(a.Stdout, layOutMembers(), o.Listing, newMemberRows(&job, o.Words(a.Stdout)))
	hasResult := func(m protocol.Member) bool { return m.State == protocol.JobDone && m.Values != "" }
	if o.MayFold(a.Stdout) && len(job.Members) > 1 && slices.ContainsFunc(job.Members, hasResult) {
		fmt.Fprintf(a.Stderr, "\"ddocker jobs --results %s\" compares the members' last lines.\n", name)
	}
	return err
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
