package runner

import (
	"fmt"

	"ddocker/consensus/ledger"
)

// The ledger grants no drained GPU, but a container may still hold one from before the drain. It keeps that GPU while it runs,
// and through a restart. It does not begin a new run on it.

// describeDrainUnder says which GPU of the placement is drained, or returns "". P may be nil.
func (n *Runners) describeDrainUnder(p *ledger.Placement) string {
	if p == nil {
		return ""
	}
	self := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(n.Cfg.ID) })
	if d := self.DrainUnder(&p.Grant); d != nil {
		return self.DescribeDrain(d)
	}
	return ""
}

// checkUndrained refuses a user's start of a container that could not give its drained GPU back. P may be nil.
func (n *Runners) checkUndrained(p *ledger.Placement) error {
	why := n.describeDrainUnder(p)
	if why == "" || p.Dispatched() { // see readyDispatched
		return nil
	}
	if has, err := n.Cfg.Engine.Details(n.Life, p.Container); err != nil || has.Running {
		return err
	}

	return &ledger.Refusal{Code: ledger.Full, Prospect: ledger.Unfit, Message: fmt.Sprintf("container %s cannot start on the GPU that it holds: %s", p.Name, why)}
}
