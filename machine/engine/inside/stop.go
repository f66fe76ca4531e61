package inside

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Unreached are the programs of a container that handle its stop signal, but would not get it from the engine, which
// signals only the first process.
type Unreached struct {
	// First says what the engine's signal does.
	First    Hearing
	signal   unix.Signal
	programs []*Container
}

// FindUnreached returns them for the container with this ID and first process, or nil if its processes are hidden. There
// may be none. The caller closes them.
func FindUnreached(id string, first int, signal unix.Signal) *Unreached {
	all := listProcesses(id)
	if !slices.ContainsFunc(all, func(p *process) bool { return p.pid == first }) {
		return nil
	}
	found, hearing := planStop(all, first, signal)
	u := &Unreached{First: hearing, signal: signal}
	for _, p := range found {
		if program, err := Open(Config{ID: id, PID: p.pid}); err == nil {
			u.programs = append(u.programs, program)
		}
	}
	return u
}

// Signal sends each of them the signal, and lets those go on that were stopped, as by Ctrl-Z.
func (u *Unreached) Signal() {
	for _, p := range u.programs {
		if raw, err := p.pidfd.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) {
				unix.PidfdSendSignal(int(fd), u.signal, nil, 0) // fails if it has ended
				unix.PidfdSendSignal(int(fd), unix.SIGCONT, nil, 0)
			})
		}
	}
}

// Wait returns when all have ended, or ctx ends. In that case it closes them.
func (u *Unreached) Wait(ctx context.Context) {
	defer context.AfterFunc(ctx, u.Close)()
	for _, p := range u.programs {
		p.Wait()
	}
}

// Close releases them.
func (u *Unreached) Close() {
	for _, p := range u.programs {
		p.Close()
	}
}

// listProcesses returns the living processes of a container, oldest first.
func listProcesses(id string) (all []*process) {
	began := map[*process]int{}
	for _, pid := range processes() {
		if !belongs(procFile(pid, "cgroup"), id) {
			continue
		}
		stat, _ := os.ReadFile(procFile(pid, "stat")) // on an error the process has ended
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if len(fields) < 20 || fields[0] == "Z" {
			continue
		}
		number := func(field int) int { // as proc_pid_stat(5) counts them
			n, _ := strconv.Atoi(fields[field-3])
			return n
		}
		signals := func(name string) uint64 {
			set, _ := strconv.ParseUint(statusField(procFile(pid, "status"), name), 16, 64)
			return set
		}
		args := procList(pid, "cmdline")
		program, _, _ := strings.Cut(args[0], " ") // some programs write a title there: "sshd: alice@pts/0"
		p := &process{
			pid: pid, parent: number(4), group: number(5), terminal: number(7),
			command: strings.Join(args, " "), program: strings.Trim(path.Base(program), "-:"),
			caught: signals("SigCgt"), blocked: signals("SigBlk"), isInit: statusField(procFile(pid, "status"), "NSpid") == "1",
		}
		all, began[p] = append(all, p), number(22)
	}
	slices.SortFunc(all, func(a, b *process) int { return cmp.Or(began[a]-began[b], a.pid-b.pid) })
	return all
}
