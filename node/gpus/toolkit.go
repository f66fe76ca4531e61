package gpus

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// A trial shows only that a container starts. Whether it gets the right GPU, and all that CUDA needs, depends on
// NVIDIA's CDI specification wherever that is read. This file puts the two together.

// specEvery is the time between two looks at the specification in the background.
const specEvery = 10 * time.Second

// specification is what the last look at NVIDIA's CDI specification has found.
type specification struct {
	driver cdi.Driver            // the last reading that showed GPUs
	faults map[string]*cdi.Fault // by UUID; nil if there is no specification
	// limitable are the GPUs on which a memory limit is worth a trial.
	limitable []string
	looked    time.Time
}

// Driver returns what the driver has last reported about its GPUs. It has no GPUs before the first reading.
func (n *Inventory) Driver() cdi.Driver {
	state := n.Cfg.Machine.GPUs()
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	if len(state.GPUs) > 0 {
		n.gpus.spec.driver = cdi.Driver{Version: state.Driver, GPUs: map[string]string{}}
		for i := range state.GPUs {
			n.gpus.spec.driver.GPUs[state.GPUs[i].UUID] = state.GPUs[i].DeviceFile()
		}
	}
	return n.gpus.spec.driver
}

// CheckSpecification compares NVIDIA's CDI specification with the driver and the host's files. A change makes a
// trial due.
func (n *Inventory) CheckSpecification(ctx context.Context) {
	driver := n.Driver()
	if len(driver.GPUs) == 0 || n.checking.Acquire(ctx) != nil {
		return
	}
	defer n.checking.Release()
	faults, err := n.Cfg.Engine.SpecificationFaults(ctx, driver)
	limitable, unlisted := n.listLimitable(ctx, driver)
	n.gpus.mu.Lock()
	s := &n.gpus.spec
	if unlisted == nil && !slices.Equal(limitable, s.limitable) {
		s.limitable, n.gpus.schedule.doubted, n.gpus.schedule.next = limitable, true, time.Time{}
	}
	changed := err == nil && ((faults == nil) != (s.faults == nil) || !maps.EqualFunc(faults, s.faults, func(a, b *cdi.Fault) bool { return *a == *b }))
	if s.looked = time.Now(); changed {
		s.faults, n.gpus.schedule.settled, n.gpus.schedule.next = faults, false, time.Time{}
	}
	n.gpus.mu.Unlock()
	if !changed {
		return
	}
	if len(faults) > 0 {
		n.Log.Warn("NVIDIA's CDI specification is not used", "why", faults[slices.Min(slices.Collect(maps.Keys(faults)))])
	}
	n.Kick() // the aliases follow
}

// watchSpecification checks the specification and the limits of shares in the background if that is due. The first
// trial makes the first check.
func (n *Inventory) watchSpecification() {
	n.gpus.mu.Lock()
	due := len(n.gpus.spec.driver.GPUs) > 0 && time.Since(n.gpus.spec.looked) >= specEvery
	n.gpus.mu.Unlock()
	if due && len(n.checking) == 0 {
		n.Go(func() {
			n.CheckSpecification(n.Life)
			n.readLimitsBack(n.Life)
		})
	}
}

// closingFault returns the specification's fault for this GPU if no way avoids it, or nil. The caller must hold mu.
func (c *gpuMemory) closingFault(uuid string) *cdi.Fault {
	if c.trial.way.ReadsCDI() || c.trial.refusal != nil {
		return c.spec.faults[uuid]
	}
	return nil
}

// withheld returns why the engine would not give a container this GPU as it should, or "". The caller must hold mu.
func (c *gpuMemory) withheld(uuid string) string {
	switch t, fault := &c.trial, c.closingFault(uuid); {
	case fault != nil:
		return fault.Error()
	case t.refusal != nil:
		return "the Docker Engine does not give GPUs to containers: " + t.refusal.Error()
	case t.refused[uuid] != "":
		return "the Docker Engine does not give it to containers: " + t.refused[uuid]
	}
	return ""
}

// notGiven returns why the GPU is unavailable as far as the engine and the toolkit are concerned. It is zero if it
// is not. The caller must hold mu.
func (c *gpuMemory) notGiven(uuid string) reason {
	t := &c.trial
	switch why := c.withheld(uuid); {
	case why != "":
		return reason{sched.Unavailability{Fault: sched.GPUWithheld, Why: why}, true}
	case t.err != "" && (t.way == engine.NoWay || t.failed > 1):
		return unknownForNow("the Docker Engine could not be tested for GPUs: " + t.err)
	case t.way == engine.NoWay && c.schedule.needsRoom:
		return unknownForNow("the disk is too full to test the Docker Engine for GPUs")
	case t.way == engine.NoWay:
		return lasting(sched.GPUUnknown, "the Docker Engine is being tested for GPUs")
	}
	return reason{}
}

// Supply is what is known about giving some GPUs to a container.
type Supply struct {
	// Way is how a container that is made now gets them, unless it has an alias.
	Way engine.GPUMethod
	// Withheld says why no container can get them or compute on them, or is empty.
	Withheld string
	// Untrusted says why a container must not get them by NVIDIA's CDI specification, or is empty.
	Untrusted string
	// AliasFault is that of [Inventory.AliasFault].
	AliasFault string
	// Described says that the host has a CDI specification of NVIDIA's, good or bad.
	Described bool
}

// SupplyOf returns the Supply of these GPUs, as of the last trial and the last check of the specification.
func (n *Inventory) SupplyOf(uuids []string) Supply {
	state := n.Cfg.Machine.GPUs()
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	s := Supply{Way: n.gpus.trial.way, AliasFault: n.gpus.trial.aliasFault, Described: n.gpus.spec.faults != nil}
	for _, uuid := range slices.Backward(uuids) { // the first reason stays
		if why := n.gpus.withheld(uuid); why != "" {
			s.Withheld = why
		}
		if isLost(&state, uuid) {
			s.Withheld = fmt.Sprintf(`its GPU %s is lost: %s; see "ddocker doctor"`, uuid, cmp.Or(state.Reason, "the driver does not show it"))
		}
		if fault := n.gpus.spec.faults[uuid]; fault != nil {
			s.Untrusted = fault.Error()
		} else if _, shown := n.gpus.spec.driver.GPUs[uuid]; !shown {
			s.Untrusted = fmt.Sprintf(`the driver does not show GPU %s: see "ddocker doctor"`, uuid)
		}
	}
	for _, g := range state.GPUs {
		if g.Fault.StopsPrograms() && slices.Contains(uuids, g.UUID) {
			s.Withheld = fmt.Sprintf(`its GPU %s is withheld: %s; see "ddocker doctor"`, g.Index, g.Unavailable)
		}
	}
	return s
}

// isLost reports whether the driver answers without this GPU. A driver that has lost its only GPU reports just a fault.
func isLost(state *gpu.State, uuid string) bool {
	return (state.Known || state.Fault.StopsPrograms()) && !slices.ContainsFunc(state.GPUs, func(g gpu.GPU) bool { return g.UUID == uuid })
}

// ToolkitFaults is what doctor needs to know about giving GPUs.
type ToolkitFaults struct {
	// Unavailable says why a GPU is unavailable, and All that all are. Missing says that this is for lack of a toolkit.
	Unavailable  sched.Unavailability
	All, Missing bool
	// CDI says why CDI does not work, although the GPUs are given in another way.
	CDI string
	// Remedy is the command that repairs the CDI specification, if that may be the cause.
	Remedy string
}

// FindToolkitFaults checks the specification, and repeats a trial that has found a fault, because its cause may
// have been repaired. If ctx ends before that, the previous result counts.
func (n *Inventory) FindToolkitFaults(ctx context.Context) ToolkitFaults {
	n.CheckSpecification(ctx)
	if n.toolkitFaults() != (ToolkitFaults{}) {
		n.RepeatTrial()
	}
	n.Verify(ctx, AnyAge)
	f := n.toolkitFaults()
	if f.CDI != "" && f.Remedy == "" {
		f.Remedy = n.Cfg.Engine.SpecificationRemedy()
	}
	return f
}

func (n *Inventory) toolkitFaults() (f ToolkitFaults) {
	state, read := n.Cfg.Machine.GPUs(), n.Cfg.Engine.ReadsCDI()
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	t := &n.gpus.trial
	if !t.hasResult() {
		return f
	}
	unavailable := 0
	for _, g := range slices.Backward(state.GPUs) { // the first reason stays
		why, fault := n.gpus.notGiven(g.UUID), n.gpus.spec.faults[g.UUID]
		switch {
		case !why.IsZero():
			unavailable++
			f = ToolkitFaults{Unavailable: why.Unavailability, All: unavailable == len(state.GPUs)}
			if n.gpus.closingFault(g.UUID) != nil {
				f.Unavailable.Why, f.Remedy = fault.Problem, fault.Remedy
			} else if t.refusal != nil {
				f.Missing, f.Remedy = t.refusal.Missing, t.refusal.Remedy
			}
		case unavailable == 0 && fault != nil && read:
			f = ToolkitFaults{CDI: fault.Problem, Remedy: fault.Remedy}
		}
	}
	if f == (ToolkitFaults{}) {
		f.CDI = t.aliasFault
	}
	return f
}
