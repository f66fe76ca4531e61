package status

import (
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
)

// HungAfter is how long the agent or the engine of a machine that answers must be away before owners may give up its
// containers. It outlasts a restart or an upgrade of either.
const HungAfter = 3 * time.Minute

// IsHung reports whether a node whose engine gives no answer now has lacked its agent or its engine for [HungAfter].
func (v View) IsHung(l *ledger.Ledger, node string) bool {
	n := l.Node(node)
	if n == nil {
		return false
	}
	isLong := func(since time.Time) bool { return !since.IsZero() && v.Now.Sub(since) >= HungAfter }
	machine := v.Machines.Of(node)
	return isLong(n.EngineDown) || machine.State == silence.AgentAway && isLong(machine.Since)
}
