package job

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/mattn/go-runewidth"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/results"
	"ddocker/cli/table"
)

// shortValue is the width to which a narrow terminal may cut a setting.
const shortValue = 16

// showResults prints the table, which a terminal gets fitted to its width. Sorted is the column of --sort, if any.
func showResults(a *command.App, l table.Listing, t *results.Table, sorted results.Key) error {
	cells := make([]filledColumn, len(t.Columns))
	for i, c := range t.Columns {
		cells[i] = filledColumn{c, t.ListCells(c.Key)}
	}
	var hidden []string
	if width := l.FitsTo(a.Stdout); width > 0 {
		cells, hidden = fitResults(cells, sorted, width)
	}
	err := writeResultsTable(a.Stdout, l, cells)
	if len(hidden) > 0 {
		fmt.Fprintf(a.Stderr, "Too narrow for %s: add --no-trunc or --format csv.\n", console.JoinFew(namesShown, hidden))
	}
	return err
}

// filledColumn is a column with its cell in each row.
type filledColumn struct {
	results.Column
	cells []string
}

// writeResultsTable prints the columns, of which there is at least one, under their titles.
func writeResultsTable(w io.Writer, l table.Listing, columns []filledColumn) error {
	rows := make([]map[string]string, len(columns[0].cells))
	for i := range rows {
		rows[i] = map[string]string{}
	}

	t := table.Layout{Titles: table.Titles{}}
	var templates []string
	for at, c := range columns {
		field := "Column" + strconv.Itoa(at) // a title is the user's text, and must not become part of a template
		for i, cell := range c.cells {
			rows[i][field] = table.Dash(cell)
		}

		shown := table.Column{Title: c.Title, Cell: "{{." + field + "}}", Prose: c.Kind == results.LastLine}
		if c.mayBeCut() {
			shown.Cut = shortValue
		}
		t.Titles[field], t.Screen, templates = c.Title, append(t.Screen, shown), append(templates, shown.Cell)
	}
	t.Columns = strings.Join(templates, "\t")
	return table.Write(w, t, l, rows)
}

// fitResults returns the columns that a terminal shows, and the titles of those for which it has no room. Before it hides
// any, it rounds the metrics.
func fitResults(columns []filledColumn, sorted results.Key, width int) (shown []filledColumn, hidden []string) {
	const gap = 2
	columns = slices.DeleteFunc(columns, func(c filledColumn) bool {
		isEmpty := !slices.ContainsFunc(c.cells, func(cell string) bool { return cell != "" })
		return isEmpty && c.Kind != results.Name
	})
	free := func() int {
		left := width + gap
		for _, c := range columns {
			left -= c.measure() + gap
		}
		return left
	}

	if free() < 0 {
		for i, c := range columns {
			if c.Kind.IsResult() {
				columns[i].cells = results.Round(c.cells)
			}
		}
	}

	// Later metrics go first, and then later settings. The sorted column stays, and so does its metric or else the first, with its spread.
	kept := sorted.Name
	if first := slices.IndexFunc(columns, func(c filledColumn) bool { return c.Kind.IsResult() }); first >= 0 && !sorted.Kind.IsResult() {
		kept = columns[first].Name
	}
	for at, left := len(columns)-1, free(); at >= 0 && left < 0; at-- {
		c := columns[at]
		isSpareResult := c.Kind.IsResult() && c.Name != kept
		isSpareSetting := c.Kind.IsSetting() && c.Key != sorted
		if isSpareResult || isSpareSetting {
			left += c.measure() + gap
			columns, hidden = slices.Delete(columns, at, at+1), append(hidden, c.Title)
		}
	}
	slices.Reverse(hidden)
	return columns, hidden
}

// measure returns the least width that the column needs on a terminal.
func (c filledColumn) measure() int {
	width := 0
	for _, cell := range c.cells {
		width = max(width, runewidth.StringWidth(cell))
	}
	switch {
	case c.mayBeCut():
		width = min(width, shortValue)
	case c.Kind == results.LastLine: // it goes below its row
		width = 0
	}
	return max(width, len(c.Title))
}

// mayBeCut reports whether the column has settings, or the lists of members whose means the rows are.
func (c filledColumn) mayBeCut() bool {
	isList := func(cell string) bool { return strings.Contains(cell, ",") }
	return c.Kind.IsSetting() || c.Kind == results.Name && slices.ContainsFunc(c.cells, isList)
}
