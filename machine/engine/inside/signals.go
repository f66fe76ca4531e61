package inside

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// Session is the first process of an exec session. It leads a process group.
type Session struct {
	Container string // ID
	PID       int
}

// Sessions finds the sessions of containers without asking their engine. Firsts has the first process
// of each container, by ID. It finds none in a container that uses the host's PID namespace: there a
// daemon that was left behind looks the same.
func Sessions(firsts map[string]int) (found []Session) {
	for _, pid := range processes() {
		if group, _ := unix.Getpgid(pid); group != pid {
			continue
		}
		for id, first := range firsts {
			if pid != first && belongs(procFile(pid, "cgroup"), id) && startedOutside(pid, id) {
				found = append(found, Session{id, pid})
			}
		}
	}
	return found
}

// startedOutside reports whether the parent of a process is certainly in another PID namespace, and not
// in the container: that may have namespaces within its own.
func startedOutside(pid int, container string) bool {
	parent, _ := strconv.Atoi(statusField(procFile(pid, "status"), "PPid"))
	groups, noGroups := os.ReadFile(procFile(parent, "cgroup"))
	theirs, noTheirs := os.Readlink(procFile(parent, "ns/pid"))
	own, noOwn := os.Readlink(procFile(pid, "ns/pid"))
	return errors.Join(noGroups, noTheirs, noOwn) == nil && own != theirs && !bytes.Contains(groups, []byte(container))
}

// OfSSH reports whether "ddocker ssh" has started the session.
func (s Session) OfSSH() bool { return variable(procList(s.PID, "environ"), "DDOCKER_SSH") != "" }

// Signal sends a signal to the session's process group.
func (s Session) Signal(signal unix.Signal) {
	s.send(func(int) bool { return true }, signal)
}

// HangUp tells the session that its client has gone, which an engine never does. On a terminal, the first
// process gets SIGHUP, and so do those of its group that write to the client. Without one, programs go on
// as long as they print nothing, as under an sshd; HangUp then returns when none can print any more, or
// ctx ends.
func (s Session) HangUp(ctx context.Context, notifiers *Notifiers) {
	if !s.hasTerminal() {
		s.endPrinters(ctx, notifiers)
		return
	}
	s.send(func(pid int) bool {
		shares := func(fd string) bool { return sameFile(procFile(pid, fd), procFile(s.PID, fd)) }
		return pid == s.PID || shares("fd/1") || shares("fd/2")
	}, unix.SIGHUP, unix.SIGCONT)
}

// hasTerminal reports whether the session has a controlling terminal: see proc_pid_stat(5).
func (s Session) hasTerminal() bool {
	fields := readStat(s.PID)
	return len(fields) > 4 && fields[4] != "0"
}

// members returns the processes of the group.
func (s Session) members() []int {
	return slices.DeleteFunc(processes(), func(pid int) bool {
		group, _ := unix.Getpgid(pid)
		return group != s.PID
	})
}

// send sends signals to the chosen processes of the group. All are chosen before the first one ends.
func (s Session) send(chosen func(pid int) bool, signals ...unix.Signal) {
	for _, pid := range slices.DeleteFunc(s.members(), func(pid int) bool { return !chosen(pid) }) {
		fd, err := unix.PidfdOpen(pid, 0)
		if err != nil {
			continue // it has ended
		}
		if belongs(procFile(pid, "cgroup"), s.Container) {
			for _, signal := range signals {
				unix.PidfdSendSignal(fd, signal, nil, 0) // fails if it has ended
			}
		}
		unix.Close(fd)
	}
}
