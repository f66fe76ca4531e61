package create

import (
	"context"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/sched"
)

// MovePinned moves the containers that have no cores of their own off the cores that are pinned to
// others, and back when those are free again. It returns when the engine has done so. A pinned
// container must not start before.
func (n *Creator) MovePinned(ctx context.Context) error {
	if err := n.pinning.Acquire(ctx); err != nil {
		return err
	}
	defer n.pinning.Release()
	var shared, all sched.CPUSet
	sharers := map[string]*ledger.Placement{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		h := l.Host(n.Cfg.ID)
		if h == nil {
			return
		}
		shared, all = h.Shared(), h.Cores
		for _, p := range l.Placed(n.Cfg.ID) {
			if p.Place().IsUnpinned() {
				sharers[p.ID] = p
			}
		}
	})
	if len(sharers) == 0 || shared.Count() == 0 {
		return nil
	}
	list, err := n.Cfg.Engine.Containers(ctx)
	if err != nil {
		return err
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) { host.Relabel(l, list) })
	for _, c := range list {
		// A container of this host may not be confirmed yet in its copy of the ledger.
		p := sharers[c.Placement]
		if p == nil || !host.Belongs(p, &c) || !misplaced(c, shared, all) {
			continue
		}
		move := n.Cfg.Engine.SetCores
		if c.Running && (!n.KeepsGPUsOnUpdate(p, &c) || n.KeepGPUs(ctx, c.ID) != nil) {
			move = n.Cfg.Engine.ConfineCores
		}
		if err := move(ctx, c.ID, shared.List()); err != nil && !engine.IsNotFound(err) {
			return &ledger.Failure{Cause: err, Sentence: ledger.Sentencef("move %s to cores %s: %s",
				ledger.NameUnowned(c.Name, ledger.AnotherContainer), shared, ledger.NameUnowned(err.Error(), ledger.EngineFailed))}
		}
	}
	return nil
}

// NoteLacks records which limits the engine cannot enforce.
func (n *Creator) NoteLacks(lacks engine.MissingLimits) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.lacks = lacks
}

// MissingLimits returns the limits that the engine cannot enforce.
func (n *Creator) MissingLimits() engine.MissingLimits {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.lacks
}

// Unenforced returns why the engine would not enforce the grant, or "" if it would.
func (n *Creator) Unenforced(g *sched.Grant) string {
	if lacks := n.MissingLimits(); !lacks.Enforces(!g.IsUnpinned(), g.IsUnpinned() && g.MilliCPU > 0, g.Memory > 0) {
		return lacks.String()
	}
	return ""
}

// misplaced reports whether a container that shares cores runs on others than the shared ones. A
// container without a list of cores may run on all.
func misplaced(c engine.Container, shared, all sched.CPUSet) bool {
	on := sched.CPUs(c.Cores...)
	if on.Count() == 0 {
		on = all
	}
	return !on.Equal(shared)
}
