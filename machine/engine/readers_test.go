package engine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// shell starts a script whose input is a pipe, and returns when the script has written something.
func shell(t *testing.T, script string) (cmd *exec.Cmd, in io.WriteCloser) {
	t.Helper()
	cmd = exec.Command("sh", "-c", script)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return cmd, in
}

func TestWhoWaitsForAnInputThatBrokeOffIsKilled(t *testing.T) {
	cmd, _ := shell(t, "echo; cat; exit 0")
	for over := false; !over; { // the script may not have started to read yet
		var err error
		if over, err = killReaders("/proc", cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
	}
	err := cmd.Wait()
	if status, ok := errors.AsType[*exec.ExitError](err); !ok || status.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Errorf("the script ended with %v", err)
	}
}

func TestWhoDoesSomethingElseGoesOn(t *testing.T) {
	for script, over := range map[string]bool{
		"echo; exec sleep 1000":                  false, // sleep's system call has the arguments 0, 0
		"exec </dev/null; echo; exec sleep 1000": true,
	} {
		cmd, _ := shell(t, script)
		state := func() string {
			text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
		for !strings.Contains(state(), "(sleep) S") {
			runtime.Gosched()
		}
		if got, err := killReaders("/proc", cmd.Process.Pid); got != over || err != nil {
			t.Errorf("%s: over %v, %v", script, got, err)
		}
		if now := state(); !strings.Contains(now, "(sleep) S") {
			t.Errorf("%s: %s", script, now)
		}
	}
}
