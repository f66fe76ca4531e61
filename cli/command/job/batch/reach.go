package batch

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/protocol"
)

// A value reaches the program in the place of {name}, as a variable, or by the member's number. The client cannot see what an image
// reads, so it refuses a value that nothing reads only if there is a further sign of a mistake.

var (
	// manyOptions matches a value with several arguments.
	manyOptions = regexp.MustCompile(`^--?[A-Za-z][\w.-]* \S`)
	// ownBraces matches a text after which braces belong to an inline program, an f-string or a template.
	ownBraces = regexp.MustCompile(`\b([gm]?awk|[jy]q|perl|ruby|node|xargs|parallel|Rscript -e|python[\d.]* -c) |(\bf"[^"]*|\bf'[^']*|[{%@^])$`)
	// onlyCounts matches the name of a value that asks for equal members, as in worker=1..4.
	onlyCounts = regexp.MustCompile(`(?i)^(worker|agent|rep|repeat|repetition|replica|copy|run|trial)s?$`)
	// valueVariable matches a variable that [protocol.ValueVariable] could return.
	valueVariable = regexp.MustCompile(`DDOCKER_VALUE_\w+`)
)

// CheckValues refuses members that would all run the same task although their values differ. It warns of what is only doubtful.
func (t Template) CheckValues(points []Point, l Launch) (warnings []string, err error) {
	names, used := points[0].Names, t.ListPlaceholders()
	if len(names) == 0 && l.isArray && !sets(t.Config.Env, taskVariable) && !strings.Contains(l.shell, taskVariable+"=") {
		return nil, errors.New("#SBATCH --array is not read, so only one task would run: add --each i=FIRST..LAST, or -e " + taskVariable + "=N for one task")
	}

	command := strings.Join(slices.Concat(t.Config.Entrypoint, t.Config.Cmd), " ")
	unknown := slices.DeleteFunc(slices.Clone(used), func(name string) bool { return slices.Contains(names, name) })
	stray := slices.DeleteFunc(slices.Clone(unknown), func(name string) bool { return isProgramText(command, name) })
	for _, name := range stray {
		warnings = append(warnings, fmt.Sprintf("{%s} has no values from --each or --runs, so it stays as it is", name))
	}

	for at, name := range names {
		variable := protocol.ValueVariable(name)
		if same := slices.IndexFunc(names[:at], func(other string) bool { return protocol.ValueVariable(other) == variable }); same >= 0 {
			return nil, fmt.Errorf("%s and %s have the same variable, $%s: rename one of them", names[same], name, variable)
		}
		several := slices.IndexFunc(points, func(p Point) bool { return manyOptions.MatchString(p.Values[at]) })
		if several >= 0 && slices.Contains(t.Config.Cmd, "{"+name+"}") {
			warnings = append(warnings, fmt.Sprintf("%q reaches the program as one argument. To split it, run the command with sh -c '…'", points[several].Values[at]))
		}

		reader := regexp.MustCompile(variable + `\b|DDOCKER_VALUE_\W|DDOCKER_JOB_(INDEX|MEMBER)\b|` + taskVariable)
		if slices.Contains(used, name) || reader.MatchString(l.shell+l.python+strings.Join(t.Config.Env, " ")) {
			continue
		}

		sign := findMisspelled(name, names, unknown, l.shell)
		scriptRepeats := l.hasScript && !onlyCounts.MatchString(name) && repeatsTasks(points, at, used)
		isSuspect := len(stray) > 0 || scriptRepeats
		if sign == "" && isSuspect && !l.sends(reader) {
			sign = "no sent file reads $" + variable
			if len(stray) > 0 {
				sign = "{" + stray[0] + "} has no values"
			}
		}
		if sign != "" {
			return nil, fmt.Errorf("the values of %s would not reach the program: the command has no {%[1]s}, and %s. Write {%[1]s} where the value belongs. "+
				"If the program finds it by itself, add -e %[3]s={%[1]s}", name, sign, variable)
		}
		warnings = append(warnings, fmt.Sprintf("{%s} does not appear in the command or the flags, so the members get its value only as $%s", name, variable))
	}

	first := map[string]int{}
	for _, p := range points {
		if index, seen := first[p.String()]; seen && len(names) > 0 {
			return append(warnings, fmt.Sprintf("members %d and %d have the same values: %s", index, p.Index, p)), nil
		}
		first[p.String()] = p.Index
	}
	return warnings, nil
}

// OnlyCounts reports whether the name of a value says that its members are meant to be equal, such as rep.
func OnlyCounts(name string) bool { return onlyCounts.MatchString(name) }

// isProgramText reports whether a name in braces is more likely a part of an inline program than a placeholder.
func isProgramText(command, name string) bool {
	before, _, found := strings.Cut(command, "{"+name+"}")
	return found && (name == "print" || ownBraces.MatchString(before))
}

// findMisspelled describes what a command or its scripts have in the place of {name}, or returns "". Unknown has the names in braces
// that are not among the sweep's names.
func findMisspelled(name string, names, unknown []string, shell string) string {
	letters := func(word string) []rune {
		return slices.Sorted(slices.Values([]rune(wordMarks.Replace(strings.ToLower(word)))))
	}
	for _, other := range unknown {
		if slices.Equal(letters(other), letters(name)) {
			return "{" + other + "} has no values"
		}
	}
	for _, variable := range valueVariable.FindAllString(shell, -1) {
		if !slices.ContainsFunc(names, func(other string) bool { return protocol.ValueVariable(other) == variable }) {
			return "$" + variable + " is not set"
		}
	}

	word := regexp.QuoteMeta(name)
	if regexp.MustCompile(`(?i)(^|[\s;('"])` + word + `( *=[^${]|=\$\(| in )|\bread [^;\n]*\b` + word + `\b`).MatchString(shell) { // the shell's own variable
		return ""
	}
	if found := regexp.MustCompile(`(?i)\$` + word + `\b|\$?\{ *` + word + ` *(:[^{}]*)?\}`).FindString(shell); found != "" {
		return found + " is not replaced"
	}
	return ""
}

// repeatsTasks reports whether two members differ in the value at an index, but in no used one.
func repeatsTasks(points []Point, at int, used []string) bool {
	values := map[string]string{} // by task
	for _, p := range points {
		task := ""
		for i, name := range p.Names {
			if slices.Contains(used, name) {
				task += strconv.Quote(p.Values[i])
			}
		}
		if other, isKnown := values[task]; isKnown && other != p.Values[at] {
			return true
		}
		values[task] = p.Values[at]
	}
	return false
}
