package gpu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"
)

const (
	smiDeadline = 10 * time.Second
	maxSMI      = 1 << 20 // bytes of its output; -q takes 200 KiB for 16 GPUs
)

// ErrNoGPU is returned if the host has no NVIDIA GPU.
var ErrNoGPU = errors.New("no NVIDIA GPU on this host")

// ErrRefused is returned for arguments with which nvidia-smi is not run.
var ErrRefused = errors.New("refused")

// SMI runs nvidia-smi with these arguments on this host, and writes its output to w. If the program
// is not installed and there are no arguments, it writes a table of the source's GPUs instead. For
// arguments that do more than read and end, it returns [ErrRefused], and [ErrNoGPU] if there is
// nothing to show. The program may run for at most ten seconds. If it fails, SMI writes nothing.
func SMI(ctx context.Context, w io.Writer, source Source, args []string) error {
	if err := checkReadOnly(args); err != nil {
		return err
	}
	program, err := exec.LookPath("nvidia-smi")
	if err == nil {
		return runSMI(ctx, w, program, args)
	}
	state := source.State()
	if !state.Known {
		return fmt.Errorf("read GPUs: %s", state.Reason)
	}
	if len(state.GPUs) == 0 && state.Reason == "" {
		return ErrNoGPU
	}
	if len(args) > 0 {
		return fmt.Errorf("%w: nvidia-smi is not installed on this host, so it cannot be run with %q; without arguments a table of the GPUs is shown", ErrRefused, args)
	}
	return draw(w, &state)
}

func runSMI(ctx context.Context, w io.Writer, program string, args []string) error {
	ctx, cancel := context.WithTimeout(ctx, smiDeadline)
	defer cancel()
	output := &head{space: maxSMI}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout, cmd.Stderr = output, output
	cmd.WaitDelay = time.Second
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case err := <-ended:
		if err != nil && ctx.Err() != nil {
			return timeoutError(ctx)
		}
		if err != nil {
			return fmt.Errorf("run nvidia-smi: %w: %s", err, bytes.TrimSpace(output.kept))
		}
		_, err = w.Write(output.kept)
		return err
	case <-ctx.Done(): // a hung driver may keep the program from dying
		return timeoutError(ctx)
	}
}

func timeoutError(ctx context.Context) error {
	return fmt.Errorf("run nvidia-smi: it did not end within %v: %w", smiDeadline, ctx.Err())
}

// head is a writer that keeps the first bytes written to it and drops the rest.
type head struct {
	kept  []byte
	space int
}

// Write never fails.
func (h *head) Write(p []byte) (int, error) {
	fit := min(len(p), h.space)
	h.kept = append(h.kept, p[:fit]...)
	h.space -= fit
	return len(p), nil
}
