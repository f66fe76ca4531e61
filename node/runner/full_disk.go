package runner

import (
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// recordFullDisk measures the disks now. It returns an error if one is full and the ledger does not show that yet.
func (n *Runners) recordFullDisk() error {
	isOpen := func(l *ledger.Ledger) bool { return l.KeepsDisks() && !l.HasFullDisk(n.Cfg.ID) }
	if n.ReportDisks(n.Life) != "" && ledger.See(n.Cfg.Log, isOpen) {
		return fmt.Errorf("the full disk of host %s is not recorded yet", n.Cfg.Name)
	}
	return nil
}

// mustWaitForDisk reports whether a full disk may be why a dispatched container was not created or started here. The container then
// stays in the queue, so a fault of its own shows at its next start.
func (n *Runners) mustWaitForDisk(p *ledger.Placement) bool {
	return n.recordFullDisk() != nil || ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsKeptOffByDisk(p, n.Cfg.ID) })
}

// CorrectList makes the engine list the resting containers as ended. If a container ends while the disk has no byte left, the engine
// lists it as running until its next change, and so its GPUs and volumes seem to be in use.
func (n *Runners) CorrectList(list []engine.Container) {
	for _, c := range list {
		if !c.Running || !n.PlacementOf(c.ID).Rests() {
			continue
		}
		n.Go(func() {
			if err := n.saveEnd(c.ID); err != nil {
				n.Log.Debug("the engine may list an ended container as running", "container", c.Name, "err", err)
			}
		})
	}
}

// saveEnd makes the engine save the state of a container that has ended, by an update that changes nothing.
func (n *Runners) saveEnd(container string) error {
	r, container, err := n.take(n.Life, container)
	if err != nil {
		return err
	}
	defer n.release(r)
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if err != nil || has.Running {
		return err
	}
	return n.setRestart(container, has.Restart)
}
