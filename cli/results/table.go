package results

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"ddocker/cli/console"
	"ddocker/protocol"
)

const (
	// namesShown is how many members or hosts a sentence about the table names.
	namesShown = 5
	// jobsAtOnce is how many jobs have their members inspected at the same time.
	jobsAtOnce = 4
)

// Kind says what a column holds. It goes before a title that another column has taken.
type Kind string

// The kinds of columns. Those from Value to Setup are settings: they say what has gone into a run.
const (
	Name     Kind = "NAME"
	Value    Kind = "value"
	Argument Kind = "arg"
	Variable Kind = "env"
	Input    Kind = "input"
	Setup    Kind = "setup" // the code, the image and the like
	State    Kind = "STATE"
	Count    Kind = "N"
	Metric   Kind = "metric"
	Spread   Kind = "std"
	LastLine Kind = "LAST LINE"
)

// IsSetting reports whether such columns say what has gone into a run.
func (k Kind) IsSetting() bool {
	return slices.Contains([]Kind{Value, Argument, Variable, Input, Setup}, k)
}

// IsResult reports whether such columns have the numbers that runs have printed.
func (k Kind) IsResult() bool { return k == Metric || k == Spread }

// Key identifies a column. Name is empty if its kind has only one.
type Key struct {
	Kind Kind
	Name string
}

// Column is a column with a title that no other has.
type Column struct {
	Key
	Title string
}

// Row is one member, or the mean of several.
type Row struct {
	Job    *protocol.Job
	Member *protocol.Member // the first one
	// Members names all that the row stands for, and Counted is how many of them are in its means.
	Members []string
	Counted int
	// IsPartial says that a mean lacks some of its members.
	IsPartial bool

	cells map[Key]string
	// templates has settings as they were submitted, with {name} for each swept value.
	templates map[Key]string
	// A colleague cannot read the variables of a shared job, nor its command if it has secrets. Older jobs have no
	// record of their variables.
	hidesVariables, hidesCommand bool
	// lacksRecord says that the member's host has not told how the member was started.
	lacksRecord bool
}

// IsDone reports whether the row's numbers are those of members that have all succeeded.
func (r *Row) IsDone() bool { return !r.IsPartial && r.Member.State == protocol.JobDone }

// Cell returns the row's text in a column, or "" if there is none.
func (r *Row) Cell(k Key) string { return console.OneLine(r.cells[k]) }

// Table is the results of the members of some jobs.
type Table struct {
	Columns []Column
	Rows    []*Row
	// Notes are sentences about what a reader could get wrong.
	Notes []string
	// Unread names the members whose cells lack something, because a host has not answered.
	Unread error
}

// Query says how to make a table.
type Query struct {
	// Jobs were asked with [protocol.QueryResults] and [protocol.QueryRuns]. A member that is in several of them counts once.
	Jobs []*protocol.Job
	// Records returns a record for each member of a job, also beside an error.
	Records func(context.Context, *protocol.Job) ([]protocol.Record, error)
	// Keeps, unless it is nil, selects the rows. It does not change the columns.
	Keeps func(member string) bool
	// Mean has the titles of the settings whose rows are folded.
	Mean          []string
	DescribeState func(protocol.JobState) string
}

// Make returns the table, unless the query's Mean names no setting.
func Make(ctx context.Context, q Query) (*Table, error) {
	t := &Table{}
	records := t.addRows(ctx, q)

	var values, metrics []Key
	for _, r := range t.Rows {
		m := r.Member
		r.cells[Key{Kind: Name}], r.cells[Key{Kind: State}] = m.Name, q.DescribeState(m.State)
		for name, value := range protocol.ParseValues(m.Values) {
			values = r.set(values, Key{Value, name}, value)
		}
		for _, one := range m.Metrics {
			metrics = r.set(metrics, Key{Metric, one.Name}, one.Value)
		}
		if len(m.Metrics) == 0 { // otherwise the other columns say what the line says
			r.cells[Key{Kind: LastLine}] = m.LastLine
		}
	}
	differences := t.addDifferences(records, values)
	// The columns of a plain sweep must not depend on where its members have run.
	if len(q.Jobs) > 1 || len(q.Mean) > 0 {
		differences = append(differences, t.addHardware(records)...)
	}
	t.setColumns(slices.Concat([]Key{{Kind: Name}}, values, differences, []Key{{Kind: State}}, metrics, []Key{{Kind: LastLine}}))

	if q.Keeps != nil {
		t.Rows = slices.DeleteFunc(t.Rows, func(r *Row) bool { return !q.Keeps(r.Member.Name) })
	}
	t.Unread = t.explainUnread()
	if len(q.Mean) > 0 {
		return t, t.fold(q.Mean, q.DescribeState)
	}
	return t, nil
}

// addRows adds an empty row for each member, and returns their records.
func (t *Table) addRows(ctx context.Context, q Query) (records []protocol.Record) {
	inspects, inspected := needsInspection(q), make([][]protocol.Record, len(q.Jobs))
	if inspects {
		var asking errgroup.Group
		asking.SetLimit(jobsAtOnce)
		for at, job := range q.Jobs {
			asking.Go(func() (err error) {
				inspected[at], err = q.Records(ctx, job)
				return err
			})
		}
		_ = asking.Wait() // Unread names each member without a record
	}

	isListed := map[string]bool{}
	for at, job := range q.Jobs {
		for i := range job.Members {
			m := &job.Members[i]
			if isListed[m.Name] {
				continue
			}
			isListed[m.Name] = true

			record := protocol.NewRecord(job, m, nil)
			if inspects {
				record = inspected[at][i]
			}
			row := &Row{Job: job, Member: m, Members: []string{m.Name}, cells: map[Key]string{}, templates: map[Key]string{}}
			row.lacksRecord = inspects && record.Command == nil
			t.Rows, records = append(t.Rows, row), append(records, record)
		}
	}
	return records
}

// needsInspection reports whether the table needs more than the jobs say. A sweep that has had one image differs only in its
// values and inputs, and saves a request for each member.
func needsInspection(q Query) bool {
	if len(q.Jobs) != 1 || len(q.Mean) > 0 {
		return true
	}

	var names, ids []string
	for _, m := range q.Jobs[0].Members {
		if m.Run != nil {
			names, ids = append(names, m.Run.Image), append(ids, m.Run.ImageID)
		}
	}
	return len(listDistinct(names)) > 1 || len(listDistinct(ids)) > 1
}

// listDistinct returns each text once, without the empty one.
func listDistinct(texts []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(texts))), func(text string) bool { return text == "" })
}

// set fills a cell, and returns the keys with its own.
func (r *Row) set(keys []Key, k Key, text string) []Key {
	r.cells[k] = text
	if slices.Contains(keys, k) {
		return keys
	}
	return append(keys, k)
}

// setColumns gives each key a title of its own. Values and metrics choose first, so that "loss" stays the metric beside a
// variable LOSS.
func (t *Table) setColumns(keys []Key) {
	t.Columns = make([]Column, len(keys))
	// Titles are looked up in any case, so two may differ only in case if the user has spelled both, within one kind.
	isTaken, kinds := map[string]bool{}, map[string]Kind{}
	for _, kind := range []Kind{Name, State, LastLine, Count, Value, Metric, Spread, Argument, Variable, Input, Setup} {
		for i, k := range keys {
			if k.Kind != kind {
				continue
			}

			title := console.OneLine(cmp.Or(k.Name, string(kind)))
			if kind == Spread { // it follows its mean
				title = t.Columns[i-1].Title + "." + string(Spread)
			}
			for isTaken[title] || cmp.Or(kinds[strings.ToLower(title)], kind) != kind {
				title = string(kind) + "." + title
			}
			t.Columns[i], isTaken[title] = Column{k, title}, true
			if kind != Count { // a user's n keeps its title in a table of means
				kinds[strings.ToLower(title)] = kind
			}
		}
	}
}

// Find returns the column with a title, in any case.
func (t *Table) Find(title string) (c Column, exists bool) {
	at := slices.IndexFunc(t.Columns, func(c Column) bool { return c.Title == title })
	if at < 0 {
		at = slices.IndexFunc(t.Columns, func(c Column) bool { return strings.EqualFold(c.Title, title) })
	}
	if at < 0 {
		return c, false
	}
	return t.Columns[at], true
}

// ListTitles returns the titles of the columns of the chosen kinds.
func (t *Table) ListTitles(chooses func(Kind) bool) (titles []string) {
	for _, c := range t.Columns {
		if chooses(c.Kind) {
			titles = append(titles, c.Title)
		}
	}
	return titles
}

// ListCells returns a column's text in each row.
func (t *Table) ListCells(k Key) []string {
	cells := make([]string, len(t.Rows))
	for i, r := range t.Rows {
		cells[i] = r.Cell(k)
	}
	return cells
}

func (t *Table) explainUnread() error {
	var unread, hosts, unknown []string
	for _, r := range t.Rows {
		if r.Member.IsUnread {
			unread, hosts = append(unread, r.Member.Name), append(hosts, r.Member.Host)
		}
		if r.lacksRecord {
			unknown = append(unknown, r.Member.Name)
		}
	}

	var failures []error
	if len(unread) > 0 {
		failures = append(failures, fmt.Errorf(`the results of %s are missing, because their logs could not be read on %s: try again, or see "ddocker logs --tail 1 %s"`,
			console.JoinFew(namesShown, unread), console.JoinFew(namesShown, listDistinct(hosts)), unread[0]))
	}
	if len(unknown) > 0 {
		failures = append(failures, fmt.Errorf(`the settings of %s could not be read, and show as %s: try again, or see "ddocker jobs inspect %s"`,
			console.JoinFew(namesShown, unknown), unknownCell, unknown[0]))
	}
	return errors.Join(failures...)
}
