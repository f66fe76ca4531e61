package inside

import (
	"slices"

	"golang.org/x/sys/unix"
)

// process is what decides whether a process of a container gets its stop signal.
type process struct {
	pid, parent int
	group       int    // its process group
	terminal    int    // the device number of its controlling terminal, or 0
	command     string // all its arguments
	program     string // the first of them, without a directory
	// caught and blocked are sets of signals, with bit 0 for signal 1. A program that waits for a signal blocks it.
	caught, blocked uint64
	isInit          bool // it is process 1 of its namespace: the kernel drops signals that it does not handle
}

// isShell reports whether the program is a shell.
func (p *process) isShell() bool {
	return slices.Contains([]string{"sh", "bash", "dash", "ash", "zsh", "ksh"}, p.program)
}

// forwards reports whether the program passes signals on to its first child, and ends with that.
func (p *process) forwards() bool {
	return slices.Contains([]string{"docker-init", "tini", "tini-static", "dumb-init", "catatonit"}, p.program)
}

// handles reports whether the process can use the signal to save its work.
func (p *process) handles(signal unix.Signal) bool {
	has := func(set uint64, s unix.Signal) bool { return set>>(s-1)&1 == 1 }
	switch {
	case p.forwards(), slices.Contains([]string{"sshd", "su", "runuser", "tmux", "screen", "SCREEN"}, p.program):
		return false // these end what runs below them
	case p.isShell():
		// Shells catch SIGINT without a trap. With a trap for EXIT or a terminal, bash catches all that would end it.
		return has(p.caught, signal) && signal != unix.SIGINT && !has(p.caught, unix.SIGVTALRM)
	}
	return has(p.caught|p.blocked, signal)
}

// Hearing says what the stop signal does when the engine sends it to a container's first process.
type Hearing int

// The kinds of hearing.
const (
	Dropped Hearing = iota // nothing
	Handled                // the container's main program handles it
	Fatal                  // it may end the container at once
)

// tree has the processes of a container.
type tree struct {
	signal   unix.Signal
	children map[int][]*process // by the PID of their parent, oldest first
}

// planStop returns the processes that handle a signal and would not get it from the engine, and what the engine's does.
// All has the processes of a container, oldest first.
func planStop(all []*process, first int, signal unix.Signal) (unreached []*process, h Hearing) {
	t, byPID := tree{signal, map[int][]*process{}}, map[int]*process{}
	for _, p := range all {
		t.children[p.parent], byPID[p.pid] = append(t.children[p.parent], p), p
	}
	main := byPID[first]
	if main == nil {
		return nil, Dropped
	}
	for _, p := range all {
		if byPID[p.parent] == nil { // the first process, or that of an exec session
			unreached = append(unreached, t.findHandlers(p)...)
		}
	}
	for main.forwards() && len(t.children[main.pid]) > 0 {
		main = t.children[main.pid][0]
	}
	switch {
	case main.handles(signal): // some inits forward to the whole group
		return slices.DeleteFunc(unreached, func(p *process) bool { return p.group == main.group }), Handled
	case main.isInit && !main.forwards() && main.caught>>(signal-1)&1 == 0:
		return unreached, Dropped
	}
	return unreached, Fatal
}

// findHandlers returns the nearest processes from p downwards that handle the signal. One without a handler gets none: it
// would only die, and might take a pipe or the container with it.
func (t tree) findHandlers(p *process) (found []*process) {
	if p.handles(t.signal) {
		// A server of terminals would hang up on their programs.
		if found = t.findInTerminals(p); found == nil {
			found = []*process{p}
		}
		return found
	}
	for _, child := range t.children[p.pid] {
		if p.isShell() || child.command != p.command { // else it is a worker, such as a data loader
			found = append(found, t.findHandlers(child)...)
		}
	}
	return found
}

// findInTerminals is findHandlers for the terminals that were opened below p. What runs there is no worker of p.
func (t tree) findInTerminals(p *process) (found []*process) {
	for _, child := range t.children[p.pid] {
		if child.terminal != 0 && child.terminal != p.terminal {
			found = append(found, t.findHandlers(child)...)
		} else {
			found = append(found, t.findInTerminals(child)...)
		}
	}
	return found
}
