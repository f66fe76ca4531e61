package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/fvbommel/sortorder"
	"github.com/mattn/go-runewidth"
)

// maxCell keeps one long name from pushing all other columns off the screen.
const maxCell = 36

// view is what the user has chosen to see of a picture.
type view struct {
	picture Picture
	stale   error // why the picture is not the latest
	unicode bool

	shown                 int // index into tables
	places                [4]place
	page                  int // how many rows the last frame had space for
	filter                []rune
	mine, typing, helping bool

	open *openJob // nil while a list is shown
	// A list with jobs has a cursor. Pointed is the job at which that stood in the last frame, or "".
	hasCursor bool
	pointed   string
}

// place is the order of a table, and how far it is scrolled.
type place struct {
	sorted      int
	reversed    bool
	row, column int // row is that of the cursor, or else the first one shown
	top         int // the first row shown
}

// table returns the table that is shown, and the place in it.
func (v *view) table() (table, *place) {
	if v.open != nil {
		return v.open.table(), &v.open.place
	}
	return tables(v.picture.words)[v.shown], &v.places[v.shown]
}

// rows returns the rows of the shown table that the user wants, in order.
func (v *view) rows() [][]cell {
	t, at := v.table()
	levels := "_.:-=+*#"
	if v.unicode {
		levels = "▁▂▃▄▅▆▇█"
	}
	user, words := slices.Index(t.titles, "USER"), strings.Fields(strings.ToLower(string(v.filter)))
	rows := slices.DeleteFunc(t.rows(&v.picture, []rune(levels)), func(row []cell) bool {
		lacks := func(word string) bool {
			return !slices.ContainsFunc(row, func(c cell) bool { return strings.Contains(strings.ToLower(c.text), word) })
		}
		return v.mine && user >= 0 && row[user].text != v.picture.User || slices.ContainsFunc(words, lacks)
	})
	slices.SortStableFunc(rows, func(x, y []cell) int {
		a, b := x[at.sorted], y[at.sorted]
		if at.reversed && a.rank != nothing && b.rank != nothing {
			a, b = b, a
		}
		switch {
		case a.rank != b.rank || a.text == b.text:
			return cmp.Compare(a.rank, b.rank)
		case sortorder.NaturalLess(a.text, b.text):
			return -1
		}
		return 1
	})
	return rows
}

// grid returns titles and rows as lines. All cells but the last are cut to a width, and show their
// end: that is where the names of a series differ.
func (v *view) grid(titles []string, rows [][]cell, widest int) []string {
	texts, widths := [][]string{titles}, make([]int, len(titles))
	for _, row := range rows {
		line := make([]string, len(row))
		for i, c := range row {
			line[i] = v.plain(c.text)
			if long := runewidth.StringWidth(line[i]); long > widest && i < len(row)-1 {
				line[i] = runewidth.Truncate(line[i], widest/2, "~") + runewidth.TruncateLeft(line[i], long-widest/2, "")
			}
			widths[i] = max(widths[i], runewidth.StringWidth(line[i]))
		}
		texts = append(texts, line)
	}
	lines := make([]string, len(texts))
	for n, line := range texts {
		for i, text := range line[:len(line)-1] {
			lines[n] += runewidth.FillRight(text, max(widths[i], len(titles[i]))+2)
		}
		lines[n] += line[len(line)-1]
	}
	return lines
}

// plain replaces what could control the terminal, or what it cannot show.
func (v *view) plain(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsPrint(r) && (v.unicode || r <= unicode.MaxASCII):
			return r
		case r == '×':
			return 'x'
		}
		return '?'
	}, text)
}

// frame returns exactly height lines, none wider than width.
func (v *view) frame(height, width int) []string {
	var lines []string
	if height >= 14 {
		lines = append(v.picture.summary(), "")
	}
	lines = append(lines, v.tabs())
	v.page = max(1, height-len(lines)-3)
	body, status := v.window(width)
	if lines = append(lines, body...); v.helping {
		lines = strings.Split(help, "\n")
	}
	lines = append(lines, make([]string, height)...)[:max(0, height-2)]
	lines = append(lines, status, v.keys())
	for i, line := range lines {
		lines[i] = runewidth.Truncate(v.plain(line), width, ">")
	}
	return lines[len(lines)-height:]
}

func (v *view) tabs() (line string) {
	if v.open != nil {
		if j, exists := v.picture.jobs[v.open.name]; exists {
			return "[Job " + j.Name + "] " + v.picture.describeProgress(&j)
		}
		return "[Job " + v.open.name + "] removed"
	}
	for i, t := range tables(v.picture.words) {
		format := " %d %s  "
		if i == v.shown {
			format = "[%d %s] "
		}
		line += fmt.Sprintf(format, i+1, t.name)
	}
	return strings.TrimRight(line, " ")
}

// window returns the visible part of the table, and a line that says which part it is.
func (v *view) window(width int) (lines []string, status string) {
	t, at := v.table()
	titles, rows := t.titles, v.rows()
	hasUsers := slices.Contains(titles, "USER")
	order := titles[at.sorted]
	titles[at.sorted] += "*"
	all, widest := v.grid(titles, rows, maxCell), 0
	v.settle(at, rows)
	last := min(len(rows), at.top+v.page)
	lines = append(all[:1], all[1+at.top:1+last]...)
	if v.hasCursor {
		width -= 2
	}
	for _, line := range lines {
		widest = max(widest, runewidth.StringWidth(line))
	}
	at.column = max(0, min(at.column, widest-width))
	for i := range lines {
		lines[i] = runewidth.TruncateLeft(lines[i], at.column, "")
		if v.hasCursor && i == 1+at.row-at.top {
			lines[i] = "> " + lines[i]
		} else if v.hasCursor {
			lines[i] = "  " + lines[i]
		}
	}

	when := v.picture.Time.Local().Format(time.TimeOnly)
	if v.stale != nil {
		return lines, fmt.Sprintf("NOT UPDATED since %s: %s", when, v.stale)
	}
	if v.open != nil && v.open.stale != nil {
		return lines, fmt.Sprint("NOT UPDATED: ", v.open.stale)
	}
	status = fmt.Sprintf("%d-%d of %d, by %s", at.top+1, last, len(rows), order)
	if len(rows) == 0 {
		status = "no rows"
	} else if at.reversed {
		status += " reversed"
	}
	if v.mine && hasUsers {
		status += ", only mine"
	}
	if len(v.filter) > 0 {
		status += fmt.Sprintf(", with %q (Esc: all)", string(v.filter))
	}
	return lines, when + "  " + status
}

// settle brings a place within the rows, and the cursor onto the screen.
func (v *view) settle(at *place, rows [][]cell) {
	v.hasCursor, v.pointed = slices.ContainsFunc(rows, func(row []cell) bool { return findJob(row) != "" }), ""
	lastTop := max(0, len(rows)-v.page)
	if !v.hasCursor {
		at.row = max(0, min(at.row, lastTop))
		at.top = at.row
		return
	}
	at.row = max(0, min(at.row, len(rows)-1))
	at.top = max(at.row+1-v.page, min(at.top, at.row, lastTop))
	v.pointed = findJob(rows[at.row])
}

// findJob returns the job that a row opens, or "".
func findJob(row []cell) (job string) {
	for _, c := range row {
		job = cmp.Or(job, c.job)
	}
	return job
}

func (v *view) keys() string {
	switch {
	case v.helping:
		return "Any key goes back"
	case v.typing:
		return "Filter: " + string(v.filter) + "_   Enter keep  Esc clear"
	case v.open != nil:
		return "q quit  Esc back  / filter  s sort  arrows scroll    Output: ddocker logs NAME"
	case v.hasCursor:
		return "q quit  ? help  1-4 lists  / filter  m mine  s sort  r reverse  Enter open job"
	}
	return "q quit  ? help  1-4 lists  / filter  m mine  s sort  r reverse  arrows scroll"
}
