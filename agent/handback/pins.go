package handback

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ddocker/machine/engine"
	"ddocker/sched"
)

// Pin is the cores that the cluster has chosen for a container.
type Pin struct {
	Cores sched.CPUSet `json:"cores,omitzero"`
	// IsLimit says that they stand for the container's --cpus. Otherwise they only keep it off the cores of others.
	IsLimit bool `json:"isLimit,omitempty"`
}

// pinsOf returns the pins of the listed containers. Only the engine knows where one without cores of its own was put last.
func (plan Plan) pinsOf(list []engine.Container) map[string]Pin {
	pins := map[string]Pin{}
	for _, c := range list {
		pin, ok := plan.Pins[c.ID]
		if !ok {
			continue
		}
		if !pin.IsLimit {
			pin.Cores = sched.CPUs(c.Cores...)
		}
		pins[c.ID] = pin
	}
	return pins
}

// LiftPins lets containers run on all cores again, after [Host.Run]. Cores that stood for a limit become a quota. A container
// keeps cores that its user has chosen, also with plain docker since then. The warnings name those that could not be changed.
func (h Host) LiftPins(ctx context.Context) (warnings []string, err error) {
	plan, _ := h.Load()
	capacity, err := h.Engine.Capacity(ctx)
	if err != nil {
		return nil, err
	}
	list, err := h.Engine.Containers(ctx)
	if err != nil {
		return nil, err
	}

	all := sched.CPUs(capacity.Cores...)
	for _, c := range list {
		pin, ok := plan.Pins[c.ID]
		if !ok || !pin.Cores.Equal(sched.CPUs(c.Cores...)) {
			continue
		}
		if err := h.lift(ctx, &c, pin, all); err != nil && !engine.IsNotFound(err) {
			flags := "--cpuset-cpus " + all.String()
			if pin.IsLimit {
				flags += fmt.Sprint(" --cpus ", pin.Cores.Count())
			}
			warnings = append(warnings, fmt.Sprintf(`container %s stays pinned to the cores %s (%v): when it has stopped, run "docker update %s %[1]s"`,
				c.Name, pin.Cores, err, flags))
		}
	}
	return warnings, nil
}

// lift gives a container all cores, because Docker cannot remove a list of them.
func (h Host) lift(ctx context.Context, c *engine.Container, pin Pin, all sched.CPUSet) error {
	usesGPUs := c.Running && len(c.GPUs) > 0
	updateTakesGPUs := usesGPUs && !slices.Contains(c.Rules, engine.AllGPUs)
	if updateTakesGPUs && !pin.IsLimit { // the agent has told only the kernel, too
		if err := h.Engine.ConfineCores(ctx, c.ID, all.List()); err != nil {
			return err
		}
	}

	switch {
	case pin.Cores.Count() == 0, pin.Cores.Equal(all):
		return nil
	case updateTakesGPUs:
		return errors.New("a change would take its GPUs away while it runs")
	case usesGPUs:
		if err := h.Engine.ListDevices(ctx, c.ID, nil); err != nil {
			return err
		}
	}

	var quota int64
	if pin.IsLimit && c.CPUQuota <= 0 { // an engine refuses both forms at once
		quota = int64(pin.Cores.Count()) * 1e9
	}
	return h.Engine.SetCoresAndQuota(ctx, c.ID, all.List(), quota)
}
