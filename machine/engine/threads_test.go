package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestTheFirstThreadOfEachProcessIsRead(t *testing.T) {
	root := t.TempDir()
	add := func(pid, id int, times, state string) {
		dir := filepath.Join(root, fmt.Sprintf("proc/%d/task/%d", pid, id))
		err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/schedstat", []byte(times), 0o644),
			os.WriteFile(dir+"/status", []byte("Name:\tState:\tD\nState:\t"+state+"\n"), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
	for id := range maxThreads {
		add(1, 1+id, "5 0 1\n", "S (sleeping)")
	}
	add(900, 900, "700 30 4\n", "D (disk sleep)")
	add(901, 901, "0 0 0\n", "R (running)")

	threads := ReadThreads(root, []int{1, 900, 901, 902})
	_, hasUntimed := threads[901]
	if len(threads) != maxThreads || threads[900] != (Thread{700, 30, true}) || threads[1] != (Thread{Ran: 5}) || hasUntimed {
		t.Errorf("%d threads, with %+v, %+v and %+v", len(threads), threads[1], threads[900], threads[901])
	}
}
