package runner

import (
	"context"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// RemoveMoved removes a container and its volumes from this engine, because it has moved to another
// host, or was created after its reservation had ended. If the container was used all the same,
// RemoveMoved removes nothing, and returns what it found.
func (n *Runners) RemoveMoved(ctx context.Context, container string) (what string, err error) {
	if err := n.Objects.Preparing.Acquire(ctx); err != nil { // a move and a reconciliation may both remove it
		return "", err
	}
	defer n.Objects.Preparing.Release()
	if err := n.makeRoomToExamine(ctx, container); err != nil {
		return "", err
	}
	what, err = n.Cfg.Engine.Discard(ctx, container, n.movesByItself, n.leftHere)
	if what != "" || err != nil && !engine.IsNotFound(err) {
		return what, err
	}
	return "", n.Removed(ctx, container)
}

// movesByItself reports whether the ledger sees to the files of a volume when its container is recreated elsewhere.
func (n *Runners) movesByItself(volume string) bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MovesOnlyWithFiles(l.Object(ledger.Volume, volume)) })
}

// leftHere reports whether a volume of the cluster has its home on another host by now, and no
// container of this node uses it.
func (n *Runners) leftHere(volume string) (is bool) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		o := l.Object(ledger.Volume, volume)
		is = o != nil && o.Home != n.Cfg.ID && !l.UsedOn(o, n.Cfg.ID)
	})
	return is
}

// ExamineForMove returns what would be lost if a container were recreated on another host. If that is nothing,
// the container's first start goes through [Runners.KeepHere].
func (n *Runners) ExamineForMove(ctx context.Context, container string) (what string, err error) {
	r, container, err := n.take(ctx, container) // a start may be under way
	if err != nil {
		return "", err
	}
	defer n.release(r)
	if err := n.makeRoomToExamine(ctx, container); err != nil {
		return "", err
	}
	what, err = n.Cfg.Engine.FindChanges(ctx, container, n.movesByItself)
	if what == "" && err == nil && n.PlacementOf(container) != nil {
		n.remember(r, func(m *Memory) { m.Examined = true })
	}
	return what, err
}

// KeepHere makes a container of this node that never ran stay here, because it is about to start or files
// are about to be copied into it. The log decides whether this or a move came first. KeepHere returns a refusal if
// the container has moved. It also makes the backup of an ended member take up its period again.
func (n *Runners) KeepHere(ctx context.Context, container string) error {
	if err := n.CheckUnfrozen(container); err != nil {
		return err
	}
	p := n.PlacementOf(container)
	if p == nil {
		return n.movedOn(container)
	}
	if n.recallOf(container).Recreating { // its files may have been passed on already
		return host.Busy("container %s is being prepared for its start: try again in a moment", p.Name)
	}
	list, err := n.Cfg.Engine.ContainersByID(ctx, container)
	if err != nil {
		return fmt.Errorf("find out whether container %s has run: %w", p.Name, err)
	}
	mayLeave := !p.Written && slices.ContainsFunc(list, func(c engine.Container) bool { return c.ID == container && c.Fresh })
	hasIdleBackup := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasIdleBackup(p) })
	if !mayLeave && !hasIdleBackup {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	keep := &ledger.Confirm{Placement: p.ID, Node: n.Cfg.ID, Container: container, Written: true}
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Confirm: keep})
	if refusal := ledger.RefusalIn(err); refusal != nil && refusal.Code == ledger.Unknown {
		if err := n.Cfg.Log.Wait(ctx, index); err != nil {
			return err
		}
		return n.movedOn(container)
	}
	if err != nil && hasIdleBackup {
		n.InBackground("note a copy into "+container, func() error { return n.recordLater(keep) })
	}
	if err != nil {
		// Without a leader nothing can move, and a later move still looks for files in the container first.
		n.Log.Debug("could not record that files are copied into a container", "container", p.Name, "err", err)
	}
	return nil
}

// movedOn returns a refusal if the container is on another host by now, or on its way there. What
// is left of it here must not be changed.
func (n *Runners) movedOn(container string) (err error) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if t, refusal := l.Resolve(container); refusal == nil && t.Node != n.Cfg.ID {
			err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s has moved to host %s: try again in a moment", t.Name, l.Node(t.Node).Name)}
		}
	})
	return err
}

// recordLater repeats a confirmation until a leader has answered, or the agent ends.
func (n *Runners) recordLater(c *ledger.Confirm) error {
	for clock.Sleep(n.Life, host.RetryEvery) {
		if _, err := n.Record(ledger.Command{Confirm: c}); err == nil || ledger.RefusalIn(err) != nil {
			break
		}
	}
	return nil
}
