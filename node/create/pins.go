package create

import (
	"context"
	"errors"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/sched"
)

// MovePinned moves the containers that have no cores of their own off the cores that are pinned to
// others, and back when those are free again. It returns when the engine has done so. A pinned
// container must not start before. Resting containers are left to [Creator.MoveBeforeStart].
func (n *Creator) MovePinned(ctx context.Context) error {
	return n.moveMisplaced(ctx, "", n.listSharers)
}

// MoveBeforeStart is MovePinned for one container that is about to start, and may have missed moves while it rested.
func (n *Creator) MoveBeforeStart(ctx context.Context, container string) error {
	p := n.PlacementOf(container)
	if p == nil || !p.Place().IsUnpinned() {
		return nil
	}
	if hasRested := p.Rests() || !p.Woke.IsZero(); !hasRested {
		return nil
	}

	return n.moveMisplaced(ctx, container, func(ctx context.Context) ([]engine.Container, error) {
		return n.Cfg.Engine.ContainersByID(ctx, container)
	})
}

// SettlePins calls MovePinned if a reconciliation's list shows the need. That list is too old to act on: a container that has
// started since could lose its GPUs in the update.
func (n *Creator) SettlePins(ctx context.Context, list []engine.Container) error {
	if found, _ := n.findMisplaced(list, ""); len(found) > 0 {
		if err := n.MovePinned(ctx); err != nil {
			return err
		}
	}
	return n.pinAgain(list)
}

// pinAgain gives containers their own cores again, which "ddocker dismantle" has replaced by all cores and a quota. A resting
// container gets them when it starts.
func (n *Creator) pinAgain(list []engine.Container) (failed error) {
	for _, c := range list {
		cores := c.NanoCPUs / 1e9
		if cores == 0 || int64(len(c.Cores)) <= cores {
			continue
		}

		p := n.PlacementOf(c.ID)
		if p == nil || p.Rests() || c.NanoCPUs != int64(p.Grant.Cores.Count())*1e9 {
			continue
		}
		if n.KeepsGPUsOnUpdate(p, &c) {
			failed = errors.Join(failed, n.SetCores(c.ID, p.Grant.Cores.List()))
		}
	}
	return failed
}

// listSharers returns the running containers, and the others that hold a grant without cores of their own.
func (n *Creator) listSharers(ctx context.Context) ([]engine.Container, error) {
	holders := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement {
		return l.SelectOn(n.Cfg.ID, func(p *ledger.Placement) bool { return !p.Rests() && p.Grant.IsUnpinned() })
	})
	list, err := n.Cfg.Engine.Running(ctx)
	if err != nil {
		return nil, err
	}

	var stopped []string
	for _, p := range holders {
		switch {
		case slices.ContainsFunc(list, func(c engine.Container) bool { return host.Belongs(p, &c) }):
		case p.IsMade():
			stopped = append(stopped, p.Container)
		default: // this replica may not show the confirmation yet
			made, err := n.Cfg.Engine.ContainersOf(ctx, p.ID)
			if err != nil {
				return nil, err
			}
			list = append(list, made...)
		}
	}
	others, err := n.Cfg.Engine.ContainersByID(ctx, stopped...)
	return append(list, others...), err
}

// sharer is a container without cores of its own.
type sharer struct {
	placement *ledger.Placement
	container engine.Container
}

// findMisplaced returns the listed containers that must move to the shared cores. A resting container must only if it runs, or
// is the starting one.
func (n *Creator) findMisplaced(list []engine.Container, starting string) (found []sharer, shared sched.CPUSet) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		h := l.Host(n.Cfg.ID)
		if h == nil || h.Shared().Count() == 0 {
			return
		}
		shared = h.Shared()

		host.Relabel(l, list)
		for _, c := range list {
			p := l.Placement(c.Placement)
			if p == nil || p.Node != n.Cfg.ID || !host.Belongs(p, &c) {
				continue
			}
			mayRun := !p.Rests() || c.Running || c.ID == starting
			if mayRun && p.Place().IsUnpinned() && misplaced(c, shared, h.Cores) {
				found = append(found, sharer{p, c})
			}
		}
	})
	return found, shared
}

// moveMisplaced reads containers, and moves those that findMisplaced returns. An engine refuses to update a container that is
// just ending, so it gets three seconds to notice that end.
func (n *Creator) moveMisplaced(ctx context.Context, starting string, read func(context.Context) ([]engine.Container, error)) error {
	const firstPause, lastPause = 100 * time.Millisecond, 1600 * time.Millisecond
	for pause := firstPause; ; pause *= 2 {
		mayBeEnding, err := n.tryMoves(ctx, starting, read)
		if !mayBeEnding || pause > lastPause || !clock.Sleep(ctx, pause) {
			return err
		}
	}
}

// tryMoves also reports whether the engine has refused to move a container that it listed as running.
func (n *Creator) tryMoves(ctx context.Context, starting string, read func(context.Context) ([]engine.Container, error)) (mayBeEnding bool, err error) {
	if err := n.pinning.Acquire(ctx); err != nil {
		return false, err
	}
	defer n.pinning.Release()

	list, err := read(ctx)
	if err != nil {
		return false, err
	}

	found, shared := n.findMisplaced(list, starting)
	for _, s := range found {
		p, c := s.placement, s.container
		move := n.Cfg.Engine.SetCores
		if c.Running && (!n.KeepsGPUsOnUpdate(p, &c) || n.KeepGPUs(ctx, c.ID) != nil) {
			move = n.Cfg.Engine.ConfineCores
		}
		if err := move(ctx, c.ID, shared.List()); err != nil && !engine.IsNotFound(err) {
			return c.Running && !engine.IsUnanswered(err), &ledger.Failure{Cause: err, Sentence: ledger.Sentencef("move %s to cores %s: %s",
				ledger.NameUnowned(c.Name, ledger.AnotherContainer), shared, ledger.NameUnowned(err.Error(), ledger.EngineFailed))}
		}
	}
	return false, nil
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
