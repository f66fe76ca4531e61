package inside

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestALauncherThatWasLeftPausedGoesOn(t *testing.T) {
	const variable = "DDOCKER_TEST_LAUNCHER_ROOT"
	if root := os.Getenv(variable); root != "" { // the launcher: only a process with its own root counts as a container's
		if err := unix.Chroot(root); err != nil {
			t.Fatal(err)
		}
		unix.Tgkill(os.Getpid(), unix.Gettid(), unix.SIGSTOP)
		syscall.Exit(0)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	paused := exec.CommandContext(ctx, "/proc/self/exe", "-test.run", "^"+t.Name()+"$")
	paused.Env = append(os.Environ(), variable+"="+t.TempDir())
	paused.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}}
	if err := paused.Start(); err != nil {
		t.Fatal(err)
	}
	var status unix.WaitStatus
	if _, err := unix.Wait4(paused.Process.Pid, &status, unix.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Fatal("it has not paused:", status, err)
	}
	resumeLaunchers("/", []*process{{pid: paused.Process.Pid, program: "torchrun"}}) // the name of every control group has a slash
	if err := paused.Wait(); err != nil {
		t.Error(err)
	}
}
