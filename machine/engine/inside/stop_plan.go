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
	// These are sets of signals, with bit 0 for signal 1. A program that waits for a signal blocks it.
	caught, blocked, ignored uint64
	isInit                   bool // it is process 1 of its namespace: the kernel drops signals that it does not handle
}

// isShell reports whether the program is a shell.
func (p *process) isShell() bool {
	return slices.Contains([]string{"sh", "bash", "dash", "ash", "zsh", "ksh"}, p.program)
}

// forwards reports whether the program passes signals on to its first child, and ends with that.
func (p *process) forwards() bool {
	return slices.Contains([]string{"docker-init", "tini", "tini-static", "dumb-init", "catatonit"}, p.program)
}

// isInBackground reports whether a script has started the program with &. The shell makes such a program ignore these signals.
// Bash and ash ignore SIGQUIT in any case.
func (p *process) isInBackground() bool {
	return has(p.ignored, unix.SIGINT) || has(p.ignored, unix.SIGQUIT) && !p.isShell()
}

func has(set uint64, s unix.Signal) bool { return set>>(s-1)&1 == 1 }

// handles reports whether the process can use the signal to save its work.
func (p *process) handles(signal unix.Signal) bool {
	switch {
	case p.forwards(), slices.Contains([]string{"ssh", "sshd", "sshd-session", "su", "runuser", "tmux", "screen", "SCREEN"}, p.program), p.launcher() == remoteLauncher:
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

func newTree(all []*process, signal unix.Signal) tree {
	t := tree{signal, map[int][]*process{}}
	for _, p := range all {
		t.children[p.parent] = append(t.children[p.parent], p)
	}
	return t
}

// planStop returns the processes that handle a signal and would not get it from the engine, and what the engine's does.
// All has the processes of a container, oldest first.
func planStop(all []*process, first int, signal unix.Signal) (unreached []*process, h Hearing) {
	t, byPID := newTree(all, signal), map[int]*process{}
	for _, p := range all {
		byPID[p.pid] = p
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
	case main.handles(signal):
		below := t.findHandlers(main)
		return slices.DeleteFunc(unreached, func(p *process) bool {
			return p == main || p.group == main.group && !slices.Contains(below, p) // some inits forward to the whole group
		}), Handled
	case main.isInit && !main.forwards() && !has(main.caught, signal):
		return unreached, Dropped
	}
	return unreached, Fatal
}

// findHandlers returns the nearest processes from p downwards that handle the signal. One without a handler gets none: it
// would only die, and might take a pipe or the container with it.
func (t tree) findHandlers(p *process) (found []*process) {
	if !p.handles(t.signal) {
		return t.findBelow(p)
	}
	if t.isWrapper(p) || t.wouldSignalMamba(p) {
		if found = t.findBelow(p); found != nil {
			return found
		}
	}
	// A server of terminals would hang up on their programs, and a launcher would kill its workers too soon.
	if found = t.findInDanger(p); found != nil {
		return found
	}
	for _, child := range t.children[p.pid] {
		if p.isShell() && !child.isInBackground() { // the shell's trap runs only when this program has ended
			found = append(found, t.findHandlers(child)...)
		}
	}
	return append(found, p)
}

// findBelow is findHandlers for the children of p.
func (t tree) findBelow(p *process) (found []*process) {
	for _, child := range t.children[p.pid] {
		if p.isShell() || p.launcher() != noLauncher || child.command != p.command { // else it is a worker, such as a data loader
			found = append(found, t.findHandlers(child)...)
		}
	}
	return found
}

// findInDanger is findHandlers for the workers of launchers from p downwards, and for the terminals that were opened below p.
func (t tree) findInDanger(p *process) (found []*process) {
	if p.launcher() != noLauncher {
		return t.findBelow(p)
	}
	for _, child := range t.children[p.pid] {
		if child.terminal != 0 && child.terminal != p.terminal {
			found = append(found, t.findHandlers(child)...)
		} else {
			found = append(found, t.findInDanger(child)...)
		}
	}
	return found
}
