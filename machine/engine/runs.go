package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Run is a container from one start to its end.
type Run struct {
	Container string // ID
	// AutoRemove says that the engine removes the container at its end.
	AutoRemove bool
	// HealthCheck is the command of its health check, as [Event.StartedCommand] returns it, or "".
	HealthCheck string

	counter string // the file with its CPU time; empty if none was found
	root    string // its files, as its first process sees them; empty likewise
	memory  memoryGroup
	pid     int // of its first process
}

// FindRun returns the present run of the container with this whole ID, or nil if it is gone or does not run. One that
// is paused runs.
func (e *Engine) FindRun(ctx context.Context, id string) (*Run, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	in, err := c.ContainerInspect(ctx, id)
	switch {
	case IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("inspect container %s: %w", id, err)
	case in.State == nil || !in.State.Running:
		return nil, nil
	}
	run := &Run{Container: id, AutoRemove: in.HostConfig != nil && in.HostConfig.AutoRemove, HealthCheck: healthCommand(in.Config)}
	if e.local {
		groups := string(process{e.root, in.State.Pid}.read("cgroup"))
		run.pid, run.counter = in.State.Pid, findCounter(e.root, groups, id)
		run.memory.dir, run.memory.unified = findGroup(e.root, groups, id, "memory")
	}
	if run.counter != "" { // so the process is the container's
		run.root = filepath.Join(e.root, "proc", strconv.Itoa(in.State.Pid), "root")
	}
	return run, nil
}

// CPUTime returns how much CPU time all processes of a run have used, also those that have ended. It reads one file
// of the kernel, and does not ask the engine.
func (e *Engine) CPUTime(r *Run) (time.Duration, error) {
	if e.cpuTime != nil {
		return e.cpuTime(r.Container)
	}
	if r.counter == "" {
		return 0, errors.New("its control group is hidden from the agent")
	}
	text, err := os.ReadFile(r.counter)
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(text), "\n")
	unit := time.Nanosecond
	if number, unified := strings.CutPrefix(line, "usage_usec "); unified {
		line, unit = number, time.Microsecond
	}
	used, err := strconv.ParseInt(line, 10, 64)
	return time.Duration(used) * unit, err
}

// findCounter returns the file with a container's CPU time, or "".
func findCounter(root, groups, id string) string {
	switch dir, unified := findGroup(root, groups, id, "cpuacct"); {
	case unified:
		return filepath.Join(dir, "cpu.stat")
	case dir != "":
		return filepath.Join(dir, "cpuacct.usage")
	}
	return ""
}

// findGroup returns the directory of a container's control group for a controller of cgroup v1, or else that of v2, or "".
// Groups is the text of /proc/PID/cgroup of its first process, which may have moved to a group below the container's, as
// systemd does.
func findGroup(root, groups, id, controller string) (dir string, unified bool) {
	for line := range strings.Lines(groups) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(fields) < 3 {
			continue
		}
		parts := strings.Split(fields[2], "/")
		own := slices.IndexFunc(parts, func(part string) bool { return strings.Contains(part, id) })
		if own < 0 {
			continue
		}
		group := filepath.Join(parts[:own+1]...)
		if slices.Contains(strings.Split(fields[1], ","), controller) {
			return filepath.Join(root, "sys/fs/cgroup", fields[1], group), false
		}
		if fields[0] == "0" {
			dir = filepath.Join(root, "sys/fs/cgroup", group)
		}
	}
	return dir, dir != ""
}
