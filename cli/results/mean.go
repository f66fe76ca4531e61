package results

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ddocker/cli/console"
	"ddocker/protocol"
)

// How many digits a mean and a spread have. More would show the errors of floating point.
const (
	meanDigits   = 12
	spreadDigits = 6
)

// What a row's state calls the members that are done, and yet in no mean.
const (
	stateUnread protocol.JobState = "unread"
	stateSilent protocol.JobState = "without results"
)

// fold replaces the rows that differ only in the settings with these titles by one row with their means.
func (t *Table) fold(titles []string, describe func(protocol.JobState) string) error {
	var folded []Key
	for _, title := range titles {
		c, exists := t.Find(title)
		if exists && c.Kind == Metric { // a program often prints its seed
			c, exists = t.findSetting(title)
		}
		if !exists || !c.Kind.IsSetting() {
			choice := cmp.Or(strings.Join(t.ListTitles(Kind.IsSetting), ", "), "nothing that the table knows")
			return fmt.Errorf("there is no setting %q to take the mean over: the members differ in %s", title, choice)
		}
		if c.Kind == Argument && len(listDistinct(listLaterWords(t.ListCells(c.Key)))) > 1 {
			return fmt.Errorf("the numbers after the first one in the column %q differ, too, and may be other arguments: write --%s=VALUE in the commands", title, c.Name)
		}
		folded = append(folded, c.Key)
	}

	var settings, metrics, results []Key
	for _, c := range t.Columns {
		if c.Kind.IsSetting() && !slices.Contains(folded, c.Key) {
			settings = append(settings, c.Key)
		} else if c.Kind == Metric {
			metrics, results = append(metrics, c.Key), append(results, c.Key, Key{Spread, c.Name})
		}
	}

	t.NoteAbsent()
	groups := groupRepeats(joinRanks(t.Rows), settings)
	t.Rows = nil
	for _, group := range groups {
		row := t.foldGroup(group, settings, metrics, describe)
		row.IsPartial = row.IsPartial || mayLackAbsent(group, groups)
		t.Rows = append(t.Rows, row)
	}
	t.noteTwins(groups, folded)
	t.setColumns(slices.Concat([]Key{{Kind: Name}}, settings, []Key{{Kind: State}, {Kind: Count}}, results))
	return nil
}

// mayLackAbsent reports whether a group is smaller than another, and has members of a job that lacks some.
func mayLackAbsent(group []*Row, groups [][]*Row) bool {
	isSmaller := slices.ContainsFunc(groups, func(other []*Row) bool { return len(other) > len(group) })
	return isSmaller && slices.ContainsFunc(group, func(r *Row) bool { return len(r.Job.Removed)+r.Job.Missing > 0 })
}

func listLaterWords(cells []string) (later []string) {
	for _, cell := range cells {
		_, rest, _ := strings.Cut(cell, " ")
		later = append(later, "+"+rest)
	}
	return later
}

// findSetting returns the setting with a name, whatever its title is.
func (t *Table) findSetting(name string) (c Column, exists bool) {
	for _, c := range t.Columns {
		if c.Kind.IsSetting() && strings.EqualFold(c.Name, name) {
			return c, true
		}
	}
	return c, false
}

// joinRanks leaves one row of each job on several hosts, whose ranks are one run: the first with results, in the job's state.
func joinRanks(rows []*Row) (runs []*Row) {
	for _, r := range rows {
		if r.Job.Nodes == 0 {
			runs = append(runs, r)
			continue
		}

		rank := *r.Member
		rank.State = cmp.Or(r.Job.State, rank.State) // a job that stands for a single rank has no state
		r.Member = &rank
		at := slices.IndexFunc(runs, func(run *Row) bool { return run.Job.Name == r.Job.Name })
		if at < 0 {
			runs = append(runs, r)
		} else if first := runs[at].Member; !first.IsUnread && len(first.Metrics) == 0 && len(rank.Metrics) > 0 {
			runs[at] = r
		}
	}
	return runs
}

// groupRepeats returns the rows that agree in all settings, in their order. What is unknown is the same only within one job.
func groupRepeats(rows []*Row, settings []Key) (groups [][]*Row) {
	identify := func(r *Row) (all, swept string) {
		for _, k := range settings {
			all += strconv.Quote(cmp.Or(r.templates[k], r.cells[k]))
		}
		if r.lacksRecord || r.hidesVariables || r.hidesCommand {
			all += r.Job.Name
		}

		for name, value := range protocol.ParseValues(r.Member.Values) {
			if slices.Contains(settings, Key{Value, name}) {
				swept += strconv.Quote(value)
			}
		}
		return all, swept + r.Job.Name
	}

	// A member without a record goes with its siblings, whose mean then shows that it lacks one.
	ofSiblings := map[string]string{}
	for _, r := range rows {
		if all, swept := identify(r); !r.lacksRecord {
			ofSiblings[swept] = all
		}
	}

	places := map[string]int{}
	for _, r := range rows {
		all, swept := identify(r)
		if r.lacksRecord {
			all = cmp.Or(ofSiblings[swept], all)
		}
		if _, exists := places[all]; !exists {
			places[all], groups = len(groups), append(groups, nil)
		}
		groups[places[all]] = append(groups[places[all]], r)
	}
	return groups
}

// judge returns [protocol.JobDone] if a row counts in a mean. The last line of a member that has not succeeded is no result.
func (r *Row) judge() protocol.JobState {
	switch m := r.Member; {
	case m.State != protocol.JobDone:
		return m.State
	case m.IsUnread, r.lacksRecord:
		return stateUnread
	case len(m.Metrics) == 0:
		return stateSilent
	}
	return protocol.JobDone
}

func (t *Table) foldGroup(group []*Row, settings, metrics []Key, describe func(protocol.JobState) string) *Row {
	row := &Row{Job: group[0].Job, Member: group[0].Member, cells: map[Key]string{}}
	for _, r := range group {
		row.Members = append(row.Members, r.Member.Name)
	}
	counted := slices.DeleteFunc(slices.Clone(group), func(r *Row) bool { return r.judge() != protocol.JobDone })
	row.Counted, row.IsPartial = len(counted), len(counted) < len(group)
	row.cells[Key{Kind: Name}] = strings.Join(row.Members, ",")
	row.cells[Key{Kind: State}] = describeGroup(group, describe)
	row.cells[Key{Kind: Count}] = strconv.Itoa(row.Counted)

	known := slices.DeleteFunc(slices.Clone(group), func(r *Row) bool { return r.lacksRecord })
	if len(known) == 0 {
		known = group
	}
	for _, k := range settings {
		switch {
		case isHardware(k):
			row.cells[k] = strings.Join(listDistinct(listRaw(counted, k)), ", ")
		case varies(known, k):
			row.cells[k] = known[0].templates[k]
		default:
			row.cells[k] = known[0].cells[k]
		}
	}

	var uneven []string
	for _, k := range metrics {
		var numbers []float64
		for _, r := range counted {
			if number, has := ParseNumber(r.cells[k]); has {
				numbers = append(numbers, number)
			}
		}
		switch len(numbers) {
		case 0:
		case len(counted):
			row.cells[k], row.cells[Key{Spread, k.Name}] = summarize(numbers)
		default: // the row's N would be wrong for it
			uneven = append(uneven, k.Name)
		}
	}
	if len(uneven) > 0 {
		t.Notes = append(t.Notes, fmt.Sprintf("%s have no mean of %s, because only some of them have printed it",
			console.JoinFew(namesShown, row.Members), console.JoinFew(namesShown, uneven)))
	}
	return row
}

// describeGroup returns the state that all rows have, or else counts their states.
func describeGroup(group []*Row, describe func(protocol.JobState) string) string {
	counts := map[protocol.JobState]int{}
	for _, r := range group {
		counts[r.judge()]++
	}

	var parts []string
	for _, state := range []protocol.JobState{
		protocol.JobDone, protocol.JobFailed, protocol.JobStopped, protocol.JobIncomplete, protocol.JobRuns, protocol.JobWaits, stateUnread, stateSilent,
	} {
		switch counts[state] {
		case 0:
		case len(group):
			return describe(state)
		default:
			parts = append(parts, fmt.Sprint(counts[state], " ", describe(state)))
		}
	}
	return strings.Join(parts, ", ")
}

// summarize returns the mean of some numbers, and their sample's standard deviation if there are several. One NaN makes both NaN.
func summarize(numbers []float64) (mean, spread string) {
	n := float64(len(numbers))
	// Distances from the first number keep equal numbers exact.
	origin := numbers[0]
	if math.IsInf(origin, 0) {
		origin = 0
	}

	var shift, squares float64
	for _, number := range numbers {
		shift += (number - origin) / n
	}
	for _, number := range numbers {
		squares += (number - origin - shift) * (number - origin - shift)
	}

	if len(numbers) > 1 {
		spread = formatNumber(math.Sqrt(squares/(n-1)), spreadDigits)
	}
	return formatNumber(origin+shift, meanDigits), spread
}

// NoteAbsent names the jobs that lack members. Their values are gone, so no row can count them.
func (t *Table) NoteAbsent() {
	var jobs []string
	for _, r := range t.Rows {
		if len(r.Job.Removed)+r.Job.Missing > 0 {
			jobs = append(jobs, r.Job.Name)
		}
	}
	if len(jobs) > 0 {
		t.Notes = append(t.Notes, "the table lacks the members of "+console.JoinFew(namesShown, listDistinct(jobs))+" that were removed or never submitted")
	}
}

// noteTwins names two members of one mean that agree in the folded settings, too. They make the spread look smaller than it is.
func (t *Table) noteTwins(groups [][]*Row, folded []Key) {
	for _, group := range groups {
		first := map[string]string{}
		for _, r := range group {
			if r.judge() != protocol.JobDone {
				continue
			}

			var cells string
			for _, k := range folded {
				cells += strconv.Quote(r.cells[k])
			}
			if twin, exists := first[cells]; exists {
				t.Notes = append(t.Notes, fmt.Sprintf("%s and %s have the same %s, and both count in their mean", twin, r.Member.Name, folded[0].Name))
				return
			}
			first[cells] = r.Member.Name
		}
	}
}
