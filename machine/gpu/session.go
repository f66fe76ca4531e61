package gpu

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxLine limits a line of the child's output, in bytes. A GPU takes about 300 bytes, and a
// process on it 150.
const maxLine = 4 << 20

// outcome says how far a child has come before it ended.
type outcome int

const (
	failed outcome = iota // it never reported GPUs
	worked                // it reported GPUs before it ended
	absent                // it found no NVIDIA GPU
)

// session runs one child to its end. Afterwards the GPUs are unknown, unless the child has found
// that there is no GPU.
func (r *Reader) session(ctx context.Context) outcome {
	var stderr tail
	cmd := r.command()
	cmd.Stderr = &stderr
	cmd.WaitDelay = grace
	lines, err := cmd.StdoutPipe()
	if err != nil {
		r.lose(fmt.Sprintf("start GPU reader: %v", err))
		return failed
	}
	if err := cmd.Start(); err != nil {
		r.lose(fmt.Sprintf("start GPU reader: %v", err))
		return failed
	}
	out, cause := r.follow(ctx, cmd, lines)
	why := ""
	if cause != nil {
		why = cause.Error()
	}
	if out != absent || why != "" {
		r.set(State{Reason: reason(why, nil, ""), Fault: faultOf(cause)})
	}
	err = reap(ctx, cmd.Wait, func() { _ = cmd.Process.Kill() }) // an error means that it has ended already
	if out == absent && why == "" && err == nil {
		return absent
	}
	r.set(State{Reason: reason(why, err, stderr.String()), Fault: faultOf(cause)})
	if out == absent {
		return failed
	}
	return out
}

// follow reads the child's lines until they end. It kills a child that is silent for too long, or
// that still runs when ctx ends. It returns why it has killed the child, or nil if the child ended
// by itself.
func (r *Reader) follow(ctx context.Context, cmd *exec.Cmd, lines io.ReadCloser) (outcome, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	unwatch := context.AfterFunc(ctx, func() {
		_ = cmd.Process.Kill() // an error means that it has ended already
		_ = lines.Close()      // a child that cannot be killed keeps its end open
	})
	defer unwatch()
	silence := fmt.Errorf("GPU reader has been silent for %v", r.patience)
	alarm := time.AfterFunc(r.patience, func() { cancel(silence) })
	defer alarm.Stop()

	out := failed
	scan := bufio.NewScanner(lines)
	scan.Buffer(nil, maxLine)
	for scan.Scan() {
		alarm.Reset(r.patience)
		said, err := r.take(scan.Bytes())
		if err != nil {
			cancel(err)
			break
		}
		if out = max(out, said); r.leaveDriverAlone() {
			cancel(faultError{FaultLeftAlone, LeftAlone})
			break
		}
	}
	if err := scan.Err(); err != nil {
		cancel(fmt.Errorf("read GPUs: %w", err))
	}
	return out, context.Cause(ctx)
}

// take processes one line of the child.
func (r *Reader) take(line []byte) (outcome, error) {
	var said report
	if err := json.Unmarshal(line, &said); err != nil {
		return failed, fmt.Errorf("read GPUs: %w", err)
	}
	switch {
	case said.Absent:
		r.set(State{Known: true})
		return absent, nil
	case said.Fatal != nil:
		r.resets.add(said.Fatal)
		return failed, nil
	case said.Busy != "":
		r.lose("GPU driver is slow: " + said.Busy)
		return failed, nil
	case said.GPUs == nil:
		return failed, faultError{said.Fault, cmp.Or(said.Error, "GPU reader reported no GPUs")}
	}
	r.unused = !slices.ContainsFunc(said.GPUs, func(g GPU) bool { return len(g.Processes) > 0 })
	if err := r.resets.load(); err != nil {
		return failed, fmt.Errorf("find out which GPUs wait for a reset: %w", err)
	}
	r.resets.settle(said.Recoveries)
	r.resets.mark(&said)
	r.set(State{GPUs: said.GPUs, Driver: said.Driver, CUDA: said.CUDA, Unchecked: said.Unchecked, Known: true, At: time.Now(), Reason: said.Error, Fault: said.Fault})
	return worked, nil
}

// reap waits for the child to end, and kills one that has only closed its output. If the driver
// hangs, the kernel may keep a killed process for as long. Meanwhile the GPUs are unknown, and no
// second child is started. The end of ctx ends the wait.
func reap(ctx context.Context, wait func() error, kill func()) error {
	ended := make(chan error, 1)
	go func() { ended <- wait() }()
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case err := <-ended:
		return err
	case <-timer.C:
		kill()
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return errors.New("GPU reader cannot be stopped")
	}
}

// reason returns why the GPUs are unknown. Why is set if the agent has ended the child. Otherwise
// the child ended by itself, with err and what it wrote to its standard error.
func reason(why string, err error, stderr string) string {
	switch {
	case why != "":
		return why
	case stderr != "" && err != nil:
		return fmt.Sprintf("GPU reader ended: %v: %s", err, stderr)
	case err != nil:
		return fmt.Sprintf("GPU reader ended: %v", err)
	}
	return "GPU reader ended"
}

// tail is a writer that keeps the last bytes written to it.
type tail struct {
	mu   sync.Mutex // a child that could not be stopped may still write
	kept []byte
}

// Write never fails.
func (t *tail) Write(p []byte) (int, error) {
	const most = 1 << 10
	t.mu.Lock()
	defer t.mu.Unlock()
	t.kept = append(t.kept, p...)
	if len(t.kept) > most {
		t.kept = append(t.kept[:0], t.kept[len(t.kept)-most:]...)
	}
	return len(p), nil
}

// String returns the kept bytes as a single line.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(strings.Fields(string(t.kept)), " ")
}
