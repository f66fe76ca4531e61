package agent

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/shlex"
)

// setting returns one of the agent's variables for a command that runs without the agent. The caller's own value comes first, and
// then that of the systemd unit, unless dataDir belongs to another agent. An empty dataDir stands for the unit's.
func setting(name, dataDir string) string {
	own := os.Getenv(name)
	if own != "" && name != "DOCKER_HOST" { // that one may be meant for the caller's docker
		return own
	}

	unit := parseUnit(showUnit(), os.ReadFile)
	unitDir := cmp.Or(unit["DDOCKER_DATA_DIR"], systemDataDir)
	if isOtherAgent := dataDir != "" && filepath.Clean(dataDir) != filepath.Clean(unitDir); isOtherAgent {
		return own
	}
	return cmp.Or(unit[name], own)
}

// showUnit returns the properties with which systemd starts the agent. Users other than root get none: they may run their own agent.
func showUnit() string {
	if os.Geteuid() != 0 {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	shown, _ := exec.CommandContext(ctx, "systemctl", "show", "-p", "Environment,EnvironmentFiles,ExecStart", "ddocker.service").Output() // systemd may be missing
	return string(shown)
}

// parseUnit returns the variables that a unit gives the agent. A flag such as --data-dir counts as its variable.
func parseUnit(shown string, readFile func(string) ([]byte, error)) map[string]string {
	variables := map[string]string{}
	assign := func(assignments []string) {
		for _, assignment := range assignments {
			name, value, _ := strings.Cut(assignment, "=")
			variables[strings.TrimSpace(name)] = strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}

	files, command := []string{"/etc/default/ddocker"}, "" // that file counts also without a unit
	for line := range strings.Lines(shown) {
		switch property, value, _ := strings.Cut(line, "="); property {
		case "Environment":
			assignments, _ := shlex.Split(value) // systemd has quoted them
			assign(assignments)
		case "EnvironmentFiles":
			path, _, _ := strings.Cut(value, " (ignore_errors=")
			files = append(files, path)
		case "ExecStart":
			command, _, _ = strings.Cut(value, " ; ignore_errors=")
		}
	}

	// Files override Environment.
	for _, path := range files {
		text, _ := readFile(path) // it may be missing, or for root alone
		assign(strings.Split(string(text), "\n"))
	}

	// Flags override both. systemd shows them without quotes, so a value lasts until the next flag.
	command = os.Expand(command, func(name string) string { return variables[name] })
	for _, flag := range strings.Split(command, " --")[1:] {
		if end := strings.IndexAny(flag, "= "); end > 0 {
			assign([]string{variableOf(flag[:end]) + "=" + flag[end+1:]})
		}
	}
	return variables
}
