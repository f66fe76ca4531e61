package options

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/google/shlex"
)

// Variables returns the value of a variable for the user who creates a container. If plain is true,
// the value only goes into the container's environment, where a variable that is not set is empty.
// ok is false if there is no value that may be used here.
type Variables func(name string, plain bool) (value string, ok bool)

// ExampleValue returns example values, for checking lines before a container is created.
func ExampleValue(name string, _ bool) (string, bool) {
	switch name {
	case "HOME", "PWD":
		return "/home/user", true
	case "USER", "LOGNAME":
		return "user", true
	}
	return "1000", true
}

// commands replaces common shell commands for the user's identity by variables with the same value.
var commands = strings.NewReplacer(
	"$(id -u)", "$UID", "$(id -g)", "$GID", "$(id -un)", "$USER", "$(whoami)", "$USER", "$(pwd)", "$PWD", "$(hostname)", "$HOSTNAME",
	"`id -u`", "$UID", "`id -g`", "$GID", "`id -un`", "$USER", "`whoami`", "$USER", "`pwd`", "$PWD", "`hostname`", "$HOSTNAME",
)

var (
	variable = regexp.MustCompile(`\$(?:([A-Za-z_][A-Za-z0-9_]*)|\{([A-Za-z_][A-Za-z0-9_]*)(?::?-([^}]*))?\})`)
	// envFlag matches a flag for the container's environment. The variable is in the same word or
	// in the next one.
	envFlag = regexp.MustCompile(`^(-e|--env$|--env=)`)
)

// UsesVariables reports whether the lines may have a different meaning for each user.
func UsesVariables(lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.ContainsAny(line, "$`~") })
}

// noVariable temporarily replaces an escaped dollar sign, which does not start a variable.
const noVariable = "\uE000"

// words splits a line like a shell does, and replaces its variables with the values of the user who
// creates the container. before is the last word of the previous line if that line continues here,
// or "".
func words(line, before string, variables Variables) ([]string, error) {
	if !strings.ContainsAny(line, "$`~\\\"'#"+noVariable) { // most lines: shlex takes 4 KiB for each
		return strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '\r' || r == '\n' }), nil
	}
	line = commands.Replace(strings.ReplaceAll(line, `\$`, noVariable))
	if strings.Contains(line, "$(") || strings.Contains(line, "`") {
		return nil, fmt.Errorf("%q contains a command, but no shell runs it: only $(id -u), $(id -g), $(whoami), $(pwd) and $(hostname) are replaced", line)
	}
	list, err := shlex.Split(line)
	if err != nil {
		return nil, fmt.Errorf("split %q into words: %w", line, err)
	}
	for i, word := range list {
		plain := envFlag.MatchString(word) || before == "-e" || before == "--env"
		before = word
		if rest, home := strings.CutPrefix(word, "~"); home && (rest == "" || rest[0] == '/' || rest[0] == ':') {
			word = "$HOME" + rest
		}
		var unknown error
		word = variable.ReplaceAllStringFunc(word, func(found string) string {
			parts := variable.FindStringSubmatch(found)
			name := parts[1] + parts[2]
			value, ok := variables(name, plain)
			switch {
			case ok && value != "" || plain && parts[3] == "":
				return value
			case parts[3] != "":
				return parts[3]
			}
			if unknown == nil {
				unknown = fmt.Errorf("the value of $%s in %q is not known for the user who creates the container", name, line)
			}
			return ""
		})
		if unknown != nil {
			return nil, unknown
		}
		list[i] = strings.ReplaceAll(word, noVariable, "$")
	}
	return list, nil
}
