package gpu

import (
	"context"
	"ddocker/internal/clock"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

const (
	// interval is the pause between two readings. A reading of eight GPUs makes about seventy
	// calls into the kernel. With a pause of two seconds, these and the transfer of the result to
	// the agent take less than a hundredth of a core.
	interval = 2 * time.Second
	// slow is how long a call may take before the child reports that it is waiting, and how long
	// before it reports so again. The GPUs are unknown meanwhile. After hung times in a row, the
	// same call counts as hung. There is no limit for a whole reading: if no other program keeps
	// the driver loaded, opening each GPU takes seconds.
	slow = 4 * time.Second
	hung = 3
)

// report is one line of the child's output.
type report struct {
	GPUs []GPU `json:"cards"`
	// Driver and CUDA are versions.
	Driver string `json:"driver,omitempty"`
	CUDA   string `json:"cuda,omitempty"`
	// Unchecked is as in State.
	Unchecked bool `json:"unchecked,omitempty"`
	// Error says what could not be read. If there are GPUs, it is about GPUs that are left out.
	Error string `json:"error,omitempty"`
	Fault Fault  `json:"fault,omitempty"` // the kind of Error
	// Recoveries are those that the driver tells, by the UUID of the whole GPU.
	Recoveries map[string]recovery `json:"recoveries,omitempty"`
	// Busy is the call that a reading is waiting for. All other fields are empty then.
	Busy string `json:"busy,omitempty"`
	// Fatal has new fatal errors. All other fields are empty then.
	Fatal fatalErrors `json:"fatal,omitempty"`
	// Absent is true if the host has neither an NVIDIA GPU nor a driver for one.
	Absent bool `json:"absent,omitempty"`
}

// Child is all that the child process does. It writes one line of JSON every two seconds, until ctx
// ends or w returns an error, as a pipe does when its reader is gone. On a host without an NVIDIA
// GPU it writes a single line that says so, and returns nil. If a call into the driver hangs, Child
// reports the call and returns without waiting for it. Child may end the process: see the package
// comment.
func Child(ctx context.Context, w io.Writer) error {
	d := newDriver(nvml.New(), "/proc", "/sys")
	d.toolkit = toolkitConfig
	d.dev, d.uvm.load = "/dev", modprobeUVM
	return watch(ctx, d, w)
}

func watch(ctx context.Context, d *driver, w io.Writer) error {
	out := json.NewEncoder(w)
	switch ret, err := await(ctx, d, out, d.start); {
	case err != nil:
		return err
	case ret == nvml.ERROR_LIBRARY_NOT_FOUND && d.hasGPU(): // perhaps its package is being upgraded
		return giveUp(out, faultError{FaultNoLibrary, NoLibrary})
	case ret == nvml.ERROR_LIBRARY_NOT_FOUND:
		// Any further call would end the process.
		return out.Encode(report{GPUs: []GPU{}, Absent: true})
	case ret == nvml.ERROR_LIB_RM_VERSION_MISMATCH:
		return giveUp(out, faultError{FaultUpgraded, Upgraded + " while another version is loaded: " + cure})
	case ret != nvml.SUCCESS:
		return giveUp(out, fmt.Errorf("start NVML: %w", ret))
	}
	for {
		// These go first and alone, because the reading after such an error may hang or fail.
		fatal, err := await(ctx, d, out, d.takeXids)
		if len(fatal) > 0 {
			err = out.Encode(report{Fatal: fatal})
		}
		if err != nil {
			return err
		}
		var fault error
		r, err := await(ctx, d, out, func() (r report) { r, fault = d.read(); return r })
		if err != nil {
			return err
		}
		if fault != nil {
			return giveUp(out, fault) // a new process can use a driver that was reloaded
		}
		if err := out.Encode(r); err != nil {
			return fmt.Errorf("write GPUs: %w", err)
		}
		if clock.Sleep(ctx, interval); ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// await runs do, which calls the driver, and reports to the reader while it is waiting. It gives up
// when a call hangs.
func await[T any](ctx context.Context, d *driver, out *json.Encoder, do func() T) (result T, err error) {
	done := make(chan T, 1)
	go func() { done <- do() }()
	tick := time.NewTicker(slow)
	defer tick.Stop()
	var last *call
	for times := 1; ; times++ {
		select {
		case result = <-done:
			return result, nil
		case <-ctx.Done():
			return result, context.Cause(ctx)
		case <-tick.C:
		}
		now := d.current.Load()
		if now != last {
			last, times = now, 1
		}
		if times == hung {
			return result, giveUp(out, fmt.Errorf("%s hangs", now))
		}
		if err := out.Encode(report{Busy: now.String()}); err != nil {
			return result, fmt.Errorf("write GPUs: %w", err)
		}
	}
}

// giveUp reports err to the reader, and returns it.
func giveUp(out *json.Encoder, err error) error {
	return errors.Join(err, out.Encode(report{Error: err.Error(), Fault: faultOf(err)}))
}
