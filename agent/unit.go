package agent

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/google/shlex"
)

// setting returns a variable as the agent's unit sets it, or else from the environment. Commands that run without the agent
// find its data, socket and engine in this way.
func setting(name string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	unit, _ := exec.CommandContext(ctx, "systemctl", "cat", "ddocker.service").Output() // systemd or the unit may be missing

	if value, ok := parseUnit(string(unit), os.ReadFile)[name]; ok {
		return value
	}
	return os.Getenv(name)
}

// parseUnit returns the variables that a unit with its drop-ins gives the agent. A flag such as --data-dir counts as its variable.
func parseUnit(unit string, readFile func(string) ([]byte, error)) map[string]string {
	lists := map[string][]string{"EnvironmentFile": {"/etc/default/ddocker"}} // also without a unit
	for _, line := range joinLines(unit) {
		key, value := cutAssignment(line)
		words, _ := shlex.Split(value) // systemd ignores a line with an open quote, too
		lists[key] = append(lists[key], words...)
		if value == "" {
			lists[key] = nil
		}
	}

	// Files override Environment, and flags override both.
	variables := map[string]string{}
	for _, assignment := range lists["Environment"] {
		name, value := cutAssignment(assignment)
		variables[name] = value
	}
	for _, path := range lists["EnvironmentFile"] {
		text, _ := readFile(strings.TrimPrefix(path, "-")) // it may be missing, or for root alone
		for _, line := range joinLines(string(text)) {
			name, value := cutAssignment(line)
			variables[name] = strings.Trim(value, `"'`)
		}
	}

	words := lists["ExecStart"]
	for i, word := range words {
		flag, isFlag := strings.CutPrefix(word, "--")
		flag, value, hasValue := strings.Cut(flag, "=")
		if !hasValue && i+1 < len(words) {
			value = words[i+1]
		}
		if isFlag {
			variables[variableOf(flag)] = os.Expand(value, func(name string) string { return variables[name] })
		}
	}
	return variables
}

// joinLines returns the lines of one of systemd's files without comments. A backslash at its end continues a line.
func joinLines(text string) []string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, ";") {
			kept.WriteString(line + "\n")
		}
	}
	return strings.Split(strings.ReplaceAll(kept.String(), "\\\n", " "), "\n")
}

func cutAssignment(line string) (name, value string) {
	name, value, _ = strings.Cut(line, "=")
	return strings.TrimSpace(name), strings.TrimSpace(value)
}
