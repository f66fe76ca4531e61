package lab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Host is one machine of a lab.
type Host struct {
	lab    *Lab
	number string // as in lab.sh, from 1
}

// Name returns the host's name: h1, h2 …
func (h *Host) Name() string { return "h" + h.number }

// Engine returns the address of the host's own Docker Engine.
func (h *Host) Engine() string { return "unix://" + filepath.Join(h.lab.Dir, h.Name(), "docker.sock") }

// Agent returns the address of the host's ddocker agent, which serves the whole cluster.
func (h *Host) Agent() string { return "unix://" + filepath.Join(h.lab.Dir, h.Name(), "ddocker.sock") }

// Command prepares a program that runs on the host: in its network, with its host name, with
// DOCKER_HOST set to its engine and DDOCKER_HOST to its agent.
func (h *Host) Command(ctx context.Context, args ...string) *exec.Cmd {
	return h.lab.command(ctx, append([]string{"exec", h.number}, args...)...)
}

// Result is the result of a command.
type Result struct {
	Stdout, Stderr string
	Code           int // exit code; -1 if a signal ended the command, or if it could not start
	Took           time.Duration
}

// Run runs a command on the host and waits for its end, for two minutes at most.
func (h *Host) Run(args ...string) Result {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var out, fault bytes.Buffer
	cmd := h.Command(ctx, args...)
	cmd.Stdout, cmd.Stderr = &out, &fault
	began := time.Now()
	err := cmd.Run()
	if cmd.ProcessState == nil { // it could not start
		return Result{Stderr: err.Error(), Code: -1}
	}
	return Result{out.String(), fault.String(), cmd.ProcessState.ExitCode(), time.Since(began)}
}

// DDocker runs ddocker on the host and returns its output. The test fails if the command fails.
func (h *Host) DDocker(t testing.TB, args ...string) string {
	t.Helper()
	return h.ok(t, append([]string{"ddocker"}, args...))
}

// Docker runs the stock docker client against the host's own engine.
func (h *Host) Docker(t testing.TB, args ...string) string {
	t.Helper()
	return h.ok(t, append([]string{"docker", "-H", h.Engine()}, args...))
}

func (h *Host) ok(t testing.TB, args []string) string {
	t.Helper()
	r := h.Run(args...)
	if r.Code != 0 {
		t.Fatalf("%s: %s: exit code %d\n%s%s", h.Name(), strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// GPUs gives the host these simulated GPUs. Each line has the format that nvml/nvml.c describes,
// such as "gpu model=TITAN Xp". The first call must come before the host's agent starts; later
// ones may come at any time.
func (h *Host) GPUs(t testing.TB, lines ...string) {
	t.Helper()
	h.lab.must(t, append([]string{"gpus", h.number}, lines...)...)
}

// InstallToolkit gives a host with GPUs another kind of NVIDIA's toolkit, and restarts its engine.
// gpus.sh describes the kinds.
func (h *Host) InstallToolkit(t testing.TB, kind string) {
	t.Helper()
	h.lab.must(t, "toolkit", h.number, kind)
}

// StartAgent starts the host's agent with additional flags, and returns when it answers. If its
// data directory belongs to a cluster, the agent rejoins that cluster.
func (h *Host) StartAgent(t testing.TB, flags ...string) {
	t.Helper()
	h.lab.must(t, append([]string{"agent", h.number}, flags...)...)
}

// StopAgent ends the host's agent as systemd would, and returns how long that took.
func (h *Host) StopAgent(t testing.TB) time.Duration {
	t.Helper()
	began := time.Now()
	h.lab.must(t, "halt", h.number, "TERM")
	return time.Since(began)
}

// KillAgent ends the host's agent with SIGKILL and returns when it is gone.
func (h *Host) KillAgent(t testing.TB) { t.Helper(); h.lab.must(t, "halt", h.number, "KILL") }

// AgentLog returns everything that the host's agents have logged so far.
func (h *Host) AgentLog() string {
	text, _ := os.ReadFile(filepath.Join(h.lab.Dir, h.Name(), "agent.log"))
	return string(text)
}

// Cut unplugs the host's network cable.
func (h *Host) Cut(t testing.TB) { t.Helper(); h.lab.must(t, "cut", h.number) }

// LimitRate limits the host's incoming traffic to rate, such as "400mbit", until Mend.
func (h *Host) LimitRate(t testing.TB, rate string) {
	t.Helper()
	h.lab.must(t, "slow", h.number, rate)
}

// DropPackets drops a share of the host's incoming packets, such as "0.01", until Mend.
func (h *Host) DropPackets(t testing.TB, share string) {
	t.Helper()
	h.lab.must(t, "lossy", h.number, share)
}

// Mend plugs the host's cable in again and undoes Slow and Lossy.
func (h *Host) Mend(t testing.TB) { t.Helper(); h.lab.must(t, "mend", h.number) }

// Move gives the host another address in the lab's network. last is its last number.
func (h *Host) Move(t testing.TB, last int) {
	t.Helper()
	h.lab.must(t, "move", h.number, fmt.Sprint(last))
}

// HangEngine stops the host's engine with SIGSTOP: it accepts connections and never answers.
func (h *Host) HangEngine(t testing.TB) { t.Helper(); h.lab.must(t, "engine", h.number, "STOP") }

// WakeEngine undoes HangEngine.
func (h *Host) WakeEngine(t testing.TB) { t.Helper(); h.lab.must(t, "engine", h.number, "CONT") }

// RestartEngine ends the host's engine with a signal, TERM or KILL, and starts it again.
func (h *Host) RestartEngine(t testing.TB, signal string) {
	t.Helper()
	h.lab.must(t, "restart", h.number, signal)
}

// EnableLiveRestore lets the host's containers outlive its engine from now on (live-restore).
func (h *Host) EnableLiveRestore(t testing.TB) { t.Helper(); h.lab.must(t, "live", h.number) }

// SmallDisk puts the data directory of the host's agent on a disk of this size, such as "8m". The
// agent must not have been started yet.
func (h *Host) SmallDisk(t testing.TB, size string) {
	t.Helper()
	h.lab.must(t, "small", h.number, size)
}

// FillDisk fills that disk completely.
func (h *Host) FillDisk(t testing.TB) { t.Helper(); h.lab.must(t, "fill", h.number) }

// EmptyDisk undoes FillDisk.
func (h *Host) EmptyDisk(t testing.TB) { t.Helper(); h.lab.must(t, "empty", h.number) }

// MoveDataRoot moves the directory of the host's engine to another path, and restarts the engine.
func (h *Host) MoveDataRoot(t testing.TB) { t.Helper(); h.lab.must(t, "relocate", h.number) }
