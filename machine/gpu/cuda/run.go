package cuda

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"ddocker/protocol"
)

// Command is the hidden command that calls [Run]. Its argument is a [Task] as JSON.
const Command = "cuda-child"

const (
	// lifetime frees the GPU if the agent has died during a test.
	lifetime  = 4 * time.Minute
	roundTime = 500 * time.Millisecond
	// chunkWords is how much of the result is copied at once: one MiB.
	chunkWords = 1 << 18
)

// Task says what a test container does.
type Task struct {
	// UUID and Bus are those of the granted GPU, as NVML has them. Without a UUID, the container must see no GPU.
	UUID, Bus string
	Memory    int64 // bytes that the kernel fills; whole MiB
	Excess    int64 // bytes to allocate beyond that
}

// Status is a line of a test container's output.
type Status struct {
	Step    protocol.StepName // the step that is running, or has failed
	Error   string
	Rounds  int  // how often the task's check has passed
	Refused bool // the driver has refused the excess
}

// Run does a task until ctx ends, and writes a [Status] after each step and round. Dev is the directory of device files.
func Run(ctx context.Context, task Task, dev string, w io.Writer) error {
	runtime.LockOSThread() // a CUDA context belongs to a thread
	ctx, cancel := context.WithTimeout(ctx, lifetime)
	defer cancel()
	p := &progress{out: json.NewEncoder(w)}
	if err := task.run(ctx, dev, p); err != nil {
		p.Error = err.Error()
	}
	return p.out.Encode(p.Status)
}

type progress struct {
	Status
	out *json.Encoder
}

// enter writes the status before a step, so that a crash or a hang is blamed on that step.
func (p *progress) enter(step protocol.StepName) {
	p.Step = step
	p.out.Encode(p.Status) // the agent notices missing lines
}

func (t Task) run(ctx context.Context, dev string, p *progress) error {
	p.enter(protocol.StepStart)
	devices, err := listDevices()
	if err != nil && t.UUID != "" { // a container without GPUs should have no working CUDA
		return err
	}
	p.enter(protocol.StepIsolation)
	files, _ := filepath.Glob(filepath.Join(dev, "nvidia[0-9]*")) // fails only for a bad pattern
	if err := t.checkIsolation(devices, files); err != nil {
		return err // before any work, because the GPU may be another user's
	}
	if t.UUID == "" {
		p.Rounds++
		return nil
	}
	p.enter(protocol.StepKernel)
	k, err := loadKernel(devices[0], t.Memory)
	if err != nil {
		return err
	}
	if err := k.verify(k.words); err != nil {
		return err
	}
	if t.Excess > 0 {
		_, err := allocate(t.Excess)
		if p.Refused = errors.Is(err, errOutOfMemory); err != nil && !p.Refused {
			return err
		}
	}
	for ctx.Err() == nil {
		p.Rounds++
		p.enter(protocol.StepKernel)
		for end := time.Now().Add(roundTime); ctx.Err() == nil && time.Now().Before(end); {
			if err := k.run(0); err != nil {
				return err
			}
		}
		if err := k.verify(chunkWords); err != nil {
			return err
		}
	}
	return nil
}

func (t Task) checkIsolation(devices []device, files []string) error {
	granted := 1
	if t.UUID == "" {
		granted = 0
	}
	switch {
	case len(devices) != granted:
		return fmt.Errorf("CUDA's count of GPUs is %d in a container that was granted %d", len(devices), granted)
	case len(files) > granted:
		return fmt.Errorf("the container has more GPUs than the %d granted: %s", granted, strings.Join(files, ", "))
	case granted == 1 && !t.matches(devices[0]):
		return fmt.Errorf("the container was granted %s at %s, but CUDA shows %s at %s", t.UUID, t.Bus, devices[0].uuid, devices[0].bus)
	}
	return nil
}

// standardUUID does not match the names that older drivers give to MIG devices.
var standardUUID = regexp.MustCompile(`^(?:GPU|MIG)-([0-9a-f-]{36})$`)

// matches compares UUIDs if NVML and CUDA both have one, and otherwise PCI addresses, which NVML pads with more zeros.
func (t Task) matches(d device) bool {
	if parts := standardUUID.FindStringSubmatch(t.UUID); parts != nil && d.uuid != "" {
		return parts[1] == d.uuid
	}
	return strings.EqualFold(strings.TrimLeft(t.Bus, "0"), strings.TrimLeft(d.bus, "0"))
}

// verify runs the kernel, and checks the first words of its result. The seed is new, so an old result does not pass.
func (k *kernel) verify(words int) error {
	seed := rand.Uint32()
	if err := k.run(seed); err != nil {
		return err
	}
	chunk := make([]uint32, chunkWords)
	for first := 0; first < words; first += chunkWords {
		if err := k.read(chunk, first); err != nil {
			return err
		}
		for offset, got := range chunk {
			if i := uint32(first + offset); got != i*i+seed {
				return fmt.Errorf("the kernel's result is wrong: number %d is %d instead of %d", i, got, i*i+seed)
			}
		}
	}
	return nil
}
