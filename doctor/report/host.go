package report

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"ddocker/machine/engine"
	"ddocker/machine/engine/survey"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// Together these stay below the time that a client waits.
const (
	versionTime = 4 * time.Second
	nvmlTime    = 18 * time.Second
)

// filePatterns name the files of a report. Docker's and ddocker's own settings files are left out: they can hold tokens.
var filePatterns = []string{
	"/etc/os-release", "/proc/sys/kernel/osrelease", "/sys/module/nvidia/version", "/proc/self/cgroup",
	"/etc/nvidia-container-runtime/config.toml", "/etc/cdi/nvidia*", "/var/run/cdi/nvidia*",
}

// Host is the machine on which this process runs.
type Host struct {
	Name, Version, DataDir string
	Engine                 *engine.Engine
	GPUs                   []gpu.GPU // the agent's latest reading, if it runs
}

// Gather returns what can be read, and names the rest.
func (h Host) Gather(ctx context.Context) protocol.HostReport {
	r := protocol.HostReport{
		Name: h.Name, Files: map[string][]string{},
		Versions: map[string]string{"ddocker": h.Version, "go": runtime.Version() + " " + runtime.GOARCH},
	}
	note := func(what string, err error) {
		if err != nil {
			r.Missing = append(r.Missing, what+": "+err.Error())
		}
	}
	soon, cancel := context.WithTimeout(ctx, versionTime)
	defer cancel()
	if text, err := output(soon, "nvidia-ctk", "--version"); err == nil { // the checks report a missing toolkit
		r.Versions["nvidia-ctk"], _, _ = strings.Cut(string(text), "\n")
	}
	versions, err := survey.ListVersions(soon, h.Engine)
	maps.Copy(r.Versions, versions)
	note("Docker's versions", err)

	for _, path := range h.listFiles() {
		r.Files[path], err = readLines(path)
		note("a file", err)
	}
	r.NVML, err = recordNVML(ctx)
	note("NVML's answers", err)
	r.Log, err = readLog(h.DataDir)
	note("the agent's log", err)
	return r
}

func (h Host) listFiles() (paths []string) {
	patterns := slices.Clone(filePatterns)
	for _, g := range h.GPUs {
		for _, p := range g.Processes {
			patterns = append(patterns, fmt.Sprintf("/proc/%d/cgroup", p.PID)) // decides to which container the process belongs
		}
	}
	for _, pattern := range patterns {
		found, _ := filepath.Glob(pattern) // fails only for a bad pattern
		paths = append(paths, found...)
	}
	return paths
}

// recordNVML also returns the answers that came before a crash or a hang.
func recordNVML(ctx context.Context) (answers []protocol.NVMLAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, nvmlTime)
	defer cancel()
	text, err := output(ctx, "/proc/self/exe", gpu.RecordCommand)
	for line := range bytes.Lines(text) {
		var answer protocol.NVMLAnswer
		if json.Unmarshal(line, &answer) == nil {
			answers = append(answers, answer)
		} else if err != nil {
			return answers, fmt.Errorf("%w: %s", err, bytes.TrimSpace(line))
		}
	}
	return answers, err
}

// output returns both outputs of a program. It returns when ctx ends, even if the process is stuck in a driver.
func output(ctx context.Context, program string, args ...string) ([]byte, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer context.AfterFunc(ctx, func() { r.Close() })()
	ended := make(chan error, 1)
	go func() {
		defer w.Close()
		child := exec.CommandContext(ctx, program, args...)
		child.Stdout, child.Stderr = w, w
		ended <- child.Run()
	}()
	text, _ := io.ReadAll(io.LimitReader(r, 4<<20)) // fails only when ctx ends
	select {
	case err = <-ended:
		return text, err
	case <-ctx.Done():
		return text, ctx.Err()
	}
}
