package runner

import (
	"context"
	"fmt"
	"syscall"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// recordFullDisk measures the disks now. It returns an error if one is full and the ledger does not show that yet.
func (n *Runners) recordFullDisk() error {
	if n.ReportDisks(n.Life) != "" && !n.IsDiskFull() {
		return fmt.Errorf("the full disk of host %s is not recorded yet", n.Cfg.Name)
	}
	return nil
}

// mustWaitForDisk reports whether a full disk may be why a dispatched container was not created or started here. The container then
// stays in the queue, so a fault of its own shows at its next start.
func (n *Runners) mustWaitForDisk(p *ledger.Placement) bool {
	return n.recordFullDisk() != nil || ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsKeptOffByDisk(p, n.Cfg.ID) })
}

// CorrectList makes the engine list the cluster's containers as they are. If a container ends or starts while the disk has no
// byte left, the engine lists the earlier state until the container's next change.
func (n *Runners) CorrectList(list []engine.Container) {
	isFull := n.IsDiskFull()
	wasFull := n.wasDiskFull.Swap(isFull) || isFull
	for _, c := range list {
		if !c.Running {
			continue
		}
		if p := n.PlacementOf(c.ID); p == nil || !p.Rests() && !c.IsMislisted && !wasFull {
			continue
		}
		n.Go(func() {
			if err := n.saveState(c); err != nil {
				n.Log.Debug("the engine may list an outdated state", "container", c.Name, "err", err)
			}
		})
	}
}

// saveState makes the engine save the state of a container that it lists wrongly, by an update that changes nothing.
func (n *Runners) saveState(listed engine.Container) error {
	r, container, err := n.take(n.Life, listed.ID)
	if err != nil {
		return err
	}
	defer n.release(r)
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if err != nil || has.Running != listed.IsMislisted {
		return err
	}

	// The engine needs space to save the state. Without that, the container that has filled the disk stays listed as running.
	n.Cfg.Files.MakeRoom(n.Life)
	return n.setRestart(container, has.Restart)
}

// makeRoomToExamine returns an error if the engine has no space to list a container's changes. It must not try: with containerd's
// store, a container whose mount has failed cannot be examined again until the engine restarts.
func (n *Runners) makeRoomToExamine(ctx context.Context, container string) error {
	if !n.IsDiskExhausted() {
		return nil
	}
	if p := n.PlacementOf(container); p.HasQueueEntry() && !p.IsPortable() { // no other host can start it before that
		n.Cfg.Files.MakeRoom(ctx)
		return nil
	}
	return fmt.Errorf("host %s: %w", n.Cfg.Name, syscall.ENOSPC)
}
