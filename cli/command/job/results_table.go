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
	"ddocker/cli/table"
)

const (
	// shortValue is the width to which a narrow terminal may cut a swept value, and shortDigits how many digits it keeps of a metric.
	shortValue  = 16
	shortDigits = 5
)

// showResults prints the rows as a table, which a terminal gets fitted to its width. Sorted is the column of --sort, if any.
func showResults(a *command.App, l table.Listing, columns []resultColumn, rows []resultRow, sorted resultColumn) error {
	cells := make([]filledColumn, len(columns))
	for i, c := range columns {
		cells[i].resultColumn = c
		for _, r := range rows {
			cells[i].cells = append(cells[i].cells, c.cell(&r))
		}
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
	resultColumn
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

		shown := table.Column{Title: c.title, Cell: "{{." + field + "}}", Prose: c.kind == columnLastLine}
		if c.kind == columnValue {
			shown.Cut = shortValue
		}
		t.Titles[field], t.Screen, templates = c.title, append(t.Screen, shown), append(templates, shown.Cell)
	}
	t.Columns = strings.Join(templates, "\t")
	return table.Write(w, t, l, rows)
}

// fitResults returns the columns that a terminal shows, and the titles of those for which it has no room. Before it hides
// any, it rounds the metrics.
func fitResults(columns []filledColumn, sorted resultColumn, width int) (shown []filledColumn, hidden []string) {
	const gap = 2
	columns = slices.DeleteFunc(columns, func(c filledColumn) bool {
		isEmpty := !slices.ContainsFunc(c.cells, func(cell string) bool { return cell != "" })
		return isEmpty && c.kind != columnName
	})
	free := func() int {
		left := width + gap
		for _, c := range columns {
			left -= c.measure() + gap
		}
		return left
	}

	if free() < 0 {
		for _, c := range columns {
			c.round()
		}
	}

	// Later metrics go first, and then later values. The sorted column stays, or else the first metric.
	kept := sorted
	if first := slices.IndexFunc(columns, func(c filledColumn) bool { return c.kind == columnMetric }); first >= 0 && sorted.kind != columnMetric {
		kept = columns[first].resultColumn
	}
	for at, left := len(columns)-1, free(); at >= 0 && left < 0; at-- {
		c := columns[at]
		mayGo := c.kind == columnMetric || c.kind == columnValue
		if mayGo && c.resultColumn != sorted && c.resultColumn != kept {
			left += c.measure() + gap
			columns, hidden = slices.Delete(columns, at, at+1), append(hidden, c.title)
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
	switch c.kind {
	case columnValue:
		width = min(width, shortValue)
	case columnLastLine: // it goes below its row
		width = 0
	}
	return max(width, len(c.title))
}

// round shortens the fractions in a column of metrics. Whole numbers, such as steps, stay exact.
func (c filledColumn) round() {
	for i, cell := range c.cells {
		value, _ := parseNumber(cell)
		short := strconv.FormatFloat(value, 'g', shortDigits, 64)
		if c.kind == columnMetric && strings.Contains(cell, ".") && len(short) < len(cell) {
			c.cells[i] = short
		}
	}
}
