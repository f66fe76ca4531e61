package ledger

import (
	"cmp"
	"time"
)

// The ways of level 16 and below, which have neither Stop, nor Policy, nor numbers of runs. They are needed as long as
// such a ledger can be upgraded, or has hosts that read no more.

// stopCommand16 records a stop only for containers that the cluster may start by itself: see [Ledger.RecordsStopOf].
func (l *Ledger) stopCommand16(c Stop) Command {
	if l.Placement(c.Placement).Gang() != nil {
		return Command{Halt: &Halt{Placement: c.Placement, Kind: OutcomeStopped, Grace: c.Grace}}
	}
	return Command{Rest: &Rest{Placement: c.Placement, Quit: true, Stop: true}}
}

// RecordsStopOf reports whether a user's stop of the placement's container would change the ledger.
func (l *Ledger) RecordsStopOf(p *Placement) bool {
	if p.HasQueueEntry() || p.IsMigrating() || l.MayRequeue(p) {
		return l.KeepsJobs()
	}
	return l.KeepsRuns() && p.State() == StateHolding
}

// policyCommand16 cannot replace a policy that the ledger has already.
func policyCommand16(p *Placement, restart string) Command {
	return Command{Rest: &Rest{Placement: p.ID, Node: p.Node, Container: p.Container, Restart: restart}}
}

// isRun reports whether a command means the placement's present run. A run that began below level 17 has no number, and is
// named by the leader's time of its grant.
func (p *Placement) isRun(run uint64, woke time.Time) bool {
	if run == 0 {
		return p.Woke.Equal(woke)
	}
	return p.Run == run
}

// policyAfterGrant returns the restart policy that is still owed when a placement has got its place. Below level 17 none is:
// the holder must have given it back before.
func (l *Ledger) policyAfterGrant(p *Placement) string {
	if l.KeepsRuns() {
		return p.Restart
	}
	return ""
}

// policyAfterRest returns the restart policy that is owed when a placement rests. Below level 17 an empty Rest erases it.
func (l *Ledger) policyAfterRest(old *Placement, c *Rest) string {
	return cmp.Or(c.Restart, l.policyAfterGrant(old))
}

// KnowsSignals reports whether the node's agent finds out by itself whether a signal has ended a container. For an older one,
// the asked node must take each signal that may end a program for a stop. N may be nil.
func (l *Ledger) KnowsSignals(n *Node) bool { return n != nil && max(l.level, n.Speaks) >= level17 }
