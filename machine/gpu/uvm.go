package gpu

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

const (
	// uvmModule is the part of the driver without which NVML works but CUDA does not. Nothing loads it at
	// boot on a host without a display.
	uvmModule = "nvidia-uvm"
	// loadTimeout ends before a call counts as hung.
	loadTimeout = (hung - 1) * slow
	loadRetry   = time.Minute
)

// uvmLoader is the child's attempts to load uvmModule.
type uvmLoader struct {
	load    func() error // nil: none is made
	next    time.Time
	failure error // of the last attempt
}

// lacksUVM reports whether programs cannot compute on the GPU before uvmModule is loaded. The GPU of a
// Jetson has a driver of its own, nvgpu, which needs none.
func (d *driver) lacksUVM(g *GPU) bool {
	return len(g.Numbers) > 0 && d.majors[uvmModule] == "" && !strings.Contains(g.Model, "(nvgpu)")
}

// loadUVM tries to load uvmModule if a GPU lacks it, and reports whether it has tried.
func (d *driver) loadUVM() bool {
	if d.uvm.load == nil || time.Now().Before(d.uvm.next) {
		return false
	}
	for _, g := range d.facts {
		if d.lacksUVM(&g) {
			d.current.Store(&call{"modprobe " + uvmModule, ""})
			d.uvm.failure, d.uvm.next = d.uvm.load(), time.Now().Add(loadRetry)
			return true
		}
	}
	return false
}

// reason returns why a GPU that lacks uvmModule is unavailable.
func (u *uvmLoader) reason() string {
	if u.failure == nil {
		return NoUVM
	}
	return NoUVM + ": " + u.failure.Error()
}

// modprobeUVM loads uvmModule with NVIDIA's program, which knows the distribution's name for it. Not all
// packages of the driver have that program, and it does not say why it fails.
func modprobeUVM() error {
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	defer cancel()
	if exec.CommandContext(ctx, "nvidia-modprobe", "-u", "-c=0").Run() == nil {
		return nil
	}
	var stderr tail
	cmd := exec.CommandContext(ctx, "modprobe", uvmModule)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	switch err := cmd.Run(); {
	case err == nil:
		return nil
	case stderr.String() != "":
		return errors.New(stderr.String())
	default:
		return fmt.Errorf("run modprobe: %w", err)
	}
}
