package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/shlex"

	"ddocker/agent/link"
)

// agentSettings are those of this machine's agent, for a command that runs without the agent. Empty fields mean the default.
type agentSettings struct{ name, dataDir, socket, engine string }

// findSettings returns the settings of the agent whose data is in dataDir, which may be empty. After an error, they lack what the
// unit says.
func findSettings(dataDir string) (agentSettings, error) {
	dataDir = cmp.Or(dataDir, os.Getenv("DDOCKER_DATA_DIR"))
	shown, err := showUnit()
	settings := chooseSettings(dataDir, os.Getenv, parseUnit(shown, os.ReadFile), parseUnit("", os.ReadFile))
	if err != nil {
		return settings, fmt.Errorf("ask systemd for the agent's settings: %w", err)
	}
	return settings, nil
}

// chooseSettings prefers the caller's variables to the unit's. If dataDir belongs to another agent, only the defaults file counts.
func chooseSettings(dataDir string, getenv func(string) string, unit, defaults map[string]string) agentSettings {
	unitDir := cmp.Or(unit["DDOCKER_DATA_DIR"], systemDataDir)
	if isOtherAgent := dataDir != "" && filepath.Clean(dataDir) != filepath.Clean(unitDir); isOtherAgent {
		unit = defaults
	}
	get := func(name string) string { return cmp.Or(getenv(name), unit[name]) }

	// The caller's DOCKER_HOST comes last, because it may be meant for their docker.
	engine := cmp.Or(get("DDOCKER_DOCKER_HOST"), unit["DOCKER_HOST"], getenv("DOCKER_HOST"))
	if strings.HasSuffix(engine, "/ddocker.sock") { // that is the cluster
		engine = ""
	}
	return agentSettings{name: get("DDOCKER_NAME"), dataDir: cmp.Or(dataDir, unit["DDOCKER_DATA_DIR"]), socket: get("DDOCKER_SOCKET"), engine: engine}
}

// showUnit returns the properties with which systemd starts the agent. Users other than root get none: they may run their own agent.
func showUnit() (string, error) {
	if os.Geteuid() != 0 || !link.FileExists("/run/systemd", "system") {
		return "", nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second) // the removal of a package does not try again
	defer cancel()
	shown, err := exec.CommandContext(ctx, "systemctl", "show", "-p", "Environment,EnvironmentFiles,ExecStart", "ddocker.service").Output()
	return string(shown), err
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
