package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"ddocker/sched"
)

// ConfineCores does what SetCores does, for a running container with GPUs whose devices the engine
// does not know. Older versions of ddocker have made such containers. If the engine updated one,
// runc before 1.0.0 and systemd would take away the devices that NVIDIA's hook has allowed. So only
// the kernel is told. Inspect still shows the previous cores, and the engine uses those when it
// starts the container again.
//
// If the container's cgroup has no list of cores, this has no effect. The cgroup gets a list with
// the first container that has cores of its own, and a later call then confines this one.
func (e *Engine) ConfineCores(ctx context.Context, id string, cores []int) error {
	if !e.local {
		return e.SetCores(ctx, id, cores)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil {
		return err
	}
	if !in.State.Running {
		return nil
	}
	if err := confine(e.root, in.State.Pid, formatCPUs(cores)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("set cores of container %s: %w", id, err)
	}
	return nil
}

// confine limits the cgroup of a process to a list of cores. Root is the machine's root directory.
func confine(root string, pid int, list string) error {
	groups, err := os.ReadFile(filepath.Join(root, "proc", strconv.Itoa(pid), "cgroup"))
	if err != nil {
		return err
	}
	file := filepath.Join(root, cpusetOf(string(groups)))
	if has, err := os.ReadFile(file); err == nil && string(bytes.TrimSpace(has)) == list {
		return nil
	}
	return rewrite(file, list)
}

// rewrite writes to an existing file. Files cannot be created in a cgroup.
func rewrite(file, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// cpusetOf returns the file with the cores on which a process may run. Groups is the text of
// /proc/PID/cgroup.
func cpusetOf(groups string) string {
	unified := ""
	for line := range strings.Lines(groups) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		if parts[1] == "cpuset" {
			return filepath.Join("/sys/fs/cgroup/cpuset", parts[2], "cpuset.cpus")
		}
		if parts[0] == "0" {
			unified = parts[2]
		}
	}
	return filepath.Join("/sys/fs/cgroup", unified, "cpuset.cpus")
}

// parseCPUs returns the sorted IDs in a list such as "0-3,8", or nil if it is empty.
func parseCPUs(list string) ([]int, error) {
	set, err := sched.ParseCPUSet(list)
	return set.List(), err
}

// formatCPUs formats IDs for parseCPUs, without ranges.
func formatCPUs(ids []int) string {
	var b strings.Builder
	for i, id := range ids {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strconv.Itoa(id))
	}
	return b.String()
}

// parentCores returns the CPUs of the cgroup in which the engine creates its containers' cgroups,
// if its setting cgroup-parent names one. A container that is pinned to other CPUs runs on these
// all the same. The result is nil if there is no such setting, or if the cgroup has no list of
// CPUs.
func (p process) parentCores() []int {
	parent := p.cgroupParent()
	if parent == "" {
		return nil
	}
	if strings.HasSuffix(parent, ".slice") {
		parent = slicePath(parent)
	}
	for _, file := range []string{
		filepath.Join("sys/fs/cgroup", parent, "cpuset.cpus.effective"),
		filepath.Join("sys/fs/cgroup/cpuset", parent, "cpuset.effective_cpus"), // cgroup v1
	} {
		if text, err := os.ReadFile(filepath.Join(p.root, file)); err == nil {
			cores, _ := parseCPUs(string(text)) // an unreadable list is no list
			return cores
		}
	}
	return nil
}

// cgroupParent returns the engine's setting cgroup-parent, from its configuration file or else from
// its command line.
func (p process) cgroupParent() string {
	file, parent := "/etc/docker/daemon.json", ""
	args := strings.Split(string(p.read("cmdline")), "\x00")
	for i, arg := range args {
		name, value, given := strings.Cut(arg, "=")
		if !given && i+1 < len(args) {
			value = args[i+1]
		}
		switch name {
		case "--config-file":
			file = value
		case "--cgroup-parent":
			parent = value
		}
	}
	var config struct {
		Parent string `json:"cgroup-parent"`
	}
	if json.Unmarshal(p.read("root"+file), &config) == nil && config.Parent != "" {
		return config.Parent
	}
	return parent
}

// slicePath returns the path of a systemd slice in the cgroup file system: a-b.slice is in a.slice.
func slicePath(name string) string {
	path := ""
	for i, c := range name {
		if c == '-' {
			path = filepath.Join(path, name[:i]+".slice")
		}
	}
	return filepath.Join(path, name)
}
