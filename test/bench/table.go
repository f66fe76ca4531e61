package main

import (
	"fmt"
	"io"
	"strings"
)

// row is one line of the table.
type row struct {
	what     string
	measured string
	demanded string // empty if there is no target
	missed   bool
	detail   string
	swarm    string // the same figure of Swarm mode, if it does that job
}

// table has the results so far.
type table struct {
	rows    []row
	printed int            // how many of them
	swarms  map[job]string // the figures of Swarm mode
}

// besideSwarm puts Swarm mode's figure for a job into the last row.
func (t *table) besideSwarm(j job) { t.rows[len(t.rows)-1].swarm = t.swarms[j] }

// ratio adds a row for the ratio of two medians, which should be at most most.
func (t *table) ratio(what string, a, b sample, most float64) {
	t.limited(what, a.median()/b.median(), "%.2f×", most, fmt.Sprintf("%s ÷ %s", a, b))
}

// report adds a row without a target. Times, CPU and memory depend on the machine, so only their ratios are judged.
func (t *table) report(what string, is float64, format, detail string) {
	t.limited(what, is, format, 0, detail)
}

// limited adds a row for a number that should be at most most. 0 means no target.
func (t *table) limited(what string, is float64, format string, most float64, detail string) {
	r := row{what: what, measured: fmt.Sprintf(format, is), detail: detail}
	if most > 0 {
		r.demanded, r.missed = "≤ "+fmt.Sprintf(format, most), !(is <= most)
	}
	t.rows = append(t.rows, r)
}

// atLeast adds a row for a number that should be at least least. 0 means no target.
func (t *table) atLeast(what string, is float64, format string, least float64, detail string) {
	r := row{what: what, measured: fmt.Sprintf(format, is), detail: detail}
	if least > 0 {
		r.demanded, r.missed = "≥ "+fmt.Sprintf(format, least), !(is >= least)
	}
	t.rows = append(t.rows, r)
}

// onlyGuard says that the last row has no target. Its bound is a quarter worse than a measured figure, and finds regressions.
func (t *table) onlyGuard() {
	r := &t.rows[len(t.rows)-1]
	r.demanded = "none (guard: " + r.demanded + ")"
}

// absent adds a row for something that could not be measured. It counts as missed.
func (t *table) absent(what, why string) {
	t.rows = append(t.rows, row{what: what, measured: "not measured: " + why, demanded: "measured", missed: true})
}

func (t *table) missed() int {
	n := 0
	for _, r := range t.rows {
		if r.missed {
			n++
		}
	}
	return n
}

// print writes the rows that it has not written yet, as lines of one Markdown table. name is their
// name for -rows. A row that begins with spaces continues the one above.
func (t *table) print(out io.Writer, name string) {
	for _, r := range t.rows[t.printed:] {
		if t.printed++; t.printed == 1 {
			fmt.Fprint(out, "| `-rows` | what | ddocker | Swarm mode | target | ddocker's samples: median (min–max, n) |\n|---|---|---|---|---|---|\n")
		}
		if rest, ok := strings.CutPrefix(r.what, "  "); ok {
			r.what = "… " + rest
		}
		if r.missed {
			r.measured += " (missed)"
		}
		for _, cell := range []string{"`" + name + "`", r.what, r.measured, r.swarm, r.demanded, r.detail} {
			fmt.Fprintf(out, "| %s ", strings.NewReplacer("|", `\|`, "\n", " ").Replace(cell))
		}
		fmt.Fprintln(out, "|")
	}
}

// printMissed writes one line for each missed target.
func (t *table) printMissed(out io.Writer) {
	for _, r := range t.rows {
		if r.missed {
			fmt.Fprintf(out, "MISSED: %s is %s, demanded is %s\n", r.what, r.measured, r.demanded)
		}
	}
}
