package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/image"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// runDiff is what differs between two runs, as templates and --format json see it.
type runDiff struct {
	From, To string
	Changes  []change
	Files    []code.FileChange
	// Unknown names what could not be compared.
	Unknown []string `json:",omitempty"`
}

// change is a fact in which two runs differ. From or To is null if that run lacks it.
type change struct {
	fact
	From, To *string
}

// fact is something about a run. Kind is one of factKinds.
type fact struct{ Kind, Name string }

// factKinds are in the order of the table.
var factKinds = []string{"command", "value", "flag", "variable", "input", "image", "package", "resource", "commit", "result"}

func newJobsDiff(a *command.App) *cobra.Command {
	var list table.Listing
	c := &cobra.Command{
		Use:   "diff [OPTIONS] NAME NAME",
		Short: "Show what differs between two jobs or members",
		Long: "Compare two runs: their commands, flags, variables, versions of datasets and packages, and results. " +
			"Then compare the code that was sent, as a unified diff. NAME is a job or a member, also an archived one or a colleague's shared one.\n\n" +
			"The exit code is 0 whether or not they differ.",
		Example:           "  ddocker jobs diff trial.3 trial\n  ddocker jobs diff lr-1 lr-4\n  ddocker jobs diff trial trial.3 | patch -p1",
		ValidArgsFunction: completion.Names(a, 2, jobNames),
		RunE: func(c *cobra.Command, names []string) error {
			if err := syntax.Arguments(2, 2)(c, names); err != nil {
				return err
			}
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			d, err := diffRuns(c.Context(), cluster, names[0], names[1])
			if err != nil {
				return err
			}
			return writeDiff(a, list, d)
		},
	}
	c.Flags().StringVar(&list.Format, "format", "", "Format output: 'json', or a Go template")
	return orJobOfThatName(a, c)
}

// comparedRun is a run with its facts.
type comparedRun struct {
	*pastRun
	facts map[fact]string
	code  string // as in its records
	// hiddenSums are those of its records' variables, by name.
	hiddenSums map[string]string
}

func readCompared(ctx context.Context, cluster *apiclient.Connection, name string) (*comparedRun, error) {
	query := askRuns()
	query.Set(protocol.QueryResults, "1")
	run, err := findRun(ctx, cluster, name, query)
	if err != nil {
		return nil, err
	}
	if err := run.checkSameCode("name one of the members"); err != nil {
		return nil, err
	}

	records, err := cluster.Records(ctx, &run.job)
	if err != nil {
		return nil, fmt.Errorf("the records of %s are incomplete: %w", name, err)
	}
	if at := slices.IndexFunc(run.job.Members, func(m protocol.Member) bool { return m.IsUnread }); at >= 0 {
		return nil, fmt.Errorf(`the result of %[1]s could not be read on host %[2]s: try again, or see "ddocker logs --tail 1 %[1]s"`, run.job.Members[at].Name, run.job.Members[at].Host)
	}

	compared := &comparedRun{run, listFacts(run, records), records[0].Code, map[string]string{}}
	for _, r := range records {
		for name, sum := range r.HiddenSums {
			if !strings.Contains(compared.hiddenSums[name], sum) {
				compared.hiddenSums[name] += sum
			}
		}
	}
	return compared, nil
}

// listFacts describes a run. Where its members differ, a fact lists their values. Their results are facts of their own.
func listFacts(run *pastRun, records []protocol.Record) map[fact]string {
	found := map[fact][]string{}
	add := func(kind, name, value string) {
		if key := (fact{kind, name}); !slices.Contains(found[key], value) {
			found[key] = append(found[key], value)
		}
	}
	addKnown := func(kind, name, value string) {
		if value != "" {
			add(kind, name, value)
		}
	}

	if run.submission != nil {
		for _, f := range run.submission.Flags {
			// The records have what these flags have given to the members.
			if !slices.Contains([]string{"env", "each", "data", "workdir", "cpus", "memory"}, f.Name) {
				add("flag", "--"+f.Name, f.Value)
			}
		}
	}

	for i, r := range records {
		command := r.Command
		if len(records) > 1 && run.submission != nil {
			command = run.submission.Command
		}
		addKnown("command", "", advice.Shell(command...))
		addKnown("command", "directory", r.WorkingDir)
		for kind, values := range map[string]map[string]string{"value": r.Values, "variable": r.Variables, "package": r.Packages} {
			for name, value := range values {
				add(kind, name, value)
			}
		}
		for _, input := range r.Inputs {
			add("input", input.Path, input.Dataset)
		}

		addKnown("image", "", r.Image)
		addKnown("image", "ID", table.ShortID(strings.TrimPrefix(r.ImageID, "sha256:")))
		addKnown("commit", "", r.GitCommit)
		addKnown("resource", "GPUs", strings.Join(r.GPUs, " + "))
		if r.Resources.Cores > 0 {
			add("resource", "cores", fmt.Sprint(r.Resources.Cores))
		}
		if r.Resources.MemoryBytes > 0 {
			add("resource", "memory", units.BytesSize(float64(r.Resources.MemoryBytes)))
		}

		m, of := &run.job.Members[i], ""
		if len(records) > 1 {
			of = " (" + describeMemberInJob(m) + ")"
		}
		add("result", "state"+of, describeOutcome(m))
		for _, metric := range m.Metrics {
			add("result", metric.Name+of, metric.Value)
		}
		if len(m.Metrics) == 0 {
			addKnown("result", "last line"+of, m.LastLine)
		}
	}

	facts := map[fact]string{}
	for key, values := range found {
		facts[key] = strings.Join(values, ", ")
	}
	return facts
}

// describeMemberInJob returns what a member has in common with its counterpart in another run.
func describeMemberInJob(m *protocol.Member) string {
	if m.Values == "" {
		return fmt.Sprint("rank ", m.Index-1)
	}
	return m.Values
}

func describeOutcome(m *protocol.Member) string {
	switch {
	case m.State == protocol.JobWaits:
		return "queued"
	case m.State == protocol.JobRuns:
		return "running"
	case m.State == protocol.JobFailed && m.Why != "":
		return "failed: " + m.Why
	}
	return string(m.State)
}

func diffRuns(ctx context.Context, cluster *apiclient.Connection, fromName, toName string) (*runDiff, error) {
	from, failed := readCompared(ctx, cluster, fromName)
	to, err := readCompared(ctx, cluster, toName)
	if err := errors.Join(failed, err); err != nil {
		return nil, err
	}

	d := &runDiff{From: fromName, To: toName, Changes: []change{}, Files: []code.FileChange{}}
	hasFlags := from.submission != nil && to.submission != nil
	if !hasFlags {
		d.Unknown = append(d.Unknown, "flags and variables, which a script or an earlier release has not recorded")
	}

	for _, run := range []*comparedRun{from, to} {
		if lacking := len(run.job.Removed) + run.job.Missing; lacking > 0 {
			d.Unknown = append(d.Unknown, fmt.Sprintf("%s that job %s lacks", console.Count(lacking, "member"), run.job.Name))
		}
	}

	all := maps.Clone(from.facts)
	maps.Copy(all, to.facts)
	for _, key := range slices.SortedFunc(maps.Keys(all), compareFacts) {
		was, had := from.facts[key]
		is, has := to.facts[key]
		isHidden := strings.Contains(was, protocol.HiddenValue) || strings.Contains(is, protocol.HiddenValue)
		oldSum, newSum := from.hiddenSums[key.Name], to.hiddenSums[key.Name]
		switch {
		case !hasFlags && (key.Kind == "flag" || key.Kind == "variable"):
		case key.Kind == "variable" && oldSum != "" && newSum != "":
			if oldSum != newSum {
				d.Changes = append(d.Changes, change{key, new(was + "1"), new(is + "2")})
			}
		case had && has && isHidden:
			d.Unknown = append(d.Unknown, key.String()+", which is hidden")
		case had != has || was != is:
			d.Changes = append(d.Changes, change{key, pointIf(had, was), pointIf(has, is)})
		}
	}

	if from.code == to.code {
		return d, nil
	}
	var layers [2]*code.Layer
	for i, run := range []*comparedRun{from, to} {
		if run.code == "" {
			continue
		}
		if layers[i], err = image.FetchCode(ctx, cluster, run.member); err != nil {
			return nil, err
		}
		defer layers[i].Close()
	}
	files, err := code.Diff(layers[0], layers[1])
	d.Files = append(d.Files, files...)
	return d, err
}

func compareFacts(a, b fact) int {
	if order := slices.Index(factKinds, a.Kind) - slices.Index(factKinds, b.Kind); order != 0 {
		return order
	}
	return strings.Compare(a.Name, b.Name)
}

func (f fact) String() string { return strings.TrimSpace(f.Kind + " " + f.Name) }

func pointIf(has bool, value string) *string {
	if !has {
		return nil
	}
	return &value
}

func writeDiff(a *command.App, list table.Listing, d *runDiff) error {
	if !list.IsPlain() {
		return table.Write(a.Stdout, table.Layout{}, list, []*runDiff{d})
	}

	type row struct{ What, From, To string }
	cell := func(value *string) string {
		if value == nil {
			return "-"
		}
		return console.OneLine(*value)
	}
	var rows []row
	for _, c := range d.Changes {
		rows = append(rows, row{console.OneLine(c.String()), cell(c.From), cell(c.To)})
	}
	if len(rows) > 0 {
		layout := table.Layout{Columns: "{{.What}}\t{{.From}}\t{{.To}}", Titles: table.Titles{"What": "WHAT", "From": d.From, "To": d.To}}
		if err := table.Write(a.Stdout, layout, table.Listing{}, rows); err != nil {
			return err
		}
	}

	// A program that applies the diff needs its bytes as they are.
	out := a.Stdout
	if !console.IsTerminal(out) {
		out = console.Raw(out)
	}
	for i, file := range d.Files {
		if i == 0 && len(rows) > 0 {
			file.Diff = "\n" + file.Diff
		}
		if _, err := io.WriteString(out, file.Diff); err != nil {
			return err
		}
	}

	if len(rows)+len(d.Files) == 0 {
		fmt.Fprintf(a.Stderr, "Found no difference between %s and %s.\n", d.From, d.To)
	}
	for _, what := range d.Unknown {
		fmt.Fprintf(a.Stderr, "Not compared: %s.\n", console.OneLine(what))
	}
	return nil
}
