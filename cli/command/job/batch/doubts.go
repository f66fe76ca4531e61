package batch

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ddocker/protocol"
)

var (
	// otherRange matches a range as Slurm, a shell or Python writes it.
	otherRange = regexp.MustCompile(`^(?:(\d{1,6})[-–:](\d{1,6})(?:[:%]\d+)?|\{(\d+)\.\.(\d+)\})$`)
	// otherSteps matches a range as hydra writes it, or with a step as Slurm does.
	otherSteps = regexp.MustCompile(`^(range\(\d+\)|\d+\.\.\d+[:%]\d+)$`)
	// otherList matches numbers with something else than commas between them.
	otherList = regexp.MustCompile(`^-?\d[\d.e-]*([ ;]+-?\d[\d.e-]*)+$`)
	// splitNumber matches a list in which a comma is more likely a part of a number, as in 0,001 and 1,000.
	splitNumber = regexp.MustCompile(`(?:^|,)((?:0|[1-9]\d{0,2}),0\d+)(?:,|$)`)
	// manyOptions matches a value with several arguments.
	manyOptions = regexp.MustCompile(`^--?[A-Za-z][\w.-]* \S`)
)

// DoubtEach returns warnings for an argument of --each that is probably not meant as it is read.
func DoubtEach(argument string) (warnings []string) {
	name, list, _ := strings.Cut(argument, "=")
	if strings.Contains(list, `"`) { // the user knows how to quote
		return nil
	}
	if m := splitNumber.FindStringSubmatch(list); m != nil {
		warnings = append(warnings, fmt.Sprintf("--each %s: %s is two values. Write numbers with a decimal point, and without a comma", name, m[1]))
	}
	for item := range strings.SplitSeq(list, ",") {
		single := fmt.Sprintf("--each %s=%s is a single value", name, item)
		switch m := otherRange.FindStringSubmatch(item); {
		case m != nil:
			return append(warnings, fmt.Sprintf("%s. For a range, write %s=%s..%s", single, name, m[1]+m[3], m[2]+m[4]))
		case otherSteps.MatchString(item):
			return append(warnings, single+". Ranges look like 0..4 and 1..9..2")
		case otherList.MatchString(item):
			return append(warnings, single+". Separate values by commas")
		case strings.Contains(item, "*") && strings.ContainsAny(item, "./"):
			return append(warnings, single+": patterns are not expanded. List the files with commas, or in a file for --runs")
		}
	}
	return warnings
}

// Doubt returns warnings for values and placeholders that do not seem to fit each other.
func (t Template) Doubt(points []Point) (warnings []string) {
	names, used := points[0].Names, t.ListPlaceholders()
	command := strings.Join(slices.Concat(t.Config.Entrypoint, t.Config.Cmd), " ")
	for _, name := range used {
		if !slices.Contains(names, name) && !isProgramText(command, name) {
			warnings = append(warnings, fmt.Sprintf("{%s} has no values from --each or --runs, so it stays as it is", name))
		}
	}
	for at, name := range names {
		variable := protocol.ValueVariable(name)
		if !slices.Contains(used, name) && !strings.Contains(command, variable) {
			warnings = append(warnings, fmt.Sprintf("{%s} does not appear in the command or the flags, so the members get its value only as $%s", name, variable))
		}
		if same := slices.IndexFunc(names[:at], func(other string) bool { return protocol.ValueVariable(other) == variable }); same >= 0 {
			warnings = append(warnings, fmt.Sprintf("%s and %s have the same variable, $%s: rename one of them", names[same], name, variable))
		}
		several := slices.IndexFunc(points, func(p Point) bool { return manyOptions.MatchString(p.Values[at]) })
		if several >= 0 && slices.Contains(t.Config.Cmd, "{"+name+"}") {
			warnings = append(warnings, fmt.Sprintf("%q reaches the program as one argument. To split it, run the command with sh -c '…'", points[several].Values[at]))
		}
	}
	first := map[string]int{}
	for _, p := range points {
		if index, seen := first[p.String()]; seen && len(names) > 0 {
			return append(warnings, fmt.Sprintf("members %d and %d have the same values: %s", index, p.Index, p))
		}
		first[p.String()] = p.Index
	}
	return warnings
}

// isProgramText reports whether a name in braces is more likely a part of an inline program than a placeholder.
func isProgramText(command, name string) bool {
	before, _, found := strings.Cut(command, "{"+name+"}")
	return found && (name == "print" || formatString.MatchString(before))
}

// formatString matches a text that ends inside an f-string of Python, or after the first brace of a template.
var formatString = regexp.MustCompile(`(\bf"[^"]*|\bf'[^']*|\{)$`)
