package inside

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// The shell shares the output with its printer, and has printed before. It writes nothing later, not even "Hangup":
// beside what is left in the pipe, that would count as printing. Under nohup, it would inherit that SIGHUP is ignored.
func TestOnlyWhoGoesOnPrintingIsHungUp(t *testing.T) {
	output, end, err := os.Pipe()
	must(t, err)
	defer output.Close()
	shell := exec.Command("env", "--default-signal=HUP", "sh", "-c", `exec 2>&-; echo once; read go; sh -c 'trap "" PIPE; while :; do echo; done'; exit $?`)
	shell.Stdout, shell.SysProcAttr = end, &syscall.SysProcAttr{Setsid: true}
	input, err := shell.StdinPipe()
	must(t, err, shell.Start(), end.Close())
	_, err = io.ReadFull(output, make([]byte, len("once\n")))
	name := readDescriptor(shell.Process.Pid, "1")
	must(t, err, input.Close())
	Session{Container: "/", PID: shell.Process.Pid}.watchOutput(name, output)
	if err := shell.Wait(); shell.ProcessState.ExitCode() != 128+int(syscall.SIGHUP) {
		t.Errorf("the shell has not outlived its printer: %v", err)
	}
}

func TestAWriteIsNoticedThatTheEngineHasRead(t *testing.T) {
	engine, end, err := os.Pipe()
	must(t, err)
	defer engine.Close()
	defer end.Close()
	output, err := os.Open("/proc/self/fd/" + strconv.Itoa(int(engine.Fd())))
	must(t, err, output.SetReadDeadline(time.Time{}))
	defer output.Close()
	defer new(Notifiers).interruptAtWrites(output)()
	defer time.AfterFunc(time.Minute, func() { output.Close() }).Stop()
	_, err = end.WriteString("x")
	must(t, err)
	piece := make([]byte, 1)
	_, err = engine.Read(piece)
	must(t, err)
	if _, err := output.Read(piece); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the read has ended with %v", err)
	}
}
