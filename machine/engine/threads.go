package engine

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// maxThreads bounds the files that [ReadThreads] reads.
const maxThreads = 256

// Thread is what the kernel's scheduler knows about a thread.
type Thread struct {
	// Ran is for how long it has had a core, and Waited for how long it has wanted one in vain.
	Ran, Waited time.Duration
	// IsBlocked says that it is in a wait that no signal interrupts, which is nearly always one for files.
	IsBlocked bool
}

// Threads reads the threads of a run, as [ReadThreads] does. It returns none if the control group is hidden from the agent.
func (e *Engine) Threads(r *Run) map[int]Thread {
	if r.counter == "" {
		return nil
	}
	pids, err := listGroup(filepath.Dir(r.counter))
	if err != nil {
		return nil
	}
	return ReadThreads(e.root, pids)
}

// ReadThreads reads threads of these processes by their IDs, from the directory "proc" in root. The first thread of each
// process goes before all others, because libraries keep large pools that sleep.
func ReadThreads(root string, pids []int) map[int]Thread {
	threads := map[int]Thread{}
	read := func(pid, id int) {
		if _, isRead := threads[id]; isRead || len(threads) == maxThreads {
			return
		}
		if t, ok := (process{root, pid}).readThread(id); ok {
			threads[id] = t
		}
	}

	for _, pid := range pids {
		read(pid, pid)
	}
	for _, pid := range pids {
		if len(threads) == maxThreads {
			break
		}
		tasks, _ := os.ReadDir(filepath.Join(root, "proc", strconv.Itoa(pid), "task")) // the process may have ended
		for _, task := range tasks {
			if id, err := strconv.Atoi(task.Name()); err == nil {
				read(pid, id)
			}
		}
	}
	return threads
}

// readThread fails if the thread has ended, or if the kernel keeps no such times.
func (p process) readThread(id int) (t Thread, ok bool) {
	dir := "task/" + strconv.Itoa(id)
	if _, err := fmt.Sscan(string(p.read(dir+"/schedstat")), &t.Ran, &t.Waited); err != nil || t.Ran == 0 {
		return Thread{}, false
	}

	// The file "stat" would wait for a process that hangs in an exec, as on a dead file server.
	t.IsBlocked = bytes.Contains(p.read(dir+"/status"), []byte("\nState:\tD"))
	return t, true
}
