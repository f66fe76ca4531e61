package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sys/unix"
)

const (
	// clockTick is the unit of times in /proc.
	clockTick = 10 * time.Millisecond
	// maxTimedProcesses bounds the files that [Engine.TreeTimes] reads.
	maxTimedProcesses = 512
)

// healthCommand returns the command line of a container's health check, or "".
func healthCommand(c *container.Config) string {
	if c == nil || c.Healthcheck == nil || len(c.Healthcheck.Test) < 2 {
		return ""
	}
	words := c.Healthcheck.Test[1:]
	if c.Healthcheck.Test[0] == "CMD-SHELL" {
		shell := []string(c.Shell)
		if len(shell) == 0 {
			shell = []string{"/bin/sh", "-c"}
		}
		words = slices.Concat(shell, words)
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// StartedCommand returns the command line if the event is the start of an exec session or of a health check.
func (e Event) StartedCommand() (command string, ok bool) {
	command, ok = strings.CutPrefix(e.Action, "exec_start:")
	return strings.TrimSpace(command), ok
}

// TreeTimes has the CPU time of each process tree of a container, by the PID of its root. The roots are the first process,
// exec sessions and health checks. A tree's time includes its processes that have ended.
type TreeTimes map[int]time.Duration

// TreeTimes reads the trees that a run has now. It returns nil if their times cannot be known.
func (e *Engine) TreeTimes(r *Run) TreeTimes {
	if r.counter == "" {
		return nil
	}
	pids, err := listGroup(filepath.Dir(r.counter))
	if err != nil || len(pids) > maxTimedProcesses || !slices.Contains(pids, r.pid) {
		return nil
	}
	stats := map[int]processStat{}
	for _, pid := range pids {
		if stat, exists := (process{e.root, pid}).stat(); exists {
			stats[pid] = stat
		}
	}
	times := TreeTimes{}
	for root, stat := range stats {
		if stat.discardsChildren {
			return nil
		}
		for range len(stats) { // a reused PID could make a cycle
			parent := stats[root].parent
			if _, isInside := stats[parent]; !isInside {
				break
			}
			root = parent
		}
		times[root] += stat.used
	}
	return times
}

// listGroup returns the processes of a control group and of the groups below it.
func listGroup(dir string) (pids []int, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "cgroup.procs" {
			return err
		}
		text, err := os.ReadFile(path)
		for word := range strings.FieldsSeq(string(text)) {
			pid, invalid := strconv.Atoi(word)
			pids, err = append(pids, pid), errors.Join(err, invalid)
		}
		return err
	})
	return pids, err
}

type processStat struct {
	parent int
	used   time.Duration // with the children that it has waited for
	// discardsChildren says that it ignores SIGCHLD, so the kernel adds its children's time to no process.
	discardsChildren bool
}

func (p process) stat() (s processStat, exists bool) {
	const ppid, utime, cstime, sigignore = 4, 14, 17, 33 // as proc_pid_stat(5) counts the fields
	text := string(p.read("stat"))
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:]) // from the third on
	if len(fields) <= sigignore-3 {
		return s, false
	}
	number := func(field int) int {
		n, _ := strconv.Atoi(fields[field-3]) // the kernel writes numbers
		return n
	}
	s = processStat{parent: number(ppid), discardsChildren: number(sigignore)&(1<<(unix.SIGCHLD-1)) != 0}
	for field := utime; field <= cstime; field++ {
		s.used += time.Duration(number(field)) * clockTick
	}
	return s, true
}
