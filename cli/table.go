package cli

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"reflect"
	"strings"
	"text/tabwriter"
	"text/template"

	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
)

// listing holds the flags that control the output of a list.
type listing struct {
	format  string
	quiet   bool
	noTrunc bool
	filters []string
}

func (l *listing) formatFlag(c *cobra.Command) {
	c.Flags().StringVar(&l.format, "format", "",
		"Format output: 'table', 'table TEMPLATE' (with column headers), 'json', or a Go template of a row")
}

func (l *listing) flags(c *cobra.Command, quiet string) {
	l.formatFlag(c)
	c.Flags().BoolVarP(&l.quiet, "quiet", "q", false, quiet)
}

func (l *listing) filterFlag(c *cobra.Command) {
	c.Flags().StringArrayVarP(&l.filters, "filter", "f", nil, "Filter output based on conditions, KEY=VALUE")
}

func (l *listing) truncFlag(c *cobra.Command) {
	c.Flags().BoolVar(&l.noTrunc, "no-trunc", false, "Don't truncate output")
}

// isPlain reports whether the user has asked for the usual output.
func (l listing) isPlain() bool { return l.format == "" || l.format == "table" }

// fitsTo returns the width to which the output on w is fitted, or 0 if it is not.
func (l listing) fitsTo(w io.Writer) int {
	if l.format != "" || l.quiet || l.noTrunc {
		return 0
	}
	return terminalWidth(w)
}

// words returns the vocabulary of the phrases that are printed on w.
func (l listing) words(w io.Writer) turns.Words {
	if l.fitsTo(w) > 0 {
		return turns.Plain
	}
	return turns.Stable
}

// table describes how the rows of one kind are printed.
type table struct {
	columns  string // the row's template for "table", the default
	quiet    string // the row's template for -q
	minWidth int    // minimum width of a column in characters, with padding
	titles   titles
	// screen, unless it is nil, replaces columns on a terminal, and is fitted to its width. Pipes, --format and --no-trunc
	// get columns, on which scripts rely.
	screen []column
}

// titles maps the fields of a row to the titles of their columns.
type titles map[string]string

// Label returns the title of a column {{.Label "name"}}.
func (titles) Label(name string) string {
	return strings.NewReplacer("-", " ", "_", " ").Replace(name[strings.LastIndex(name, ".")+1:])
}

// complete returns the titles with one for each field of the row. Those that are not listed are the fields' names.
func (t titles) complete(row reflect.Type) titles {
	all := titles{}
	if row.Kind() == reflect.Struct {
		for _, field := range reflect.VisibleFields(row) {
			all[field.Name] = strings.ToUpper(field.Name)
		}
	}
	maps.Copy(all, t)
	return all
}

// template returns the template for one row, and whether the rows are aligned in columns under
// titles.
func (t table) template(l listing) (text string, aligned bool) {
	format, aligned := strings.CutPrefix(l.format, "table")
	format = strings.Trim(format, " ")
	switch {
	case l.quiet:
		return t.quiet, false
	case format == "":
		return t.columns, true
	case format == "json":
		return "{{json .}}", false
	}
	return strings.NewReplacer(`\t`, "\t", `\n`, "\n").Replace(format), aligned
}

// write prints rows on w in the format that l selects.
func write[Row any](w io.Writer, t table, l listing, rows []Row) error {
	if width := l.fitsTo(w); width > 0 && t.screen != nil {
		text, err := fitTable(t.screen, rows, width)
		if err == nil {
			_, err = io.WriteString(w, text)
		}
		return err
	}
	text, aligned := t.template(l)
	row, err := templates.Parse(text)
	if err != nil {
		return exitError{64, fmt.Errorf("understand --format: %w", err)}
	}
	// A cell may quote a message with lines and tabs. In the built-in columns, a mark tells the template's own tabs from those.
	tab, inOneLine := "\t", aligned && !strings.Contains(text, "\n")
	if inOneLine && text == t.columns {
		tab = rand.Text()
		row = template.Must(templates.Parse(strings.ReplaceAll(text, "\t", tab)))
	}
	flatten := strings.NewReplacer(tab, "\t", "\t", " ", "\n", " ")
	var lines strings.Builder
	add := func(value any) error {
		var line strings.Builder
		if err := row.Execute(&line, value); err != nil {
			return fmt.Errorf("apply --format: %w", err)
		}
		text := line.String()
		if inOneLine {
			text = flatten.Replace(text)
		}
		lines.WriteString(text + "\n")
		return nil
	}
	for _, r := range rows {
		if err := add(r); err != nil {
			return err
		}
	}
	body := lines.String()
	if !aligned {
		_, err = io.WriteString(w, body)
		return err
	}
	lines.Reset()
	row.Funcs(templates.HeaderFunctions)
	if err := add(t.titles.complete(reflect.TypeFor[Row]())); err != nil {
		return err
	}
	var laidOut bytes.Buffer
	columns := tabwriter.NewWriter(&laidOut, t.minWidth, 1, 3, ' ', 0)
	io.WriteString(columns, escapeFor(w, lines.String()+body)) // first, because it changes the widths
	columns.Flush()
	_, err = laidOut.WriteTo(w)
	return err
}
