package engine

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Pauses between two readings of a run's memory grow from firstMemoryPause to lastMemoryPause.
const (
	firstMemoryPause = 50 * time.Millisecond
	lastMemoryPause  = 2 * time.Second
)

// memoryGroup is the control group that counts the memory of a container.
type memoryGroup struct {
	dir     string // empty if none was found
	unified bool   // of cgroup v2
}

// memoryReading is in bytes.
type memoryReading struct {
	held  int64 // by processes and as shared memory; the kernel cannot take it back
	other int64 // mostly the cache of files, which grows up to any limit
	peak  int64 // of both together; 0 if the kernel does not keep it
	// starved says that the kernel has killed a process of the group for memory.
	starved bool
}

// FollowMemory tells how many bytes a run has needed since the previous call, until the run or ctx ends. It tells nothing
// if the control group is hidden from the agent. Starved says that the kernel has killed one of its processes. With cgroup v1, the
// engine misses that if the whole machine was short of memory.
func (e *Engine) FollowMemory(ctx context.Context, r *Run, needed func(bytes int64, starved bool)) {
	if r.memory.dir == "" {
		return
	}
	// The engine removes the group before it reports the end. So the last reading follows the end of the first process.
	awaitEnd, release := watchProcess(ctx, r.pid)
	defer release()
	var before memoryReading
	for pause, ended := firstMemoryPause, false; ctx.Err() == nil; pause = min(2*pause, lastMemoryPause) {
		now, ok := r.memory.read()
		if !ok {
			return
		}
		if needed(now.neededSince(before), now.starved); ended {
			return
		}
		before, ended = now, awaitEnd(pause)
	}
}

// neededSince returns the most that was held since an earlier reading. A spike between the two shows in the kernel's peak. The
// spike is missed if the cache of files has already raised that peak to the limit, and with cgroup v2 before Linux 5.19, which
// has no such peak.
func (now memoryReading) neededSince(before memoryReading) int64 {
	if now.peak > before.peak {
		return max(now.held, now.peak-max(before.other, now.other))
	}
	return now.held
}

func (g memoryGroup) read() (r memoryReading, ok bool) {
	text := func(file string) string {
		b, _ := os.ReadFile(filepath.Join(g.dir, file)) // empty if the group is gone, or the kernel lacks the file
		return string(b)
	}
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		return n
	}
	current, peak, private, shared := "memory.usage_in_bytes", "memory.max_usage_in_bytes", "total_rss", "total_shmem"
	if g.unified {
		current, peak, private, shared = "memory.current", "memory.peak", "anon", "shmem"
	}
	r.peak = number(text(peak))
	// Memory that a process takes or frees while the files are read must not count as cache.
	first, stat, second := number(text(current)), text("memory.stat"), number(text(current))
	for line := range strings.Lines(stat) {
		if name, value, _ := strings.Cut(line, " "); name == private || name == shared {
			r.held += number(value)
		}
	}
	kills := "memory.oom_control"
	if g.unified {
		kills = "memory.events"
	}
	for line := range strings.Lines(text(kills)) {
		if count, ok := strings.CutPrefix(line, "oom_kill "); ok {
			r.starved = number(count) > 0
		}
	}

	r.other = max(0, min(first, second)-r.held)
	return r, second > 0
}

// watchProcess returns a function that waits until a process or ctx has ended, for at most a pause. Before Linux 5.3 it
// always waits for the whole pause.
func watchProcess(ctx context.Context, pid int) (awaitEnd func(pause time.Duration) (ended bool), release func()) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return func(pause time.Duration) bool { time.Sleep(pause); return false }, func() {}
	}
	unix.SetNonblock(fd, true) // so that Go's poller waits for it, and not a thread
	file := os.NewFile(uintptr(fd), "process")
	raw, _ := file.SyscallConn() // fails only for nil
	stop := context.AfterFunc(ctx, func() { file.Close() })
	hasEnded := func(fd uintptr) bool {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return n > 0
	}
	return func(pause time.Duration) bool {
		file.SetReadDeadline(time.Now().Add(pause))
		return !os.IsTimeout(raw.Read(hasEnded))
	}, func() { stop(); file.Close() }
}
