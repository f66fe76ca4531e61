package inside

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// endPrinters stands in for the broken pipes of a session whose client has gone. An engine keeps the pipes
// whole, and either drops the output or lets the programs block. So this process reads them, too, and hangs up
// the programs that go on printing. SIGPIPE would not do: Python ignores it, and waits for its write to fail.
func (s Session) endPrinters(ctx context.Context, notifiers *Notifiers) {
	var watching sync.WaitGroup
	for name, pipe := range s.openOutputs() {
		watching.Go(func() {
			defer pipe.Close()
			defer context.AfterFunc(ctx, func() { pipe.Close() })()
			defer notifiers.interruptAtWrites(pipe)()
			s.watchOutput(name, pipe)
		})
	}
	watching.Wait()
}

// watchOutput reads a pipe until it has no writer. A pipe does not tell who has written, so a printer is a
// process with this output that has made a write between two of its pieces.
func (s Session) watchOutput(name string, pipe *os.File) {
	piece := make([]byte, 64<<10)
	var before map[int]string
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		if _, err := pipe.Read(piece); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		now := map[int]string{}
		s.send(func(pid int) bool {
			if readDescriptor(pid, "1") != name && readDescriptor(pid, "2") != name {
				return false
			}
			now[pid] = countWrites(pid)
			was, seen := before[pid]
			return seen && (was != now[pid] || was == "")
		}, unix.SIGHUP)
		before = now
		pipe.SetReadDeadline(time.Time{})
		time.Sleep(pause) // for a printer that ignores the signal
	}
}

// maxNotifiers bounds the instances of inotify. All programs of root share 128.
const maxNotifiers = 32

// Notifiers counts the instances of inotify that an agent uses.
type Notifiers struct{ used atomic.Int32 }

// interruptAtWrites lets the pipe's deadline pass at each write, until stop is called. On a busy host the engine takes
// nearly every piece before this process can. Without inotify, the few others must do.
func (n *Notifiers) interruptAtWrites(pipe *os.File) (stop func()) {
	if n.used.Add(1) > maxNotifiers {
		n.used.Add(-1)
		return func() {}
	}
	fd, _ := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC) // after an error, all that follows fails
	if raw, err := pipe.SyscallConn(); err == nil {
		raw.Control(func(own uintptr) { unix.InotifyAddWatch(fd, "/proc/self/fd/"+strconv.Itoa(int(own)), unix.IN_MODIFY) })
	}
	writes := os.NewFile(uintptr(fd), "inotify")
	go func() {
		defer n.used.Add(-1)
		for events := make([]byte, 1024); ; time.Sleep(10 * time.Millisecond) {
			if _, err := writes.Read(events); err != nil {
				return
			}
			pipe.SetReadDeadline(time.Now())
		}
	}()
	return func() { writes.Close() }
}

// countWrites returns how many writes each thread of a process has made, or "" if the kernel does not count.
// The count of the whole process would include its children that have ended.
func countWrites(pid int) (counts string) {
	threads, _ := filepath.Glob(procFile(pid, "task/*/io"))
	for _, file := range threads {
		counts += statusField(file, "syscw")
	}
	return counts
}

// openOutputs opens the pipes by which the engine reads the session's output, and returns them by their
// names. Their other ends are in the parent of the first process, as are those of the container's log and of
// other sessions.
func (s Session) openOutputs() map[string]*os.File {
	engine := statusField(procFile(s.PID, "status"), "PPid")
	parent, _ := strconv.Atoi(engine)
	if !belongs(procFile(s.PID, "cgroup"), s.Container) || belongs(procFile(parent, "cgroup"), s.Container) {
		return nil
	}
	written := map[string]bool{}
	for _, pid := range s.members() {
		for _, name := range listPipes(pid, unix.S_IWUSR) {
			written[name] = true
		}
	}
	for _, pid := range processes() {
		if group, _ := unix.Getpgid(pid); group != s.PID && statusField(procFile(pid, "status"), "PPid") == engine {
			delete(written, readDescriptor(pid, "1"))
			delete(written, readDescriptor(pid, "2"))
		}
	}
	outputs := map[string]*os.File{}
	for fd, name := range listPipes(parent, unix.S_IRUSR) {
		if !written[name] || outputs[name] != nil {
			continue
		}
		pipe, err := os.OpenFile(procFile(parent, "fd/"+fd), unix.O_NONBLOCK|unix.O_NOCTTY, 0)
		if err != nil {
			continue // the session has just ended
		}
		if outputs[name] = pipe; readDescriptor(parent, fd) != name { // the number is another file's by now
			pipe.Close()
			delete(outputs, name)
		}
	}
	return outputs
}

// listPipes returns the names of the pipes that a process has open with this access, by their descriptors.
func listPipes(pid int, access os.FileMode) map[string]string {
	pipes := map[string]string{}
	open, _ := os.ReadDir(procFile(pid, "fd")) // on an error the process has ended
	for _, fd := range open {
		if name := readDescriptor(pid, fd.Name()); strings.HasPrefix(name, "pipe:") {
			if link, err := fd.Info(); err == nil && link.Mode()&access != 0 {
				pipes[fd.Name()] = name
			}
		}
	}
	return pipes
}

// readDescriptor returns the name of a process's open file, such as "pipe:[4711]", or "".
func readDescriptor(pid int, fd string) string {
	name, _ := os.Readlink(procFile(pid, "fd/"+fd))
	return name
}
