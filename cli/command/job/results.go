package job

import (
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/results"
	"ddocker/cli/table"
)

const (
	formatCSV = "csv"
	// namesShown is how many members or columns a note about the table names.
	namesShown = 5
)

// resultOptions say whether "ddocker jobs NAME" shows results, and in which order.
type resultOptions struct {
	results bool
	sort    string
	mean    []string
}

func (o *jobsOptions) addResultFlags(c *cobra.Command) {
	c.Flags().BoolVar(&o.results, "results", false, "Show what differs between the members, beside the numbers of their last lines")
	c.Flags().Func("sort", "Sort the results by this `COLUMN`, or by -COLUMN for the highest first", func(column string) error {
		if column == "" { // an unset variable must not make the first member look like the best
			return errors.New("name a column of --results")
		}
		o.sort = column
		return nil
	})
	c.Flags().Func("mean", "Fold the members that differ only in these `COLUMNS`, such as seed, into mean, standard deviation and N", func(columns string) error {
		o.mean = append(o.mean, strings.Split(columns, ",")...)
		return nil
	})
	c.Flag("format").Usage = "Format output: 'table', 'table TEMPLATE', 'json', a Go template, or 'csv' for results"
}

func (o *jobsOptions) wantsResults() bool {
	return o.results || o.sort != "" || o.mean != nil || o.Format == formatCSV
}

// resultRow is a member with its results, as templates and --format json see it.
type resultRow struct {
	memberRow
	// Settings has the columns between the name and the state, by their titles. Metrics has each metric that some member has.
	Settings map[string]string
	Metrics  map[string]metric
	IsUnread bool
}

// meanRow is a row of --mean, as templates and --format json see it.
type meanRow struct {
	Name, State      string
	Members          []string
	N                int
	IsPartial        bool
	Settings         map[string]string
	Metrics, Spreads map[string]metric
}

// metric is a number as a member has spelled it, or "" if the member lacks it.
type metric string

// MarshalJSON writes a number. NaN and the infinities, which JSON lacks, become strings.
func (m metric) MarshalJSON() ([]byte, error) {
	switch {
	case m == "":
		return []byte("null"), nil
	case json.Valid([]byte(m)):
		return []byte(m), nil
	}
	return json.Marshal(string(m))
}

// writeResults prints one table for the jobs. It fails afterwards if that lacks anything.
func writeResults(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *jobsOptions, jobs []*listedJob) error {
	words := o.Words(a.Stdout)
	q := results.Query{Records: cluster.Records, Mean: o.mean, DescribeState: words.DescribeState}
	var gaps []error
	shown := map[string]memberRow{}
	for _, one := range jobs {
		q.Jobs, gaps = append(q.Jobs, &one.whole), append(gaps, checkAllExist(&one.whole, "results"))
		for _, row := range newMemberRows(&one.shown, words) {
			shown[row.Name] = row
		}
	}
	q.Keeps = func(member string) bool { return shown[member].Name != "" }

	t, err := results.Make(ctx, q)
	if err != nil {
		return err
	}
	var sorted results.Column
	if o.sort != "" {
		if sorted, err = t.Sort(o.sort); err != nil {
			return errors.Join(err, t.Unread) // the column may be in what was not read
		}
	}

	switch {
	case o.Quiet:
		for _, r := range t.Rows {
			fmt.Fprintln(a.Stdout, strings.Join(r.Members, "\n"))
		}
	case o.Format == formatCSV:
		err = writeResultsCSV(a.Stdout, t)
	case o.IsPlain():
		err = showResults(a, o.Listing, t, sorted.Key)
	case o.mean != nil:
		err = writeMeanRows(a.Stdout, o.Listing, t)
	default:
		err = writeResultRows(a.Stdout, o.Listing, t, shown)
	}
	for _, note := range t.Notes {
		a.Warn(note)
	}
	return cmp.Or(err, errors.Join(t.Unread, errors.Join(gaps...)))
}

// writeResultsCSV writes the rows so that a spreadsheet computes with their numbers, and takes nothing for a formula.
func writeResultsCSV(w io.Writer, t *results.Table) error {
	records := make([][]string, 1+len(t.Rows))
	for _, c := range t.Columns {
		records[0] = append(records[0], table.AsText(c.Title))
		for i, cell := range t.ListCells(c.Key) {
			if _, isNumber := results.ParseNumber(cell); !isNumber {
				cell = table.AsText(cell)
			}
			records[1+i] = append(records[1+i], cell)
		}
	}
	return csv.NewWriter(w).WriteAll(records)
}

// writeResultRows serves --format json and templates.
func writeResultRows(w io.Writer, l table.Listing, t *results.Table, members map[string]memberRow) error {
	rows := make([]resultRow, len(t.Rows))
	for i, r := range t.Rows {
		rows[i] = resultRow{members[r.Member.Name], mapSettings(t, r), mapNumbers(t, r, results.Metric), r.Member.IsUnread}
	}

	layout := layOutMembers()
	layout.Maps = titleMaps(t)
	return table.Write(w, layout, l, rows)
}

// writeMeanRows is writeResultRows for --mean.
func writeMeanRows(w io.Writer, l table.Listing, t *results.Table) error {
	rows := make([]meanRow, len(t.Rows))
	for i, r := range t.Rows {
		rows[i] = meanRow{
			Name: r.Cell(results.Key{Kind: results.Name}), State: r.Cell(results.Key{Kind: results.State}),
			Members: r.Members, N: r.Counted, IsPartial: r.IsPartial,
			Settings: mapSettings(t, r), Metrics: mapNumbers(t, r, results.Metric), Spreads: mapNumbers(t, r, results.Spread),
		}
	}
	return table.Write(w, table.Layout{Maps: titleMaps(t)}, l, rows)
}

func mapSettings(t *results.Table, r *results.Row) map[string]string {
	settings := map[string]string{}
	for _, c := range t.Columns {
		if c.Kind.IsSetting() {
			settings[c.Title] = r.Cell(c.Key)
		}
	}
	return settings
}

func mapNumbers(t *results.Table, r *results.Row, kind results.Kind) map[string]metric {
	numbers := map[string]metric{}
	for _, c := range t.Columns {
		if c.Kind == kind {
			numbers[c.Name] = metric(r.Cell(c.Key))
		}
	}
	return numbers
}

// titleMaps returns the titles for columns such as {{.Metrics.loss}}.
func titleMaps(t *results.Table) map[string]table.Titles {
	titles := map[string]table.Titles{"SweptValues": {}, "Settings": {}, "Metrics": {}, "Spreads": {}}
	fields := map[results.Kind]string{results.Value: "SweptValues", results.Metric: "Metrics", results.Spread: "Spreads"}
	for _, c := range t.Columns {
		if field, has := fields[c.Kind]; has {
			titles[field][c.Name] = c.Title
		}
		if c.Kind.IsSetting() {
			titles["Settings"][c.Title] = c.Title
		}
	}
	return titles
}
