package table

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/mattn/go-runewidth"

	"ddocker/cli/console"
)

// Column is a column of a table on a terminal. By default its cells are always shown, and whole.
type Column struct {
	Title string
	Cell  string // a template of the row
	// Drop lets the column be left out if the table is too wide. The highest number goes first.
	Drop int
	// Cut is the width to which its cells may be shortened, before any column is left out.
	Cut int
	// Optional leaves the column out if all its cells are empty or "-".
	Optional bool
	// Prose is for sentences in the last column. Those that do not fit go below their row, and lose no word.
	Prose bool
	// IsAbridged says that [Layout.Columns] has all of this column in another field.
	IsAbridged bool
}

const (
	// ditto stands for sentences that the row before has below it. The members of a sweep often share theirs.
	ditto = "as above"
	// longName is the length from which a name may get a line of its own on a terminal of the usual width.
	longName = 40
	// shortProse is the length up to which a phrase is worth shortening other columns for.
	shortProse = 20
	// BelowIndent begins the lines below a row.
	BelowIndent = "    "
)

// filledColumn is a column with its texts, the title first.
type filledColumn struct {
	Column
	texts []string
	width int
}

// fillColumns returns the columns with their texts. It leaves out the optional ones that are empty.
func fillColumns[Row any](columns []Column, rows []Row) (filled []filledColumn, err error) {
	for _, c := range columns {
		one, isEmpty := filledColumn{Column: c, texts: []string{c.Title}}, true
		cell := template.Must(template.New(c.Title).Parse(c.Cell))
		for _, row := range rows {
			var text strings.Builder
			if err := cell.Execute(&text, row); err != nil {
				return nil, fmt.Errorf("fill the column %s: %w", c.Title, err)
			}
			plain := console.EscapeFor(nil, strings.Join(strings.Fields(text.String()), " "))
			if plain == "-" && c.Prose {
				plain = ""
			}
			one.texts, isEmpty = append(one.texts, plain), isEmpty && Dash(plain) == "-"
		}
		if !isEmpty || !c.Optional {
			filled = append(filled, one)
		}
	}
	return filled, nil
}

// fitTable returns the rows as lines that are at most width characters wide, if the titles allow that.
func fitTable[Row any](columns []Column, rows []Row, width int) (string, error) {
	filled, err := fillColumns(columns, rows)
	if err != nil {
		return "", err
	}

	filled, gap := chooseWidths(filled, width)
	var lines strings.Builder
	for row := range 1 + len(rows) {
		lines.WriteString(layOutRow(filled, row, gap, width) + "\n")
	}
	return lines.String(), nil
}

// chooseWidths returns the columns that are shown, with their widths, and the space between them.
func chooseWidths(columns []filledColumn, width int) (shown []filledColumn, gap int) {
	for {
		sum := 0
		for i := range columns {
			columns[i].width = columns[i].measure(width)
			sum += columns[i].width
		}
		if sum+3*(len(columns)-1) <= width {
			return columns, 3
		}
		excess := narrow(columns, sum+2*(len(columns)-1)-width, func(c *filledColumn) bool { return c.Cut > 0 && c.width > c.Cut })
		excess = narrow(columns, excess, func(c *filledColumn) bool { return c.Prose && c.width > len(ditto) })

		// A column whose sentences all go below their rows is only a title, which is not worth another column.
		if last := &columns[len(columns)-1]; excess > 0 && excess <= last.width+2 && last.isAllBelow() {
			last.texts[0] = ""
			return columns, 2
		}

		least := slices.MaxFunc(columns, func(a, b filledColumn) int { return a.Drop - b.Drop }).Drop
		if excess <= 0 || least == 0 {
			narrow(columns, excess, func(c *filledColumn) bool { return !c.Prose })
			return columns, 2
		}
		columns = slices.DeleteFunc(columns, func(c filledColumn) bool { return c.Drop == least })
	}
}

// isAllBelow reports whether the column is for sentences, and none of them fits its width.
func (c *filledColumn) isAllBelow() bool {
	return c.Prose && !slices.ContainsFunc(c.texts[1:], func(text string) bool { return text != "" && runewidth.StringWidth(text) <= c.width })
}

// measure returns the width that the column asks for. A very long name gets a line of its own, so that it does not cost
// all other rows their columns.
func (c *filledColumn) measure(terminal int) int {
	width := len(c.Title)
	longest := max(terminal/3, min(terminal/2, longName))
	if c.Prose {
		width, longest = max(width, len(ditto)), shortProse
	}
	for _, text := range c.texts {
		if w := runewidth.StringWidth(text); c.Cut > 0 || w <= longest {
			width = max(width, min(w, terminal))
		}
	}
	return width
}

// narrow takes up to excess characters from the widest of the columns that may lose some, and returns the rest of excess.
func narrow(columns []filledColumn, excess int, may func(*filledColumn) bool) int {
	for ; excess > 0; excess-- {
		var widest *filledColumn
		for i := range columns {
			if c := &columns[i]; may(c) && c.width > len(c.Title) && (widest == nil || c.width > widest.width) {
				widest = c
			}
		}
		if widest == nil {
			break
		}
		widest.width--
	}
	return excess
}

// layOutRow returns the lines of one row. After a cell that is wider than its column, the row goes on in the next line.
func layOutRow(columns []filledColumn, row, gap, width int) string {
	lines, start := []string{""}, 0
	for _, c := range columns {
		text, at := c.texts[row], start
		start += c.width + gap
		if c.Cut > 0 {
			text = cutMiddle(text, c.width)
		}
		if c.Prose && at+runewidth.StringWidth(text) > width && row > 1 && text == c.texts[row-1] {
			text = ditto
		}
		last, size := len(lines)-1, runewidth.StringWidth(text)
		switch {
		case text == "":
		case at+size > width && c.Prose, size > width && at > 0:
			lines = append(lines, FoldWords(text, BelowIndent, width))
		case at+size > width && at > 0:
			lines = append(lines, strings.Repeat(" ", max(0, width-size))+text)
		case at > 0 && runewidth.StringWidth(lines[last])+2 > at:
			lines = append(lines, strings.Repeat(" ", at)+text)
		default:
			lines[last] = runewidth.FillRight(lines[last], at) + text
		}
	}
	return strings.Join(lines, "\n")
}

// cutMiddle shortens text to width. It keeps the end, where tags and the values of a series differ.
func cutMiddle(text string, width int) string {
	size := runewidth.StringWidth(text)
	if size <= width {
		return text
	}
	start := runewidth.Truncate(text, width/2, "…")
	return start + runewidth.TruncateLeft(text, size-width+runewidth.StringWidth(start), "")
}

// unbroken matches a word. A short text in quotes counts as one, because it is a command that someone may copy.
var unbroken = regexp.MustCompile(`(?:"[^" ][^"]{0,50}"|[^ ])+`)

// FoldAfter is [FoldWords] for text to the right of a lead, which only the first line has.
func FoldAfter(lead, text string, width int) string {
	indent := strings.Repeat(" ", runewidth.StringWidth(lead))
	return lead + strings.TrimPrefix(FoldWords(text, indent, width), indent)
}

// FoldWords breaks text between words into lines of at most width characters, which begin with indent. With the width 0
// there is only one line.
func FoldWords(text, indent string, width int) string {
	if width == 0 {
		return indent + text
	}
	var lines []string
	free := 0
	for _, word := range unbroken.FindAllString(text, -1) {
		if size := 1 + runewidth.StringWidth(word); size <= free {
			lines[len(lines)-1], free = lines[len(lines)-1]+" "+word, free-size
			continue
		}
		for part := range strings.SplitSeq(runewidth.Wrap(word, max(2, width-len(indent))), "\n") {
			lines, free = append(lines, indent+part), width-runewidth.StringWidth(indent+part)
		}
	}
	return strings.Join(lines, "\n")
}
