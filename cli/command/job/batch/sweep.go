package batch

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"ddocker/protocol"
)

// Point is the values of one member of a sweep. All points of a sweep have the same names.
type Point struct {
	Index         int // from 1; 0 for the one point of a job that is no sweep
	Names, Values []string
}

var (
	valueName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]*$`)
	// listItem matches the first item of a list, in double quotes or without them, and the comma after it.
	listItem = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")*)"\s*|([^,]*))(,|$)`)
	// wholeRange matches FIRST..LAST and FIRST..LAST..STEP; anyRange also what is only meant as a range.
	wholeRange = regexp.MustCompile(`^(-?\d{1,15})\.\.(-?\d{1,15})(?:\.\.0*([1-9]\d{0,14}))?$`)
	anyRange   = regexp.MustCompile(`^-?\d[\d.eE+-]*\.\.[\d.eE+-]*$`)

	errTooMany = fmt.Errorf("a job has at most %d members: split the sweep into several jobs", protocol.MaxMembers)
)

// Expand returns all combinations of the runs of a file, which may be nil, and the arguments of --each, such as
// "lr=1e-3,3e-4" and "seed=1..3". The values of the last argument change fastest. Without any values there is one point.
func Expand(runs []Point, arguments []string) ([]Point, error) {
	if len(arguments) > maxColumns {
		return nil, fmt.Errorf("--each is given %d times, and the values of a member can have %d bytes: put them into files", len(arguments), protocol.MaxValues)
	}
	points := runs
	if runs == nil {
		points = []Point{{}}
	}
	for _, argument := range arguments {
		name, list, ok := strings.Cut(argument, "=")
		switch {
		case !ok || !valueName.MatchString(name) || list == "":
			return nil, fmt.Errorf("invalid --each %q: write a name and its values, such as lr=1e-3,3e-4 or seed=1..5", argument)
		case runs != nil && slices.Contains(runs[0].Names, name):
			return nil, fmt.Errorf("--each %s is also a column of --runs: give its values in one place", name)
		case slices.Contains(points[0].Names, name):
			return nil, fmt.Errorf("--each %s is given twice: list all its values in one --each", name)
		}
		values, err := parseValues(list)
		if err == nil && len(values)*len(points) > protocol.MaxMembers {
			err = errTooMany
		}
		if err != nil {
			return nil, fmt.Errorf("--each %s: %w", name, err)
		}
		var next []Point
		for _, p := range points {
			for _, value := range values {
				next = append(next, Point{len(next) + 1, append(slices.Clip(p.Names), name), append(slices.Clip(p.Values), value)})
			}
		}
		points = next
	}
	for _, p := range points {
		if len(p.String()) > protocol.MaxValues {
			return nil, fmt.Errorf("the values of member %d have more than %d bytes: put them into files, and list the files' names", p.Index, protocol.MaxValues)
		}
	}
	return points, nil
}

// parseValues reads values and ranges that are separated by commas. A value in double quotes is taken as it is.
func parseValues(list string) (values []string, err error) {
	if !utf8.ValidString(list) || strings.ContainsFunc(list, unicode.IsControl) {
		return nil, errors.New("the values have a line break or another control character: separate them by commas, or give such text to --runs as JSON lines")
	}
	for more := true; more; {
		m := listItem.FindStringSubmatch(list) // it matches every text
		item := strings.TrimSpace(m[2])
		isQuoted := item == "" && strings.Contains(m[0], `"`)
		list, more = list[len(m[0]):], m[3] == ","
		switch ends := wholeRange.FindStringSubmatch(item); {
		case isQuoted:
			values = append(values, strings.ReplaceAll(m[1], `""`, `"`))
		case item == "":
			return nil, errors.New(`a value is empty: remove a comma, or write "" and keep the shell from removing it, as in --each 'amp=--amp,""'`)
		case isCut(item):
			return nil, fmt.Errorf(`the value %s is not complete: put a value with commas in double quotes, as in 'sizes="[2,4]","[4,8]"'`, item)
		case ends != nil:
			values = appendRange(values, ends[1], ends[2], ends[3])
		case anyRange.MatchString(item):
			return nil, fmt.Errorf("%s is not a range of whole numbers such as 1..5 or 0..100..10: list the values with commas", item)
		default:
			values = append(values, item)
		}
		if len(values) > protocol.MaxMembers {
			return nil, errTooMany
		}
	}
	return values, nil
}

// isCut reports whether a value leaves a bracket or a quotation open, as the first part of a value with commas does.
func isCut(value string) bool {
	if value[0] == '"' || value[0] == '\'' && strings.Count(value, "'") == 1 {
		return true
	}
	return slices.ContainsFunc([][2]string{{"[", "]"}, {"(", ")"}, {"{", "}"}, {"“", "”"}}, func(pair [2]string) bool {
		return strings.Count(value, pair[0]) > strings.Count(value, pair[1])
	})
}

// appendRange counts up or down as a shell does, and keeps leading zeros. It stops when there are too many values.
func appendRange(values []string, first, last, by string) []string {
	from, _ := strconv.ParseInt(first, 10, 64) // wholeRange has checked them
	to, _ := strconv.ParseInt(last, 10, 64)
	step, _ := strconv.ParseInt(by, 10, 64)
	if step = max(step, 1); to < from {
		step = -step
	}
	width := 0
	if len(first) > 1 && first[0] == '0' || len(last) > 1 && last[0] == '0' {
		width = max(len(first), len(last))
	}
	for n := from; min(from, to) <= n && n <= max(from, to) && len(values) <= protocol.MaxMembers; n += step {
		values = append(values, fmt.Sprintf("%0*d", width, n))
	}
	return values
}

// String returns the values as protocol.LabelJobValues has them: "lr=1e-3 seed=1".
func (p Point) String() string {
	pairs := make([]string, len(p.Names))
	for i, value := range p.Values {
		if value == "" || strings.ContainsAny(value, ` "`) || hasControl(value) {
			value = strconv.Quote(value)
		}
		pairs[i] = p.Names[i] + "=" + value
	}
	return strings.Join(pairs, " ")
}
