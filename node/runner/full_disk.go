package runner

import (
	"fmt"

	"ddocker/consensus/ledger"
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
