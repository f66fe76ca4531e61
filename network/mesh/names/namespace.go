package names

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"ddocker/machine/engine/inside"

	"golang.org/x/sys/unix"
)

// errEnded says that a PID is not, or not any more, that of a process in the container.
var errEnded = errors.New("its process has ended, or is hidden from the agent")

// namespace is an open network namespace. While it is open, no other one gets its inode.
type namespace struct {
	file  *os.File
	inode uint64
}

func newNamespace(file *os.File) (namespace, error) {
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return namespace{}, err
	}
	return namespace{file, info.Sys().(*syscall.Stat_t).Ino}, nil
}

// namespaceOfSocket opens the namespace in which a socket was made.
func namespaceOfSocket(socket syscall.Conn) (namespace, error) {
	var ns int
	if err := control(socket, func(fd int) (err error) {
		ns, err = unix.IoctlRetInt(fd, unix.SIOCGSKNS)
		return err
	}); err != nil {
		return namespace{}, err
	}
	return newNamespace(os.NewFile(uintptr(ns), "network namespace"))
}

// do runs f in the namespace, on a thread that ends with it.
func (ns namespace) do(f func() error) error {
	return inside.OnThread(func() error {
		if err := control(ns.file, func(fd int) error { return unix.Setns(fd, unix.CLONE_NEWNET) }); err != nil {
			return fmt.Errorf("enter its network namespace: %w", err)
		}
		return f()
	})
}

// control runs f with a descriptor, which stays open meanwhile.
func control(c syscall.Conn, f func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		return closed
	}
	return err
}

// inodeOf returns the inode of the network namespace of a process, or 0 if it has ended.
func inodeOf(pid int) uint64 {
	var stat unix.Stat_t
	if unix.Stat(fmt.Sprintf("/proc/%d/ns/net", pid), &stat) != nil {
		return 0
	}
	return stat.Ino
}

// membership reports whether the process with this directory in /proc is in a container.
type membership func(proc, container string) bool

func inControlGroup(proc, container string) bool {
	groups, _ := os.ReadFile(proc + "/cgroup") // on an error the process has ended
	return bytes.Contains(groups, []byte(container))
}

// visit runs f with the directory in /proc of a process of the container. The directory never comes
// to mean another process with the same PID.
func (in membership) visit(pid int, container string, f func(proc string) error) error {
	dir, err := os.Open(fmt.Sprintf("/proc/%d", pid))
	if err != nil {
		return errEnded
	}
	defer dir.Close()
	proc := fmt.Sprintf("/proc/self/fd/%d", dir.Fd())
	if !in(proc, container) {
		return errEnded
	}
	return f(proc)
}

// open opens the namespace of a process of the container, unless it is the host's.
func (in membership) open(pid int, container string) (ns namespace, err error) {
	err = in.visit(pid, container, func(proc string) error {
		file, err := os.Open(proc + "/ns/net")
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ESRCH) {
			return errEnded
		}
		if err == nil {
			ns, err = newNamespace(file)
		}
		return err
	})
	if err == nil && ns.inode == inodeOf(os.Getpid()) {
		ns.file.Close()
		return namespace{}, errors.New("it is on the host's network")
	}
	return ns, err
}

// eldest returns the first ancestor of a process that is in the container, or 0 if the process is
// outside. The engine has started that one, in the container's own namespace; its descendants may
// have made others.
func (in membership) eldest(pid int, container string) (eldest int) {
	const maxGenerations = 256
	for range maxGenerations {
		if in.visit(pid, container, func(proc string) error {
			status, err := os.ReadFile(proc + "/status")
			_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
			parent, _, _ := strings.Cut(rest, "\n")
			eldest = pid
			pid, _ = strconv.Atoi(parent) // 0 ends the search
			return err
		}) != nil {
			return eldest
		}
	}
	return 0
}
