package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// KillReaders handles the input of an exec session that has broken off. The engine can only close
// the input, and then the session's programs would take the part that they got for the whole. So if
// one of them is waiting for more input, KillReaders kills all programs of the session that have
// the input open. Otherwise it does nothing, and should be called again later. Over is true when no
// program will read the input any more.
func (e *Engine) KillReaders(ctx context.Context, exec string) (over bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return false, err
	}
	in, err := c.ContainerExecInspect(ctx, exec)
	switch {
	case IsNotFound(err):
		return true, nil
	case err != nil:
		return false, fmt.Errorf("inspect exec session %s: %w", exec, err)
	case !in.Running || in.Pid == 0 || !e.local:
		return true, nil
	}
	return killReaders(filepath.Join(e.root, "proc"), in.Pid)
}

// TakesInput reports whether a container reads the input of a single client up to its end. That is
// not so with a terminal, whose input has no end, nor if other clients may send more input later.
func (e *Engine) TakesInput(ctx context.Context, container string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return false, err
	}
	in, err := c.ContainerInspect(ctx, container)
	if err != nil {
		return false, err
	}
	return in.State.Running && in.Config.StdinOnce && !in.Config.Tty, nil
}

// killReaders does what KillReaders describes for the exec session whose first process is pid. Proc
// is the directory of the proc file system.
func killReaders(proc string, pid int) (over bool, err error) {
	first := filepath.Join(proc, strconv.Itoa(pid))
	input, err := os.Readlink(filepath.Join(first, "fd/0"))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !strings.HasPrefix(input, "pipe:") {
		return true, nil // the process has ended, or reads something else
	}
	if err != nil {
		return false, err
	}
	group, err := os.ReadFile(filepath.Join(first, "cgroup"))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist), nil
	}
	all, err := filepath.Glob(filepath.Join(proc, "[0-9]*"))
	if err != nil {
		return false, err
	}
	all = slices.DeleteFunc(all, func(dir string) bool {
		its, err := os.ReadFile(filepath.Join(dir, "cgroup"))
		return err != nil || string(its) != string(group)
	})
	if !slices.ContainsFunc(all, func(dir string) bool { return isReading(dir, input) }) {
		return false, nil
	}
	// A shell that also has the input open would continue after the program that reads it. So the
	// first process is killed first: its end is the end of the session.
	var faults []error
	for _, dir := range append([]string{first}, all...) {
		if err := killIf(dir, func() bool { return hasOpen(dir, input) }); err != nil {
			faults = append(faults, err)
		}
	}
	return false, errors.Join(faults...)
}

// hasOpen reports whether the process has the file open for reading.
func hasOpen(dir, file string) bool {
	open, _ := os.ReadDir(filepath.Join(dir, "fd")) // on an error the process has ended
	return slices.ContainsFunc(open, func(fd os.DirEntry) bool { return canRead(dir, fd.Name(), file) })
}

// canRead reports whether this file descriptor of the process is open for reading the file.
func canRead(dir, fd, file string) bool {
	on, err := os.Readlink(filepath.Join(dir, "fd", fd))
	if err != nil || on != file {
		return false
	}
	how, err := os.ReadFile(filepath.Join(dir, "fdinfo", fd))
	return err == nil && !writeOnly.Match(how)
}

// writeOnly matches the flags in fdinfo, in octal, of a file that is open only for writing.
var writeOnly = regexp.MustCompile(`(?m)^flags:\s+[0-7]*[15]$`)

// readCalls are the system calls that read from the file descriptor in their first argument.
var readCalls = []int{unix.SYS_READ, unix.SYS_READV, unix.SYS_PREAD64, unix.SYS_PREADV, unix.SYS_PREADV2, unix.SYS_SPLICE, unix.SYS_COPY_FILE_RANGE}

// isReading reports whether a thread of the process is reading from the file, which for a pipe
// means that it waits for data. A program that waits for several files at once does not count, as
// it may have other work to do.
func isReading(dir, file string) bool {
	calls, _ := filepath.Glob(filepath.Join(dir, "task/*/syscall")) // on an error the process has ended
	for _, path := range calls {
		text, _ := os.ReadFile(path)
		call := strings.Fields(string(text)) // its number and arguments, or "running"
		if len(call) < 2 {
			continue
		}
		if number, err := strconv.Atoi(call[0]); err != nil || !slices.Contains(readCalls, number) {
			continue
		}
		fd, err := strconv.ParseUint(call[1], 0, 64)
		if err != nil {
			continue
		}
		if canRead(dir, strconv.FormatUint(fd, 10), file) {
			return true
		}
	}
	return false
}

// killIf kills a process if still returns true. It does nothing if the process has ended. Still is
// called when the process can no longer be confused with a later one of the same PID.
func killIf(dir string, still func() bool) error {
	pid, err := strconv.Atoi(filepath.Base(dir))
	if err != nil {
		return err
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err == unix.ESRCH {
		return nil
	}
	if err != nil {
		return fmt.Errorf("kill process %d: %w", pid, err)
	}
	defer unix.Close(fd)
	if !still() {
		return nil
	}
	if err := unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0); err != nil && err != unix.ESRCH {
		return fmt.Errorf("kill process %d: %w", pid, err)
	}
	return nil
}
