package jobs

import (
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/moby/moby/api/types/container"

	"ddocker/protocol"
)

// Point is one combination of the values of a sweep.
type Point struct {
	Index         int // from 1; 0 for the one point of a job that is no sweep
	Names, Values []string
}

var (
	valueName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]*$`)
	// wholeRange matches FIRST..LAST and FIRST..LAST..STEP; anyRange also what is only meant as a range.
	wholeRange = regexp.MustCompile(`^(-?\d{1,15})\.\.(-?\d{1,15})(?:\.\.0*([1-9]\d{0,14}))?$`)
	anyRange   = regexp.MustCompile(`^-?\d[\d.eE+-]*\.\.[\d.eE+-]*$`)

	errTooMany = fmt.Errorf("a job has at most %d members: split the sweep into several jobs", protocol.MaxMembers)
)

// Expand returns all combinations of the arguments of --each, such as "lr=1e-3,3e-4" and "seed=1..3". The values of the
// last argument change fastest. Without arguments there is one point.
func Expand(arguments []string) ([]Point, error) {
	points := []Point{{}}
	for _, argument := range arguments {
		name, list, ok := strings.Cut(argument, "=")
		if !ok || !valueName.MatchString(name) || list == "" {
			return nil, fmt.Errorf("invalid --each %q: write a name and its values, such as lr=1e-3,3e-4 or seed=1..5", argument)
		}
		if slices.Contains(points[0].Names, name) {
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
	if slices.ContainsFunc(points, func(p Point) bool { return len(p.String()) > protocol.MaxValues }) {
		return nil, fmt.Errorf("--each: the values of one member have more than %d bytes: put them into files, and list the files' names", protocol.MaxValues)
	}
	return points, nil
}

// parseValues reads values and ranges that are separated by commas. A value in double quotes may have commas.
func parseValues(list string) (values []string, err error) {
	if !utf8.ValidString(list) || strings.ContainsFunc(list, unicode.IsControl) {
		return nil, errors.New("the values have a line break or another control character: separate them by commas")
	}
	in := csv.NewReader(strings.NewReader(list))
	in.LazyQuotes, in.TrimLeadingSpace = true, true
	items, err := in.Read()
	if err != nil {
		return nil, err
	}
	for _, item := range items {
		switch ends := wholeRange.FindStringSubmatch(item); {
		case item == "":
			return nil, errors.New("a value is empty")
		case opensBracket(item) && !strings.Contains(list, `"`+item):
			return nil, fmt.Errorf(`a comma has cut the value %s: put a value with commas in double quotes, as in 'sizes="[2,4]","[4,8]"'`, item)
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

// opensBracket reports whether a value leaves a bracket open, as the first part of a list does.
func opensBracket(value string) bool {
	return slices.ContainsFunc([]string{"[]", "()", "{}"}, func(pair string) bool {
		return strings.Count(value, pair[:1]) > strings.Count(value, pair[1:])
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
		if strings.ContainsAny(value, ` "`) {
			value = strconv.Quote(value)
		}
		pairs[i] = p.Names[i] + "=" + value
	}
	return strings.Join(pairs, " ")
}

// placeholder matches {name}, and the ${name} of a shell.
var placeholder = regexp.MustCompile(`\$?\{[A-Za-z_][A-Za-z0-9_.-]*\}`)

// Fill returns copies in which the point's values take the place of {name}: in the command, the entrypoint, variables,
// labels, mounts, the working directory and the host name. The variables named in secrets stay as they are, and so do
// ${name} and other text in braces. Unused has the point's names that occur nowhere.
func (p Point) Fill(c container.Config, h container.HostConfig, secrets []string) (_ *container.Config, _ *container.HostConfig, unused []string) {
	unused = slices.Clone(p.Names)
	fill := func(text string) string {
		return placeholder.ReplaceAllStringFunc(text, func(found string) string {
			at := slices.Index(p.Names, found[1:len(found)-1])
			if at < 0 {
				return found
			}
			unused = slices.DeleteFunc(unused, func(name string) bool { return name == p.Names[at] })
			return p.Values[at]
		})
	}
	for _, list := range []*[]string{&c.Cmd, &c.Entrypoint, &c.Env, &h.Binds} {
		*list = slices.Clone(*list)
		for i, text := range *list {
			if name, _, _ := strings.Cut(text, "="); list != &c.Env || !slices.Contains(secrets, name) {
				(*list)[i] = fill(text)
			}
		}
	}
	c.WorkingDir, c.Hostname, c.Labels, h.Mounts = fill(c.WorkingDir), fill(c.Hostname), maps.Clone(c.Labels), slices.Clone(h.Mounts)
	for key, value := range c.Labels {
		c.Labels[key] = fill(value)
	}
	for i, m := range h.Mounts {
		h.Mounts[i].Source, h.Mounts[i].Target = fill(m.Source), fill(m.Target)
	}
	return &c, &h, unused
}
