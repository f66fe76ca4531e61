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
	"sync"

	"golang.org/x/sys/unix"
)

// Unreached are the programs of a container that handle its stop signal, but would not get it from the engine, which
// signals only the first process.
type Unreached struct {
	// First says what the engine's signal does.
	First    Hearing
	signal   unix.Signal
	programs []*Container
	// launchers end by themselves when the programs have ended. Polling are those that can be paused meanwhile.
	launchers, polling []*Container
}

// FindUnreached returns them for the container with this ID and first process, or nil if its processes are hidden. There
// may be none. The caller closes them. Launchers without workers go on, in case an earlier life of the agent has paused them.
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
	for _, p := range findLaunchers(all, found, signal) {
		if opened, err := Open(Config{ID: id, PID: p.pid}); err == nil {
			if u.launchers = append(u.launchers, opened); p.launcher() == pollingLauncher {
				u.polling = append(u.polling, opened)
			}
		}
	}
	if len(u.polling) == 0 {
		resumeLaunchers(id, all)
	}
	return u
}

// ResumeLaunchers lets the launchers of a container go on, which [Unreached.Wait] leaves paused if the agent is killed.
func ResumeLaunchers(id string) { resumeLaunchers(id, listProcesses(id)) }

func resumeLaunchers(id string, all []*process) {
	for _, p := range all {
		if p.launcher() != pollingLauncher {
			continue
		}
		if opened, err := Open(Config{ID: id, PID: p.pid}); err == nil {
			sendAll([]*Container{opened}, unix.SIGCONT)
			opened.Close()
		}
	}
}

// HasLaunchers reports whether a launcher such as torchrun, or a wrapper, must be left alone until it has ended.
func (u *Unreached) HasLaunchers() bool { return len(u.launchers) > 0 }

// IsEmpty reports whether there is nothing to wait for.
func (u *Unreached) IsEmpty() bool { return len(u.programs)+len(u.launchers) == 0 }

// Signal sends each of them the signal, and lets those go on that were stopped, as by Ctrl-Z.
func (u *Unreached) Signal() {
	sendAll(u.programs, u.signal)
	sendAll(u.programs, unix.SIGCONT)
}

func sendAll(programs []*Container, signal unix.Signal) {
	for _, p := range programs {
		if raw, err := p.pidfd.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { unix.PidfdSendSignal(int(fd), signal, nil, 0) }) // fails if it has ended
		}
	}
}

// Wait returns when all have ended, and their launchers too, or ctx ends. In that case it closes them.
//
// Many programs exit with an error when they have saved, or have nothing to save. From then on, launchers are paused
// until the last program has ended, or they would kill the others. A launcher may notice the error before the pause, and then
// signals its workers a second time. The pause reaches only this container: with torchrun's rendezvous c10d, an error of all
// workers of rank 0 leaves the other members 30 seconds.
func (u *Unreached) Wait(ctx context.Context) {
	var pausing sync.Mutex // no pause follows the end of ctx
	resume := func() {
		pausing.Lock()
		defer pausing.Unlock()
		sendAll(u.polling, unix.SIGCONT)
	}
	defer context.AfterFunc(ctx, func() { resume(); u.Close() })()
	var running sync.WaitGroup
	for _, p := range u.programs {
		running.Go(func() {
			p.Wait()
			pausing.Lock()
			defer pausing.Unlock()
			if ctx.Err() == nil && !hasSucceeded(p.PID) {
				sendAll(u.polling, unix.SIGSTOP)
			}
		})
	}
	running.Wait()
	resume()
	for _, p := range u.launchers {
		p.Wait()
	}
}

// Close releases them.
func (u *Unreached) Close() {
	for _, p := range slices.Concat(u.programs, u.launchers) {
		p.Close()
	}
}

// readStat returns the fields of a process from the third on: see proc_pid_stat(5). There are none if it is gone.
func readStat(pid int) []string {
	stat, _ := os.ReadFile(procFile(pid, "stat"))
	return strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
}

// hasSucceeded reports whether a process has ended with the code 0, and its parent has not collected that yet.
func hasSucceeded(pid int) bool {
	const exitCode = 52 - 3
	fields := readStat(pid)
	return len(fields) > exitCode && fields[exitCode] == "0"
}

// awaitsSignals reports whether a process is in sigwait, during which the kernel does not show the signals as blocked.
func awaitsSignals(pid int) bool {
	call, _ := os.ReadFile(procFile(pid, "syscall")) // on an error the process has ended
	return strings.HasPrefix(string(call), strconv.Itoa(unix.SYS_RT_SIGTIMEDWAIT)+" ")
}

// listProcesses returns the living processes of a container, oldest first.
func listProcesses(id string) (all []*process) {
	began := map[*process]int{}
	for _, pid := range processes() {
		if !belongs(procFile(pid, "cgroup"), id) {
			continue
		}
		fields := readStat(pid)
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
			caught: signals("SigCgt"), blocked: signals("SigBlk"), ignored: signals("SigIgn"),
			isInit: statusField(procFile(pid, "status"), "NSpid") == "1",
		}
		if awaitsSignals(pid) {
			p.blocked = ^uint64(0)
		}
		all, began[p] = append(all, p), number(22)
	}
	slices.SortFunc(all, func(a, b *process) int { return cmp.Or(began[a]-began[b], a.pid-b.pid) })
	return all
}
