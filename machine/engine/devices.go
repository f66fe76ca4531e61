package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrGPUsUnlisted says that systemd restricts a container's devices, and that no device of a GPU is known.
var ErrGPUsUnlisted = errors.New("the device numbers of its GPUs are not known at the moment")

// ListDevices makes sure that systemd knows the devices of a running container's GPUs. Numbers are those of
// the devices, such as "195:0". If there are none, those in its rules of [GrantRule] count.
//
// With the cgroup driver systemd, each update of a container and each reload of systemd leave it only the
// devices in its unit's DeviceAllow. Runc writes that list when it starts the container, without what
// NVIDIA's hook allows, and in versions 1.1.3 to 1.1.6 without devices that have no link in /dev/char.
func (e *Engine) ListDevices(ctx context.Context, id string, numbers []string) error {
	if !e.local {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil || in.State == nil || in.State.Pid == 0 || in.HostConfig == nil {
		return err
	}
	groups, err := os.ReadFile(filepath.Join(e.root, "proc", strconv.Itoa(in.State.Pid), "cgroup"))
	unit := "docker-" + in.ID + ".scope"
	if errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Contains(groups, []byte("/"+unit)) {
		return nil // it has ended, or its cgroup is not systemd's
	} else if err != nil {
		return err
	}
	if len(numbers) == 0 {
		numbers = numbersOfRules(in.HostConfig.DeviceCgroupRules)
	}
	shown, err := systemctl(ctx, "show", "--property=DevicePolicy,DeviceAllow", unit)
	if err != nil {
		return err
	}
	missing, err := unlistedDevices(shown, numbers)
	if len(missing) > 0 {
		_, err = systemctl(ctx, append([]string{"set-property", "--runtime", unit}, missing...)...) // adds to the list
	}
	return err
}

// RulesOutdated reports whether [Container.Rules] have numbers that the container's GPUs have lost, as may
// happen at each boot. Such a rule opens another device to it, and cannot be changed. Numbers are the present ones.
func RulesOutdated(rules, numbers []string) bool {
	exceeds := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(number string) bool { return !slices.Contains(b, number) })
	}
	had := numbersOfRules(rules)
	return exceeds(had, numbers) && exceeds(numbers, had)
}

// numbersOfRules returns the device numbers in the rules of GrantRule.
func numbersOfRules(rules []string) (numbers []string) {
	for _, rule := range rules {
		if grantRule.MatchString(rule) {
			numbers = append(numbers, strings.Fields(rule)[1])
		}
	}
	return numbers
}

// unlistedDevices returns the properties that a unit lacks to use these devices. Shown is the output of
// systemctl show. A unit that may use all devices lacks none: a first entry would forbid all others.
func unlistedDevices(shown string, numbers []string) (missing []string, err error) {
	const allow = "DeviceAllow=/dev/char/"
	lines := strings.Split(shown, "\n")
	if !slices.Contains(lines, "DevicePolicy=strict") {
		return nil, nil
	}
	if len(numbers) == 0 && !strings.Contains(shown, allow+"195:") {
		return nil, ErrGPUsUnlisted
	}
	for _, number := range numbers {
		if !slices.ContainsFunc(lines, func(line string) bool {
			rights, listed := strings.CutPrefix(line, allow+number+" ")
			return listed && strings.Contains(rights, "r") && strings.Contains(rights, "w")
		}) {
			missing = append(missing, allow+number+" rwm")
		}
	}
	return missing, nil
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %s", args[0], strings.Join(strings.Fields(err.Error()+" "+stderr.String()), " "))
	}
	return string(out), nil
}
