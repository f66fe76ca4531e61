package gpu

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// scripted is the environment variable that makes the test binary play a child.
const scripted = "GPU_TEST_CHILD"

const twoGPUs = `{"cards":[{"uuid":"GPU-a","index":"0","model":"TITAN Xp","memory":1024},{"uuid":"GPU-b","index":"1"}]}`

func TestMain(m *testing.M) {
	if script := os.Getenv(scripted); script != "" {
		os.Exit(play(script))
	}
	os.Exit(m.Run())
}

// play is the child process. Each script is one way in which a child can behave.
func play(script string) int {
	switch script {
	case "absent":
		fmt.Println(`{"cards":[],"absent":true}`)
	case "real":
		if Child(context.Background(), os.Stdout) != nil {
			return 1
		}
	case "reads":
		fmt.Println(twoGPUs)
		awaitDeath()
	case "partly":
		fmt.Println(`{"cards":[{"uuid":"GPU-a"}],"error":"card 1: GPU is lost"}`)
	case "dies":
		fmt.Println(twoGPUs)
		fmt.Fprintln(os.Stderr, "ddocker: symbol lookup error:\nundefined symbol: nvmlX")
		return 127
	case "fails":
		fmt.Println(`{"cards":null,"error":"start NVML: driver not loaded"}`)
		awaitDeath()
	case "silent":
		awaitDeath()
	case "babbles":
		fmt.Println("NVRM: hello")
		awaitDeath()
	case "halves":
		fmt.Print(twoGPUs[:len(twoGPUs)/2])
	case "hangs":
		fmt.Println(twoGPUs)
		fmt.Println(`{"cards":null,"busy":"nvmlDeviceGetPowerUsage of GPU 1"}`)
		fmt.Println(`{"cards":null,"error":"nvmlDeviceGetPowerUsage of GPU 1 hangs"}`)
		awaitDeath()
	case "waits":
		fmt.Println(twoGPUs)
		fmt.Println(`{"cards":null,"busy":"nvmlDeviceGetPowerUsage of GPU 1"}`)
		awaitDeath()
	case "says nothing":
		fmt.Println(`{}`)
		awaitDeath()
	case "floods":
		fmt.Println(strings.Repeat("x", 2*maxLine))
		awaitDeath()
	}
	return 0
}

// awaitDeath blocks until the parent has killed this process or has ended.
func awaitDeath() { _, _ = io.Copy(io.Discard, os.Stdin) }

// child returns a command that plays a script. Its input stays open as long as the test runs.
func child(t *testing.T, script string) func() *exec.Cmd {
	t.Helper()
	input, keep, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { input.Close(); keep.Close() })
	return func() *exec.Cmd {
		cmd := exec.Command("/proc/self/exe")
		cmd.Env = append(os.Environ(), scripted+"="+script, "GORACE=atexit_sleep_ms=0")
		cmd.Stdin = input
		return cmd
	}
}

func said(r *Reader) ([]GPU, bool, string) {
	s := r.State()
	return s.GPUs, s.Known, s.Reason
}

func TestGPUsAreUnknownBeforeTheFirstWord(t *testing.T) {
	r := New(Config{})
	if gpus, known, reason := said(r); known || len(gpus) > 0 || reason != "not read yet" {
		t.Errorf("GPUs are %v, known %v, %q", gpus, known, reason)
	}
}

func TestAChildsEndIsExplained(t *testing.T) {
	for _, c := range []struct {
		script string
		went   outcome
		known  bool
		reason string
	}{
		{"absent", absent, true, ""},
		{"dies", worked, false, "GPU reader ended: exit status 127: ddocker: symbol lookup error: undefined symbol: nvmlX"},
		{"partly", worked, false, "GPU reader ended"},
		{"fails", failed, false, "start NVML: driver not loaded"},
		{"silent", failed, false, "GPU reader has been silent for 200ms"},
		{"halves", failed, false, "read GPUs: unexpected end of JSON input"},
		{"hangs", worked, false, "nvmlDeviceGetPowerUsage of GPU 1 hangs"},
		{"says nothing", failed, false, "GPU reader reported no GPUs"},
		{"babbles", failed, false, "read GPUs: invalid character 'N' looking for beginning of value"},
		{"floods", failed, false, "read GPUs: bufio.Scanner: token too long"},
	} {
		t.Run(c.script, func(t *testing.T) {
			r := New(Config{Command: child(t, c.script)})
			if c.script == "silent" {
				r.patience = 200 * time.Millisecond
			}
			went := r.session(t.Context())
			gpus, known, reason := said(r)
			if went != c.went || known != c.known || reason != c.reason || len(gpus) > 0 {
				t.Errorf("outcome %v, GPUs %v, known %v, %q; want outcome %v, no GPUs, known %v, %q",
					went, gpus, known, reason, c.went, c.known, c.reason)
			}
		})
	}
}

func TestAMissingProgramIsExplained(t *testing.T) {
	r := New(Config{Command: func() *exec.Cmd { return exec.Command("/no/such/program") }})
	if went := r.session(t.Context()); went != failed {
		t.Errorf("outcome is %v, want failed", went)
	}
	if _, known, reason := said(r); known || !strings.Contains(reason, "/no/such/program") {
		t.Errorf("known %v, %q; want a reason that names the program", known, reason)
	}
}

func TestGPUsAreKnownWhileTheChildReads(t *testing.T) {
	r := New(Config{Command: child(t, "reads")})
	ctx, cancel := context.WithCancel(t.Context())
	changes := make(chan struct{}, 9)
	r.changed = func() { changes <- struct{}{} }
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()

	<-changes
	gpus, known, reason := said(r)
	if !known || reason != "" || len(gpus) != 2 || gpus[0].UUID != "GPU-a" || gpus[0].Memory != 1024 {
		t.Errorf("GPUs are %v, known %v, %q", gpus, known, reason)
	}

	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Run ended with %v", err)
	}
	if gpus, known, _ := said(r); known || len(gpus) > 0 {
		t.Errorf("after Run the GPUs are %v, known %v", gpus, known)
	}
}

func TestAGPUThatFailsIsLeftOutWithAReason(t *testing.T) {
	r := New(Config{})
	if _, err := r.take([]byte(`{"cards":[{"uuid":"GPU-a"}],"error":"card 1: GPU is lost"}`)); err != nil {
		t.Fatal(err)
	}
	if gpus, known, reason := said(r); !known || len(gpus) != 1 || reason != "card 1: GPU is lost" {
		t.Errorf("GPUs are %v, known %v, %q", gpus, known, reason)
	}
}

func TestGPUsAreUnknownWhileTheDriverIsSlow(t *testing.T) {
	r := New(Config{Command: child(t, "waits")})
	ctx, cancel := context.WithCancel(t.Context())
	var states []State
	r.changed = func() {
		if states = append(states, r.State()); len(states) == 2 {
			cancel()
		}
	}
	r.session(ctx)
	if len(states) < 2 || !states[0].Known || states[1].Known || states[1].Reason != "GPU driver is slow: nvmlDeviceGetPowerUsage of GPU 1" {
		t.Errorf("the states were %+v", states)
	}
}

// A driver can keep a killed process alive for ever. No other child may be started meanwhile.
func TestAChildThatDoesNotDieIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, killed := make(chan error), 0
		wait, kill := func() error { return <-ended }, func() { killed++ }
		time.AfterFunc(time.Hour, func() { ended <- errors.New("signal: killed") })
		start := time.Now()
		if err := reap(t.Context(), wait, kill); err == nil || err.Error() != "signal: killed" || time.Since(start) != time.Hour || killed != 1 {
			t.Errorf("after %v, killed %d times: %v", time.Since(start), killed, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		defer close(ended)
		if err := reap(ctx, wait, kill); err == nil || err.Error() != "GPU reader cannot be stopped" {
			t.Errorf("when the agent ends: %v", err)
		}
	})
}

func TestAChildThatKeepsFailingIsStartedLessAndLess(t *testing.T) {
	begin := child(t, "dies")
	ctx, cancel := context.WithCancel(t.Context())
	var starts []time.Time
	r := New(Config{Command: func() *exec.Cmd {
		if starts = append(starts, time.Now()); len(starts) == 6 {
			cancel()
		}
		return begin()
	}})
	r.retry = 20 * time.Millisecond
	if err := r.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if last := starts[5].Sub(starts[4]); last < 16*r.retry {
		t.Errorf("the sixth start came %v after the fifth", last)
	}
}

// A GPU cannot be reset while any process has the driver open.
func TestTheDriverOfADrainedHostIsLeftAlone(t *testing.T) {
	var drained atomic.Bool
	begin := child(t, "reads")
	var cmd *exec.Cmd
	states := make(chan State)
	r := New(Config{Command: func() *exec.Cmd { cmd = begin(); return cmd }, Drained: drained.Load})
	r.changed = func() { states <- r.State() }
	r.retry = time.Millisecond
	drained.Store(true)
	ended := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- r.Run(ctx); close(states) }()
	next := func(known bool, reason string) {
		t.Helper()
		for s := range states {
			if s.Known == known && s.Reason == reason && (s.Fault == FaultLeftAlone) == (reason == LeftAlone) {
				return
			}
		}
	}
	next(false, LeftAlone)
	next(false, LeftAlone) // reported when the child is ended, and again while there is none
	next(false, LeftAlone)
	if cmd.ProcessState == nil {
		t.Error("the child is still running")
	}
	drained.Store(false)
	next(true, "")
	cancel()
	for range states { // until Run has ended
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestADeadChildIsStartedAgain(t *testing.T) {
	begin := child(t, "dies")
	ctx, cancel := context.WithCancel(t.Context())
	starts := 0
	r := New(Config{Command: func() *exec.Cmd {
		if starts++; starts == 3 {
			cancel()
		}
		return begin()
	}})
	r.retry = time.Millisecond
	if err := r.Run(ctx); err != nil || starts != 3 {
		t.Errorf("after %d starts Run ended with %v, want 3 and no error", starts, err)
	}
}

func TestStartsAreSpaced(t *testing.T) {
	wait := pace{first: firstRetry}
	for i, step := range []struct {
		went outcome
		want time.Duration
	}{
		{failed, time.Second}, {failed, 2 * time.Second}, {failed, 4 * time.Second}, {failed, 8 * time.Second},
		{failed, 16 * time.Second}, {failed, 32 * time.Second}, {failed, time.Minute}, {failed, time.Minute},
		{worked, time.Second}, {failed, 2 * time.Second}, {absent, time.Hour}, {absent, time.Hour},
	} {
		if got := wait.after(step.went); got != step.want {
			t.Errorf("step %d waits %v, want %v", i, got, step.want)
		}
	}
}
