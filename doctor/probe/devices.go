package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"ddocker/doctor"
	"ddocker/machine/engine"
	"ddocker/machine/engine/survey"
	"ddocker/machine/gpu"
)

const (
	// DeviceCommand is the hidden command that runs [DeviceChild].
	DeviceCommand = "device-child"
	// controlFile is the device that every program with a GPU opens first.
	controlFile = "/dev/nvidiactl"
)

// denied finds the running containers that may not use their GPUs, or have outdated rules for them. With
// cgroup v2 the rules are a BPF program, so only a process in the container's cgroup can find out.
func (m *Machine) denied(gpus []gpu.GPU) part {
	return func(ctx context.Context) (func(*doctor.Facts), error) {
		if !exists(controlFile) {
			return nil, nil
		}
		list, err := m.Engine.Running(ctx)
		if err != nil {
			return nil, err
		}
		found, outdated := make([]survey.Container, len(list)), make([]survey.Container, len(list))
		var children errgroup.Group
		children.SetLimit(4)
		for i, listed := range list {
			if len(listed.GPUs) == 0 {
				continue
			}
			children.Go(func() error {
				c, err := survey.Inspect(ctx, m.Engine, listed.ID)
				if engine.IsNotFound(err) {
					return nil
				} else if err != nil || c.PID == 0 {
					return err
				}
				args := []string{DeviceCommand, c.ID, strconv.Itoa(c.PID), controlFile}
				var numbers []string
				for _, device := range gpus {
					if slices.Contains(listed.GPUs, device.UUID) {
						numbers = append(numbers, device.Numbers...)
					}
					if device.Node != "" && slices.Contains(listed.GPUs, device.UUID) {
						args = append(args, device.Node)
					}
				}
				if c.Placed && engine.RulesOutdated(listed.Rules, numbers) {
					outdated[i] = c
					return nil // a restart would not help
				}
				refused, err := output(ctx, 0, self, args...)
				if err != nil && exists(fmt.Sprint("/proc/", c.PID)) { // else the child ended with the container
					return fmt.Errorf("container %s: %w", c.Name, err)
				}
				if refused != "" {
					found[i] = c
				}
				return nil
			})
		}
		err = children.Wait()
		none := func(c survey.Container) bool { return c.ID == "" }
		found, outdated = slices.DeleteFunc(found, none), slices.DeleteFunc(outdated, none)
		return func(f *doctor.Facts) { f.Denied, f.Outdated = found, outdated }, err
	}
}

// DeviceChild moves this process into the cgroups that decide on the devices of a container's process,
// and prints those of the files that it may not use there. It enters no namespace, so the container
// does not see it, and it opens no device, so a driver that hangs does not matter.
func DeviceChild(w io.Writer, container, pid string, files []string) error {
	for line := range strings.Lines(text(filepath.Join("/proc", pid, "cgroup"))) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		if controller != "" && controller != "devices" || !strings.Contains(group, container) { // the PID may be another's by now
			continue
		}
		if controller == "" && !exists("/sys/fs/cgroup/cgroup.controllers") {
			controller = "unified" // v2 beside v1
		}
		err := os.WriteFile(filepath.Join("/sys/fs/cgroup", controller, group, "cgroup.procs"), []byte("0"), 0)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for _, file := range files {
		if syscall.Access(file, unix.R_OK|unix.W_OK) == syscall.EPERM {
			fmt.Fprintln(w, file)
		}
	}
	return nil
}
