package engine

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// process is the engine's process on this machine. It is read from the file system under root. If
// pid is 0, the process is unknown, and all methods return zero values.
type process struct {
	root string
	pid  int
}

// process returns the process that serves the engine's unix socket.
func (e *Engine) process(ctx context.Context) process {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := e.dial(ctx)
	if err != nil {
		return process{}
	}
	defer conn.Close()
	local, ok := conn.(*net.UnixConn)
	if !ok {
		return process{}
	}
	opener := peer(local)
	e.mu.Lock()
	last := e.found
	e.mu.Unlock()
	if last.opener != opener || command(e.root, strconv.Itoa(last.pid)) != "dockerd" {
		last = foundProcess{daemon(e.root, opener), opener}
		e.mu.Lock()
		e.found = last
		e.mu.Unlock()
	}
	return last.process
}

// foundProcess is the last result of daemon, which may have to read the name of every process.
type foundProcess struct {
	process
	opener int
}

// peer returns the PID of the process that has opened the listening socket.
func peer(conn *net.UnixConn) int {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0
	}
	pid := 0
	err = raw.Control(func(fd uintptr) {
		if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			pid = int(cred.Pid)
		}
	})
	if err != nil {
		return 0
	}
	return pid
}

// daemon returns the engine's process for a socket that the process pid has opened. With socket
// activation that is systemd, and the engine is the only dockerd on the machine. If there are
// several, the result is unknown.
func daemon(root string, pid int) process {
	if pid == 0 || command(root, strconv.Itoa(pid)) == "dockerd" {
		return process{root, pid}
	}
	entries, err := os.ReadDir(filepath.Join(root, "proc"))
	if err != nil {
		return process{}
	}
	var found []int
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && command(root, entry.Name()) == "dockerd" {
			found = append(found, pid)
		}
	}
	if len(found) != 1 {
		return process{}
	}
	return process{root, found[0]}
}

func command(root, pid string) string {
	b, err := os.ReadFile(filepath.Join(root, "proc", pid, "comm"))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

func (p process) read(name string) []byte {
	if p.pid == 0 {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(p.root, "proc", strconv.Itoa(p.pid), name))
	if err != nil {
		return nil
	}
	return b
}

// cores returns the online CPUs on which the process and its containers may run, or nil if that is
// unknown.
func (p process) cores() []int {
	var allowed []int
	for line := range bytes.Lines(p.read("status")) {
		if list, ok := bytes.CutPrefix(line, []byte("Cpus_allowed_list:")); ok {
			allowed, _ = parseCPUs(string(list)) // an unreadable list is no list
		}
	}
	b, err := os.ReadFile(filepath.Join(p.root, "sys/devices/system/cpu/online"))
	if err != nil {
		return nil
	}
	online, err := parseCPUs(string(b))
	if err != nil {
		return nil
	}
	parent := p.parentCores()
	return slices.DeleteFunc(allowed, func(id int) bool {
		return !slices.Contains(online, id) || parent != nil && !slices.Contains(parent, id)
	})
}

// hugePages returns how many bytes the machine reserves for huge pages. That memory cannot be used
// for anything else.
func (p process) hugePages() (bytes int64) {
	if p.pid == 0 {
		return 0
	}
	files, _ := filepath.Glob(filepath.Join(p.root, "sys/kernel/mm/hugepages/*/nr_hugepages")) // fails only for a bad pattern
	for _, file := range files {
		var size, n int64
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		if _, err := fmt.Sscanf(filepath.Base(filepath.Dir(file))+" "+string(text), "hugepages-%dkB %d", &size, &n); err == nil {
			bytes += size << 10 * n
		}
	}
	return bytes
}
