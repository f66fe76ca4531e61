package usage

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"ddocker/cli/table"
	"ddocker/protocol"
)

// usageRow is one row as templates and --format json see it: first in words, then in numbers.
type usageRow struct {
	User, Model, Host, Day                                        string
	Month                                                         string `json:",omitempty"`
	Hours, AtWork, Waited, Free                                   string
	HeldHours, MeasuredHours, WorkedHours, WaitedHours, FreeHours float64
	Asleep                                                        string
	AsleepHours                                                   float64
	MissingHosts                                                  []string `json:",omitempty"` // whose hours are not counted, the same in each row
}

// listRows returns the rows.
func listRows(a *protocol.Usage, groups []string) (rows []usageRow) {
	missing := ListHosts(a.Missing)
	sums, byMonth, byDay := a.Rows, slices.Contains(groups, "Month"), slices.Contains(groups, "Day")
	if byMonth && !byDay {
		sums = sumMonths(sums)
	}
	for _, r := range sums {
		row := usageRow{
			r.User, r.Model, r.Host, r.Day, "",
			hourWords(r.Held), "-", waitWords(r.Waited), hourWords(r.Free),
			hours(r.Held), hours(r.Measured), hours(r.Worked), hours(r.Waited), hours(r.Free),
			hourWords(r.Idle), hours(r.Idle), missing,
		}
		if byMonth {
			row.Month = monthOf(r.Day)
		}
		if row.MeasuredHours > 0 {
			row.AtWork = fmt.Sprintf("%.0f%%", 100*r.Worked/r.Measured)
		}
		if slices.Contains(groups, "User") { // free time has no user, and has a row of its own
			row.User = cmp.Or(row.User, "(free)")
			if r.User == "" {
				row.Hours, row.Waited, row.Asleep = row.Free, "-", "-"
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// sumMonths adds up the days of each month, under its first day.
func sumMonths(days []protocol.UsageRow) []protocol.UsageRow {
	sums := protocol.UsageSums{}
	for _, r := range days {
		r.Day = monthOf(r.Day) + "-01"
		sums.Add(r)
	}
	return sums.Rows()
}

func monthOf(day string) string { return day[:min(len(day), len("2006-01"))] }

// ListHosts returns the names of the hosts that a sum lacks.
func ListHosts(missing []protocol.MissingUsage) (names []string) {
	for _, m := range missing {
		names = append(names, m.Host)
	}
	return names
}

func hours(seconds float64) float64 { return math.Round(max(0, seconds)/3600*1e4) / 1e4 }

func hourWords(seconds float64) string {
	switch h := seconds / 3600; {
	case h == 0 || h >= 9.95:
		return fmt.Sprintf("%.0f", h)
	case h >= 0.995:
		return fmt.Sprintf("%.1f", h)
	case h >= 0.005:
		return fmt.Sprintf("%.2f", h)
	}
	return "<0.01"
}

func waitWords(seconds float64) string {
	switch {
	case seconds == 0:
		return "0"
	case seconds < 59.5:
		return fmt.Sprintf("%.0fs", seconds)
	case seconds < 59.5*60:
		return fmt.Sprintf("%.0fm", seconds/60)
	}
	return strings.TrimSuffix(hourWords(max(seconds, 3600)), ".0") + "h"
}

// writeCSV writes the rows with numbers that can be added up.
func writeCSV(w io.Writer, groups []string, rows []usageRow) error {
	records := [][]string{strings.Fields(strings.ToLower(strings.Join(groups, " ")) + " held_hours measured_hours worked_hours waited_hours free_hours asleep_hours")}
	for _, r := range rows {
		var record []string
		for _, field := range groups {
			record = append(record, table.AsText(map[string]string{"User": r.User, "Model": r.Model, "Host": r.Host, "Day": r.Day, "Month": r.Month}[field]))
		}
		for _, n := range []float64{r.HeldHours, r.MeasuredHours, r.WorkedHours, r.WaitedHours, r.FreeHours, r.AsleepHours} {
			record = append(record, strconv.FormatFloat(n, 'f', 4, 64))
		}
		records = append(records, record)
	}
	return csv.NewWriter(w).WriteAll(records)
}
