package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// processes returns the processes of the agents, the leader's first.
func (c *cluster) processes() (pids []string, err error) {
	for _, a := range c.agents {
		pid, err := processWith("agent", filepath.Join(c.lab.Dir, a.name, "ddocker.sock"))
		if err != nil {
			return nil, err
		}
		pids = append(pids, pid)
	}
	return pids, nil
}

// agentsCPU returns the CPU time that all agents have used.
func (c *cluster) agentsCPU() (time.Duration, error) {
	pids, err := c.processes()
	if err != nil {
		return 0, err
	}
	return sumCPU(pids)
}

// sumCPU returns the CPU time that the processes have used together.
func sumCPU(pids []string) (sum time.Duration, err error) {
	for _, pid := range pids {
		used, fault := cpuTime(pid)
		sum, err = sum+used, errors.Join(err, fault)
	}
	return sum, err
}

// engineProcess returns the process of a host's engine.
func (c *cluster) engineProcess(host string) (string, error) {
	return processWith("dockerd", filepath.Join(c.lab.Dir, host, "daemon.json"))
}

// containerdProcess returns the process of a host's containerd.
func (c *cluster) containerdProcess(host string) (string, error) {
	return processWith(filepath.Join(c.lab.Dir, host, "exec", "containerd", "containerd.toml"))
}

// processWith returns the one process whose command line has all these arguments. The lab's
// shells that started it have ended by then.
func processWith(words ...string) (string, error) {
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		return "", err
	}
	var found []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the process has ended
		}
		args := strings.Split(string(text), "\x00")
		if !slices.ContainsFunc(words, func(word string) bool { return !slices.Contains(args, word) }) {
			found = append(found, filepath.Base(filepath.Dir(file)))
		}
	}
	if len(found) != 1 {
		return "", fmt.Errorf("find the process with %q: there are %d", words, len(found))
	}
	return found[0], nil
}

// cpuTime returns the CPU time that the process has used.
func cpuTime(pid string) (time.Duration, error) {
	var used unix.Timespec
	id, err := strconv.Atoi(pid)
	if err == nil {
		err = unix.ClockGettime(int32(^id<<3|2), &used) // as clock_getcpuclockid(3) names the clock
	}
	return time.Duration(used.Nano()), err
}

// memory returns a value of the process's status file, in bytes. VmRSS is its current memory.
// VmHWM is the largest since forgetPeak.
func memory(pid, field string) (int64, error) {
	text, err := os.ReadFile("/proc/" + pid + "/status")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if of := strings.Fields(line); of[0] == field+":" {
			kib, err := strconv.ParseInt(of[1], 10, 64)
			return kib << 10, err
		}
	}
	return 0, fmt.Errorf("read /proc/%s/status: no %s", pid, field)
}

func forgetPeak(pid string) error { return os.WriteFile("/proc/"+pid+"/clear_refs", []byte("5"), 0) }

// traffic returns how many bytes a host's network card has received and sent, of whatever kind.
func (c *cluster) traffic(host string) (received, sent int64, err error) {
	pid, err := os.ReadFile(filepath.Join(c.lab.Dir, host, "init"))
	if err != nil {
		return 0, 0, err
	}
	text, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/net/dev")
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(text)) {
		if gpu, counts, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(gpu) == "eth0" {
			columns := strings.Fields(counts)
			_, err := fmt.Sscan(columns[0]+" "+columns[8], &received, &sent)
			return received, sent, err
		}
	}
	return 0, 0, fmt.Errorf("count the traffic of %s: it has no eth0", host)
}
