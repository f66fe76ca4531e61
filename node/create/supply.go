package create

import (
	"cmp"
	"context"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/gpus"
	"ddocker/node/host"
)

// A container asks for its GPUs in the way that worked when it was made. Before each start the holder decides
// whether that way still gives it exactly these GPUs. If not, the container is recreated, or is not started.

// judgeSupply reports whether a container must be recreated to get its GPUs. Refusal says why it cannot get them at all.
func judgeSupply(has engine.Details, s gpus.Supply) (again bool, refusal string) {
	reads, other := has.ReadsCDI || s.Way.ReadsCDI(), has.Way != s.Way && (has.Way != engine.ByRuntime || s.Way != engine.ByRuntimeCDI)
	switch {
	case s.Withheld != "":
		return false, s.Withheld
	case s.Untrusted != "" && (s.Way.ReadsCDI() || readsCDI(has.Runtime) || reads && s.Way == engine.NoWay):
		return false, s.Untrusted
	case s.Way == engine.NoWay:
		return false, ""
	case has.Way.ReadsCDI() && !s.Way.ReadsCDI() && !s.Described:
		return true, ""
	}
	// Most failed starts are mistakes of users. Trials cover aliases, and the hook and specification of plain requests.
	untried := has.Way != engine.ByAlias && (has.Way != engine.ByRequest || s.Way != engine.ByHook)
	return other && (reads && cmp.Or(s.Untrusted, s.AliasFault) != "" || has.Failure != "" && untried), ""
}

// readsCDI reports whether a runtime is NVIDIA's in the mode cdi by its name, as nvidia-cdi is.
func readsCDI(runtime string) bool {
	return engine.ByNVIDIA(runtime) && strings.Contains(runtime, "cdi")
}

// CheckSupply is judgeSupply for the present state of the host. It makes a trial first where a failed start could not
// be undone, or where a fault is known and may have been repaired. Its error is a refusal with the code Busy.
func (n *Creator) CheckSupply(p *ledger.Placement, has engine.Details) (again bool, err error) {
	if len(p.Grant.GPUs) == 0 {
		return false, nil
	}
	first := has.Started == "" && (!p.Dispatched() || has.Attended && p.Job == nil) // otherwise it can wait in the queue again
	if first || has.AutoRemove || has.Failure != "" || n.GPUs.SupplyOf(p.Grant.GPUs).Withheld != "" {
		n.GPUs.Verify(n.Life, gpus.TrialHolds)
	} else {
		n.GPUs.Verify(n.Life, gpus.AnyAge)
	}
	again, refusal := judgeSupply(has, n.GPUs.SupplyOf(p.Grant.GPUs))
	if refusal != "" {
		return false, host.Busy("container %s cannot get its GPUs on host %s: %s", p.Name, n.Cfg.Name, refusal)
	}
	again = again || !has.Running && hasOutdatedFraction(has, p.Grant.Share)
	// Only an alias has a limit. So a container without one is recreated at its next start once shares of its GPU are enforced.
	mayGetAlias := has.Alias == "" && !has.Running && !n.Cfg.Engine.GivesVisibleGPUs(has.Runtime)
	return again || mayGetAlias && n.isLimitable(p), nil
}

// LacksSupply reports whether the host, and not the container, may be why its start has failed.
func (n *Creator) LacksSupply(p *ledger.Placement) bool {
	if len(p.Grant.GPUs) == 0 {
		return false
	}
	has, err := n.Cfg.Engine.Details(n.Life, p.Container)
	if err != nil {
		return false
	}
	again, err := n.CheckSupply(p, has)
	return again || err != nil
}

// MustStopFirst reports whether a running container is recreated at a restart, for its GPUs, for a member's next attempt
// or without a former owner's secrets, or gets fresh scratch layers. It must have stopped for that. After an error it would not get
// its GPUs at all, and should be left running.
func (n *Creator) MustStopFirst(ctx context.Context, container string) (bool, error) {
	p := n.PlacementOf(container)
	if p == nil || len(p.Grant.GPUs) == 0 && p.Job == nil && !p.HasScratch() && !p.WasGiven() {
		return false, nil
	}
	has, err := n.Cfg.Engine.Details(ctx, container)
	if engine.IsNotFound(err) || err == nil && !has.Running {
		return false, nil
	} else if err != nil {
		return false, err
	}
	again, err := n.CheckSupply(p, has)
	if again && has.AutoRemove { // a stop would remove it
		s := n.GPUs.SupplyOf(p.Grant.GPUs)
		return false, host.Busy("container %s cannot get its GPUs on host %s: %s", p.Name, n.Cfg.Name, cmp.Or(s.Untrusted, s.AliasFault, "NVIDIA's CDI specification is gone"))
	}
	getsLayers := p.HasScratch() && !has.AutoRemove
	losesSecrets := has.Secrets.AreForeignTo(p.Owner) && !has.AutoRemove
	return again || err == nil && (p.Job != nil || getsLayers || losesSecrets), err
}
