package job

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// Row is one job as templates and --format json see it.
type Row struct {
	Name, User                         string
	Waits, Runs, Done, Failed, Stopped int
	Created, CreatedAt, Note           string
	Hosts, Account                     string `json:",omitempty"`

	MemberCount, Nodes     int
	HasEnded, HasSucceeded bool
	CreatedTime, EndedTime *time.Time
	HostList               []string
	Blocked                *protocol.Blocked `json:",omitempty"`
	Missing                int               `json:",omitempty"`
	NeedsHelp              bool              `json:",omitempty"`
	IsShared               bool              `json:",omitempty"`
}

// NewJobs returns the command "ddocker jobs".
func NewJobs(a *command.App) *cobra.Command {
	o := &jobsOptions{}
	c := &cobra.Command{
		Use:   "jobs [OPTIONS] [NAME...]",
		Short: "List jobs, or their members",
		Long: "List the jobs of \"ddocker submit\": how many of their members are queued, running, done\n" +
			"and failed, and why. \"ddocker jobs NAME\" lists the members of one or more jobs with their values.\n\n" +
			"Members are containers, so every command for containers works on them. logs, why, stop and rm\n" +
			"also take the name of a whole job.\n\n" +
			"--results compares the members of all named jobs: what differs between them, and their last\n" +
			"lines. If a program ends by printing JSON or a dict, such as {\"loss\": 0.31}, its numbers are\n" +
			"columns for --sort, --mean and --format csv. A quoted pattern means your jobs and shared ones.\n\n" +
			"A terminal shows the queued and running jobs, the 20 that ended last and your own last 5.\n" +
			"-a, --since, -q, --format and pipes have no such limit. --no-trunc shows all columns in full.\n\n" +
			"Templates for --format can use the fields that --format json shows, such as .Name .Failed\n" +
			".HasEnded, and for members .State .ExitCode .Host .SweptValues, and with --results .Settings\n" +
			"and .Metrics. There and in pipes, a queued member's state is \"waits\", and a running one's \"runs\".",
		Example:           "  ddocker jobs --mine\n  ddocker jobs --since 7d --filter state=failed\n  ddocker jobs lr\n  ddocker jobs --sort loss 'trial*'\n  ddocker jobs --mean seed --sort -acc lr\n  ddocker logs lr\n  ddocker jobs retry lr\n  ddocker jobs fetch lr out ../results",
		Args:              checkNamesOrPatterns,
		ValidArgsFunction: completion.Names(a, 0, jobNames),
		RunE:              func(c *cobra.Command, args []string) error { return runJobs(a, c, o, args) },
	}
	ls := &cobra.Command{
		Use: "ls [OPTIONS] [NAME...]", Aliases: []string{"list"}, Short: c.Short, Long: c.Long,
		Args: c.Args, ValidArgsFunction: c.ValidArgsFunction,
		RunE: func(ls *cobra.Command, args []string) error {
			return runJobs(a, ls, o, append([]string{ls.CalledAs()}, args...))
		},
	}
	for _, list := range []*cobra.Command{c, ls} {
		o.Flags(list, "Only display names")
		o.TruncFlag(list)
		o.addFilterFlags(list)
		o.addResultFlags(list)
	}
	c.SetFlagErrorFunc(func(failed *cobra.Command, err error) error {
		if failed == c && c.Flags().Arg(0) == "logs" {
			return syntax.UsageError{Command: c, Code: 125, Message: `"ddocker jobs logs" takes no options: use "ddocker logs [OPTIONS] NAME"`}
		}
		return c.Root().FlagErrorFunc()(failed, err)
	})
	c.AddCommand(ls, newJobsWait(a), newJobsStop(a), newJobsRetry(a), newJobsUpdate(a), newJobsUnblock(a), newJobsCollect(a), newJobsFetch(a), newJobsInspect(a), newJobsDiff(a), newJobsShare(a), newJobsUnshare(a), newJobsRm(a), newJobsPrune(a))
	return c
}

// checkNamesOrPatterns lets patterns pass, which never become part of a request's path.
func checkNamesOrPatterns(c *cobra.Command, args []string) error {
	return syntax.Named(0, -1, -1)(c, slices.DeleteFunc(slices.Clone(args), protocol.IsPattern))
}

// runJobs also understands ls, list, logs and cancel as a first argument, unless a job has that name.
func runJobs(a *command.App, c *cobra.Command, o *jobsOptions, args []string) error {
	ctx := c.Context()
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	switch {
	case len(args) == 0:
		return listJobs(ctx, a, cluster, o)
	case len(args) > 1 && args[0] == "cancel" && hasOwnFlags(c):
		return syntax.UsageError{Command: c, Code: 125, Message: `"ddocker jobs cancel" takes no options: use "ddocker jobs stop [OPTIONS] NAME"`}
	case len(args) == 1:
		err := listMembers(ctx, a, cluster, args, o)
		switch {
		case !errdefs.IsNotFound(err):
		case isListWord(args[0]):
			return listJobs(ctx, a, cluster, o)
		case args[0] == "cancel":
			return syntax.UsageError{Command: c, Code: 1, Message: `name a job: ddocker jobs cancel NAME. To stop all your jobs, use "ddocker jobs stop --mine"`}
		case args[0] == "logs":
			return syntax.UsageError{Command: c, Code: 1, Message: "name a job: ddocker jobs " + args[0] + " NAME"}
		}
		return err
	case len(args) == 2 && isListWord(args[0]):
		return listMembers(ctx, a, cluster, args[1:], o)
	case len(args) == 2 && args[0] == "logs":
		job, err := jobOrMember(ctx, cluster, args[1])
		if err != nil {
			return err
		}
		return showJobLogs(ctx, a, cluster, &job, container.LogsOptions{})
	case args[0] == "cancel":
		return changeJobs(ctx, a, args[1:], func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
			return cluster.StopJob(ctx, job, nil, a.Stderr)
		})
	case isListWord(args[0]):
		return listMembers(ctx, a, cluster, args[1:], o)
	case o.wantsResults():
		return listMembers(ctx, a, cluster, args, o)
	}

	if _, err := jobOrMember(ctx, cluster, args[0]); !errdefs.IsNotFound(err) {
		return listMembers(ctx, a, cluster, args, o)
	}
	return syntax.UsageError{Command: c, Code: 1, Message: fmt.Sprintf("unknown command: ddocker jobs %s\nNo job has that name either. Use collect, fetch, inspect, prune, retry, rm, share, stop, unblock, unshare, update or wait, or show one job with \"ddocker jobs %s\"", args[0], args[1])}
}

// hasOwnFlags reports whether the command line has a flag of this command, and not only global ones.
func hasOwnFlags(c *cobra.Command) (has bool) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) { has = has || f.Changed })
	return has
}

// NewRow returns the row of a job in "ddocker jobs".
func NewRow(j *protocol.Job, w queuetext.Words) Row {
	return Row{
		Name: j.Name, User: table.Dash(j.User), Account: j.Account, Waits: j.Waits, Runs: j.Runs, Done: j.Done, Failed: j.Failed, Stopped: j.Stopped,
		Created: units.HumanDuration(time.Since(j.Created)) + " ago", CreatedAt: j.Created.Format(time.RFC3339),
		Note: noteJob(j, w), IsShared: j.Shared, Blocked: j.Blocked, NeedsHelp: j.NeedsHelp, Hosts: strings.Join(j.Hosts, ","),
		MemberCount: j.Size(), Nodes: j.Nodes, HasEnded: j.HasEnded(), HasSucceeded: j.HasSucceeded(), Missing: j.Missing,
		CreatedTime: table.KnownTime(j.Created), EndedTime: table.KnownTime(j.Ended), HostList: append([]string{}, j.Hosts...),
	}
}

func noteJob(j *protocol.Job, w queuetext.Words, more ...string) string {
	notes := append([]string{noteBlocked(j.Note, j.Blocked), w.DescribeJob(j, time.Now())}, more...)
	if j.Shared {
		notes = append(notes, "shared")
	}
	return joinNotes(notes...)
}

func listJobs(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *jobsOptions) error {
	if o.wantsResults() {
		return command.ExitError{Code: 125, Err: errors.New(`--results, --sort, --mean and --format csv need the name of a job, as in "ddocker jobs --results NAME"`)}
	}

	onlyRecent := o.IsForPerson(a.Stdout) && !o.all && o.query.Since.IsZero()
	all, older, err := o.findJobs(ctx, cluster, onlyRecent)
	if err != nil {
		return err
	}

	rows, words := make([]Row, len(all)), o.Words(a.Stdout)
	severalOwners := slices.ContainsFunc(all, func(j protocol.Job) bool { return j.User != all[0].User })
	for i, j := range all {
		rows[i] = NewRow(&j, words)
		if words == queuetext.Plain {
			rows[i].Created = table.BriefAges(rows[i].Created)
		} else if !severalOwners && j.IsForeign() && o.Format == "" { // no column says so
			rows[i].Note = noteJob(&j, words, "belongs to "+j.User)
		}
	}
	t := table.Layout{Columns: "{{.Name}}", Quiet: "{{.Name}}", Titles: table.Titles{"Name": "NAME", "User": "USER", "Account": "ACCOUNT", "Waits": "WAITS", "Runs": "RUNS",
		"Done": "DONE", "Failed": "FAILED", "Stopped": "STOPPED", "Created": "CREATED", "CreatedAt": "CREATED AT", "Note": "NOTE", "Hosts": "HOSTS"}}
	if severalOwners {
		t.Columns += "\t{{.User}}"
	}
	t.Columns += "\t{{.Waits}}\t{{.Runs}}\t{{.Done}}\t{{.Failed}}\t{{.Stopped}}\t{{.Created}}"
	if slices.ContainsFunc(rows, func(r Row) bool { return r.Hosts != "" }) {
		t.Columns += "\t{{or .Hosts \"-\"}}"
	}
	t.Columns += "\t{{.Note}}"
	table.AddAccounts(&t, rows, func(r Row) string { return r.Account })
	t.Screen = []table.Column{
		{Title: "NAME", Cell: "{{.Name}}"},
		{Title: "USER", Cell: "{{.User}}", Drop: 2},
		table.AccountColumn,
		{Title: "WAITS", Cell: "{{.Waits}}", Drop: 1},
		{Title: "RUNS", Cell: "{{.Runs}}"},
		{Title: "DONE", Cell: "{{.Done}}"},
		{Title: "FAILED", Cell: "{{.Failed}}"},
		{Title: "STOPPED", Cell: "{{.Stopped}}", Drop: 3},
		{Title: "CREATED", Cell: "{{.Created}}", Drop: 4},
		{Title: "HOSTS", Cell: `{{or .Hosts "-"}}`, Optional: true, Cut: 11, Drop: 5},
		{Title: "NOTE", Cell: "{{.Note}}", Optional: true, Prose: true},
	}
	err = table.Write(a.Stdout, t, o.Listing, rows)
	table.TellFolded(a.Stderr, older, "older job", "ddocker jobs -a")
	for _, j := range all {
		if o.Format == "" && !o.Quiet && needsAdvice(&j) {
			tellBlocked(a, j.Name, j.Blocked)
		}
	}
	return err
}

// joinNotes returns the notes that are not empty as one cell of a table.
func joinNotes(notes ...string) string {
	return table.Dash(console.OneLine(strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), ", ")))
}

func jobNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	all, err := completion.MatchingJobs(ctx, c, protocol.JobQuery{})
	var names []string
	for _, j := range all {
		names = append(names, j.Name)
	}
	return names, err
}
