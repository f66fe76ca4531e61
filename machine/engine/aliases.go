package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/system"
	"github.com/docker/docker/api/types/versions"

	"ddocker/internal/clock"
	"ddocker/machine/engine/cdi"
)

const (
	// listsDevices is the first API version, that of Docker Engine 28.2, in which an engine tells which CDI
	// devices it knows.
	listsDevices = "1.50"
	// aliasTimeout is how long an engine may take to read the aliases, and aliasEvery how often it is asked.
	aliasTimeout = 10 * time.Second
	aliasEvery   = 20 * time.Millisecond
	// TrialAlias is the alias of trial containers.
	TrialAlias = "trial"
)

// ErrNoAliases says that an engine cannot give GPUs by an alias: see package cdi.
var ErrNoAliases = errors.New("the Docker Engine is older than 28.2, or has CDI switched off")

// aliasDirs returns where the engine reads CDI specifications, or nil if it cannot have aliases.
func (e *Engine) aliasDirs(ctx context.Context) (cdi.Dirs, error) {
	d, err := e.speak(ctx)
	if err != nil || !e.local || versions.LessThan(d.max, listsDevices) {
		return nil, err
	}
	return e.specificationDirs(ctx)
}

// HasAliases reports whether the engine can give GPUs by an alias.
func (e *Engine) HasAliases(ctx context.Context) bool {
	dirs, _ := e.aliasDirs(ctx) // there are none after an error
	return len(dirs) > 0
}

// SetAlias changes what an alias means, and returns when every later start of a container sees that.
func (e *Engine) SetAlias(ctx context.Context, alias string, means cdi.Alias, driver cdi.Driver) error {
	left, err := e.ChangeAliases(ctx, driver, func(all cdi.Aliases) { all[alias] = means })
	return errors.Join(err, left[alias])
}

// ChangeAliases is like SetAlias for any change. Left has the aliases that are not possible, with the reason.
func (e *Engine) ChangeAliases(ctx context.Context, driver cdi.Driver, change func(cdi.Aliases)) (left map[string]error, err error) {
	dirs, err := e.aliasDirs(ctx)
	if err != nil {
		return nil, err
	}
	if len(dirs) == 0 {
		return nil, ErrNoAliases
	}
	select {
	case e.aliasing <- struct{}{}:
		defer func() { <-e.aliasing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	all := dirs.Read()
	hadNone := len(all) == 0
	if change(all); hadNone && len(all) == 0 {
		return nil, nil
	}
	proof, left, err := dirs.Write(all, driver)
	if err != nil || proof == "" || proof == e.aliasesRead {
		return left, err
	}
	if err = e.awaitDevice(ctx, proof); err == nil {
		e.aliasesRead = proof
	}
	return left, err
}

// MakeAliasesLast lets the engine start containers without an agent, also after a reboot. An alias keeps its present GPUs. One
// that means nothing now gets those that are given here.
func (e *Engine) MakeAliasesLast(ctx context.Context, gpus map[string][]string) error {
	dirs, err := e.aliasDirs(ctx)
	if len(dirs) == 0 || len(gpus) == 0 {
		return err
	}
	present, lasting, sample := dirs.Read(), maps.Clone(gpus), ""
	for alias := range lasting {
		if means, ok := present[alias]; ok {
			lasting[alias] = means.GPUs
		}
		sample = lasting[alias][0]
	}
	hook, _ := exec.LookPath("nvidia-container-runtime-hook") // empty if there is none
	// After a failed trial the hook is the better guess: it works again as soon as the driver or the disk is repaired.
	if way, err := e.GPUs(ctx, sample); err == nil && !way.CallsHook() {
		hook = ""
	}
	return dirs.WriteLasting(lasting, hook)
}

// awaitDevice returns when the engine lists a CDI device.
func (e *Engine) awaitDevice(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	for end := time.Now().Add(aliasTimeout); time.Now().Before(end); clock.Sleep(ctx, aliasEvery) {
		info, err := c.Info(ctx)
		if err != nil || slices.ContainsFunc(info.DiscoveredDevices, func(d system.DeviceInfo) bool { return d.ID == name }) {
			return err
		}
	}
	return fmt.Errorf("the Docker Engine has not read ddocker's CDI specification within %v", aliasTimeout)
}

// TryAlias finds out whether a container can start with such an alias, as GPUs does for the other ways.
// It returns why not, or "" if it can. For an alias without a limit, it also returns "" if there can be no such alias.
func (e *Engine) TryAlias(ctx context.Context, means cdi.Alias, driver cdi.Driver) (why string, err error) {
	left, err := e.ChangeAliases(ctx, driver, func(all cdi.Aliases) { all[TrialAlias] = means })
	defer e.ChangeAliases(ctx, driver, func(all cdi.Aliases) { delete(all, TrialAlias) }) // otherwise the next trial does it
	switch {
	case means.Limit == 0 && (errors.Is(err, ErrNoAliases) || left[TrialAlias] != nil):
		return "", nil
	case left[TrialAlias] != nil:
		return left[TrialAlias].Error(), nil
	case IsUnanswered(err):
		return "", err
	case err != nil:
		return err.Error(), nil
	}
	err = e.withTrialImage(ctx, func(ctx context.Context, from string) (err error) {
		why, err = e.try(ctx, from, ByAlias, means.GPUs...)
		return err
	})
	if strings.Contains(why, noProgram) {
		why = ""
	}
	return why, err
}

// ListLimitable returns those of the GPUs for which an alias with a limit is worth a trial. NVIDIA's hook needs cgroup v2,
// and containers of NVIDIA's runtime get no alias.
func (e *Engine) ListLimitable(ctx context.Context, uuids []string, driver cdi.Driver) ([]string, error) {
	if len(uuids) == 0 {
		return nil, nil
	}
	dirs, err := e.aliasDirs(ctx)
	e.mu.Lock()
	hasCgroup2 := e.cgroups == "2"
	e.mu.Unlock()
	if len(dirs) == 0 || !hasCgroup2 || e.GivesVisibleGPUs("") {
		return nil, err
	}
	return dirs.ListLimitable(uuids, driver), err
}

// resolveAliases returns a function that gives a demand the GPUs that its alias means now. It reads the aliases at
// most once. While an alias means nothing, as after a reboot, the GPUs stay those that the container was made with.
func (e *Engine) resolveAliases(ctx context.Context) func(*demand) error {
	read := sync.OnceValues(func() (cdi.Aliases, error) {
		dirs, err := e.aliasDirs(ctx)
		if len(dirs) == 0 {
			return nil, err
		}
		return dirs.Read(), err
	})
	return func(d *demand) error {
		if d.alias == "" {
			return nil
		}
		all, err := read()
		if len(all[d.alias].GPUs) > 0 {
			d.gpus = slices.Sorted(slices.Values(all[d.alias].GPUs))
		}
		return err
	}
}

// NamesAlias reports whether a device request asks for GPUs by their alias.
func NamesAlias(r DeviceRequest) bool {
	return r.Driver == DriverCDI && len(r.DeviceIDs) == 1 && strings.HasPrefix(r.DeviceIDs[0], cdi.Prefix)
}

// aliasOf returns the alias by which a container gets its GPUs, or "".
func aliasOf(h *container.HostConfig) string {
	for _, r := range h.DeviceRequests {
		if NamesAlias(r) {
			return r.DeviceIDs[0][len(cdi.Prefix):]
		}
	}
	return ""
}
