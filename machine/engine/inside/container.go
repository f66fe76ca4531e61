package inside

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Config is what the engine knows about a running container.
type Config struct {
	ID, Name  string
	PID       int      // of its first process
	User      string   // as in "docker run --user"
	Groups    []string // as in "docker run --group-add"
	Env       []string
	Dir       string   // its working directory, or ""
	SharedShm bool     // its /dev/shm is that of the host
	Targets   []string // of its mounts
	Owner     string   // the cluster's user, or ""
}

// Container is one run of a container. It never comes to mean another process with the same PID. Its
// methods may be called concurrently.
type Container struct {
	Config
	proc  *os.File // /proc/PID
	pidfd *os.File
}

// Open returns the container. The caller closes it; connections and listeners outlast that.
func Open(cfg Config) (*Container, error) {
	proc, err := os.Open(procFile(cfg.PID, ""))
	if errors.Is(err, os.ErrNotExist) {
		return nil, errors.New("its process has just ended, or is hidden from the agent")
	}
	if err != nil {
		return nil, fmt.Errorf("find its process: %w", err)
	}
	fd, err := unix.PidfdOpen(cfg.PID, 0)
	if err != nil {
		proc.Close()
		return nil, fmt.Errorf("find its process: %w", err)
	}
	err = unix.SetNonblock(fd, true)
	c := &Container{cfg, proc, os.NewFile(uintptr(fd), "pidfd")}
	if err == nil && (!belongs(c.file("cgroup"), c.ID) || sameFile(c.file("root"), "/")) {
		err = errors.New("its processes are hidden from the agent, as in a virtual machine")
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close releases the container. No other method than Wait may be running.
func (c *Container) Close() {
	c.pidfd.Close()
	c.proc.Close()
}

// Wait returns when the container has ended or c is closed.
func (c *Container) Wait() {
	if raw, err := c.pidfd.SyscallConn(); err == nil {
		raw.Read(isReadable)
	}
}

// hasEnded reports whether Wait would return at once.
func (c *Container) hasEnded() bool {
	ended := true
	if raw, err := c.pidfd.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { ended = isReadable(fd) })
	}
	return ended
}

func isReadable(fd uintptr) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return n > 0
}

// file returns the path of a file in /proc of the first process.
func (c *Container) file(name string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", c.proc.Fd(), name)
}

func procFile(pid int, name string) string { return fmt.Sprintf("/proc/%d/%s", pid, name) }

// belongs reports whether the process with this file of control groups is in the container.
func belongs(cgroup, id string) bool {
	groups, _ := os.ReadFile(cgroup) // on an error the process has ended
	return bytes.Contains(groups, []byte(id))
}

func sameFile(a, b string) bool {
	one, _ := os.Stat(a)
	other, _ := os.Stat(b)
	return os.SameFile(one, other) // false after an error
}

// processes returns the IDs of all processes of this machine.
func processes() (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// statusField returns the last word of a line in the status file of a process, or "" if it has ended.
func statusField(file, name string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == name+":" {
			return words[len(words)-1]
		}
	}
	return ""
}

// procList returns the "cmdline" or the "environ" of a process. The list has at least one element.
func procList(pid int, name string) []string {
	text, _ := os.ReadFile(procFile(pid, name)) // on an error the process has ended
	return strings.SplitN(string(text), "\x00", maxFields)
}

// variable returns the value of a variable in an environment, or "".
func variable(env []string, name string) string {
	for _, setting := range env {
		if value, ok := strings.CutPrefix(setting, name+"="); ok {
			return value
		}
	}
	return ""
}
