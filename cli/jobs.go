package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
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
	Hosts, Account                     string `json:",omitempty"`

	MemberCount, Nodes     int
	HasEnded, HasSucceeded bool
	CreatedTime, EndedTime *time.Time
	HostList               []string
	Blocked                *protocol.Blocked `json:",omitempty"`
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
		Name: j.Name, User: dash(j.User), Account: j.Account, Waits: j.Waits, Runs: j.Runs, Done: j.Done, Failed: j.Failed, Stopped: j.Stopped,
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
	all = slices.DeleteFunc(all, func(j protocol.Job) bool { return !o.owner.selects(user, j.User, j.Account) })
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
	t := table{columns: "{{.Name}}", quiet: "{{.Name}}", titles: titles{"Name": "NAME", "User": "USER", "Account": "ACCOUNT", "Waits": "WAITS", "Runs": "RUNS",
		"Done": "DONE", "Failed": "FAILED", "Stopped": "STOPPED", "Created": "CREATED", "CreatedAt": "CREATED AT", "Note": "NOTE", "Hosts": "HOSTS"}}
	if severalOwners {
		t.columns += "\t{{.User}}"
	}
	t.columns += "\t{{.Waits}}\t{{.Runs}}\t{{.Done}}\t{{.Failed}}\t{{.Stopped}}\t{{.Created}}"
	if slices.ContainsFunc(rows, func(r jobRow) bool { return r.Hosts != "" }) {
		t.columns += "\t{{or .Hosts \"-\"}}"
	}
	t.columns += "\t{{.Note}}"
	addAccounts(&t, rows, func(r jobRow) string { return r.Account })
	t.screen = []column{
		{title: "NAME", cell: "{{.Name}}"},
		{title: "USER", cell: "{{.User}}", drop: 2},
		accountColumn,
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
