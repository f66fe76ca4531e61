package table

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"text/template"

	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
)

// Listing holds the flags that control the output of a list.
type Listing struct {
	Format  string
	Quiet   bool
	NoTrunc bool
	Filters []string
}

// FormatFlag adds --format to c.
func (l *Listing) FormatFlag(c *cobra.Command) {
	c.Flags().StringVar(&l.Format, "format", "",
		"Format output: 'table', 'table TEMPLATE' (with column headers), 'json', or a Go template of a row")
}

// Flags adds --format and --quiet to c. Quiet is the help text of the latter.
func (l *Listing) Flags(c *cobra.Command, quiet string) {
	l.FormatFlag(c)
	c.Flags().BoolVarP(&l.Quiet, "quiet", "q", false, quiet)
}

// FilterFlag adds --filter to c.
func (l *Listing) FilterFlag(c *cobra.Command) {
	c.Flags().StringArrayVarP(&l.Filters, "filter", "f", nil, "Filter output based on conditions, KEY=VALUE")
}

// TruncFlag adds --no-trunc to c.
func (l *Listing) TruncFlag(c *cobra.Command) {
	c.Flags().BoolVar(&l.NoTrunc, "no-trunc", false, "Don't truncate output")
}

// IsPlain reports whether the user has asked for the usual output.
func (l Listing) IsPlain() bool { return l.Format == "" || l.Format == "table" }

// IsJSON reports whether the user has asked for whole rows as JSON.
func (l Listing) IsJSON() bool {
	return !l.Quiet && (l.Format == "json" || strings.ReplaceAll(l.Format, " ", "") == "{{json.}}")
}

// FitsTo returns the width to which the output on w is fitted, or 0 if it is not.
func (l Listing) FitsTo(w io.Writer) int {
	if l.Format != "" || l.Quiet || l.NoTrunc {
		return 0
	}
	return console.TerminalWidth(w)
}

// IsForPerson reports whether the usual table goes to a terminal, fitted or not.
func (l Listing) IsForPerson(w io.Writer) bool {
	return l.Format == "" && !l.Quiet && console.TerminalWidth(w) > 0
}

// Words says for whom the rows on w are written.
func (l Listing) Words(w io.Writer) queuetext.Words {
	switch {
	case l.FitsTo(w) > 0:
		return queuetext.Plain
	case l.IsPlain():
		return queuetext.Piped
	}
	return queuetext.Stable
}

// Layout describes how the rows of one kind are printed.
type Layout struct {
	Columns  string // the row's template for "table", the default
	Quiet    string // the row's template for -q
	MinWidth int    // minimum width of a column in characters, with padding
	Titles   Titles
	// Maps has the titles of the keys of those fields that are maps, for columns such as {{.Metrics.loss}}.
	Maps map[string]Titles
	// Screen, unless it is nil, replaces Columns on a terminal, and is fitted to its width. Pipes and --format get Columns, on
	// which scripts rely. So does --no-trunc, and on a terminal also what only Screen has.
	Screen []Column
}

// Titles maps the fields of a row to the titles of their columns.
type Titles map[string]string

// Label returns the title of a column {{.Label "name"}}.
func (Titles) Label(name string) string {
	return strings.NewReplacer("-", " ", "_", " ").Replace(name[strings.LastIndex(name, ".")+1:])
}

// complete returns the titles with one for each field of the row. Those that are not listed are the fields' names.
func (t Titles) complete(row reflect.Type) Titles {
	all := Titles{}
	if row.Kind() == reflect.Struct {
		for _, field := range reflect.VisibleFields(row) {
			all[field.Name] = strings.ToUpper(field.Name)
		}
	}
	maps.Copy(all, t)
	return all
}

// header returns what a template takes in place of a row to print the titles.
func (t Layout) header(row reflect.Type) any {
	titles := t.Titles.complete(row)
	if t.Maps == nil {
		return titles
	}

	all := map[string]any{}
	for field, title := range titles {
		all[field] = title
	}
	for field, keys := range t.Maps {
		all[field] = keys
	}
	return all
}

// Template returns the template for one row, and whether the rows are aligned in columns under
// titles.
func (t Layout) Template(l Listing) (text string, aligned bool) {
	format, aligned := strings.CutPrefix(l.Format, "table")
	format = strings.Trim(format, " ")
	switch {
	case l.Quiet:
		return t.Quiet, false
	case format == "":
		return t.Columns, true
	case format == "json":
		return "{{json .}}", false
	}
	return strings.NewReplacer(`\t`, "\t", `\n`, "\n").Replace(format), aligned
}

// rowField matches a field of the row in a template.
var rowField = regexp.MustCompile(`\.[A-Z]\w*`)

// onlyOnScreen returns the columns of Screen that show a field which Columns lacks.
func (t Layout) onlyOnScreen() []Column {
	shown := rowField.FindAllString(t.Columns, -1)
	isMissing := func(field string) bool { return !slices.Contains(shown, field) }

	return slices.DeleteFunc(slices.Clone(t.Screen), func(c Column) bool {
		return c.IsAbridged || !slices.ContainsFunc(rowField.FindAllString(c.Cell, -1), isMissing)
	})
}

// Write prints rows on w in the format that l selects.
func Write[Row any](w io.Writer, t Layout, l Listing, rows []Row) error {
	if width := l.FitsTo(w); width > 0 && t.Screen != nil {
		text, err := fitTable(t.Screen, rows, width)
		if err == nil {
			_, err = io.WriteString(w, text)
		}
		return err
	}

	var more []filledColumn
	if l.IsForPerson(w) {
		var err error
		if more, err = fillColumns(t.onlyOnScreen(), rows); err != nil {
			return err
		}
	}

	text, aligned := t.Template(l)
	row, err := templates.Parse(text)
	if err != nil {
		return command.ExitError{Code: 64, Err: fmt.Errorf("understand --format: %w", err)}
	}
	// A cell may quote a message with lines and tabs. In the built-in columns, a mark tells the template's own tabs from those.
	tab, inOneLine := "\t", aligned && !strings.Contains(text, "\n")
	if inOneLine && text == t.Columns {
		tab = rand.Text()
		row = template.Must(templates.Parse(strings.ReplaceAll(text, "\t", tab)))
	}
	flatten := strings.NewReplacer(tab, "\t", "\t", " ", "\n", " ")
	var lines strings.Builder
	add := func(value any, index int) error {
		var line strings.Builder
		if err := row.Execute(&line, value); err != nil {
			return fmt.Errorf("apply --format: %w", err)
		}
		text := line.String()
		if inOneLine {
			text = flatten.Replace(text)
		}
		for _, c := range more {
			text += "\t" + Dash(c.texts[index])
		}
		lines.WriteString(text + "\n")
		return nil
	}
	for i, r := range rows {
		if err := add(r, 1+i); err != nil {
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
	if err := add(t.header(reflect.TypeFor[Row]()), 0); err != nil {
		return err
	}
	var laidOut bytes.Buffer
	columns := tabwriter.NewWriter(&laidOut, t.MinWidth, 1, 3, ' ', 0)
	io.WriteString(columns, console.EscapeFor(w, lines.String()+body)) // first, because it changes the widths
	columns.Flush()
	_, err = laidOut.WriteTo(w)
	return err
}
