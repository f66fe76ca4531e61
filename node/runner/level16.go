package runner

import (
	"fmt"

	"ddocker/consensus/ledger"
)

// The ways for a ledger below level 17. It forgets a restart policy when it grants a place, cannot replace one, and has no
// numbers of runs.

// returnPolicyBeforeWake gives a resting container its restart policy if the Wake that follows erases it from the ledger.
func (n *Runners) returnPolicyBeforeWake(p *ledger.Placement) error {
	if ledger.See(n.Cfg.Log, (*ledger.Ledger).KeepsRuns) {
		return nil
	}
	return n.returnPolicy(p)
}

// keepsFirstPolicy reports whether the ledger could not take the engine's restart policy in place of what it has.
func (l *Look) keepsFirstPolicy() bool {
	return !l.KeepsRuns && (l.Placement.Restart != "" || l.Placement.IsFrozen())
}

// checkPolicyReplaceable refuses an update that the container's next start would undo.
func (n *Runners) checkPolicyReplaceable(p *ledger.Placement) error {
	if ledger.See(n.Cfg.Log, (*ledger.Ledger).KeepsRuns) {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		`the restart policy of the stopped container %s can be changed once all hosts are upgraded (see "ddocker nodes"), or after "ddocker start %[1]s"`, p.Name)}
}

// isSameRun reports whether two states of a placement have the same run. Now may be nil.
func isSameRun(was, now *ledger.Placement) bool {
	if now == nil || was.Run != now.Run {
		return false
	}
	return now.Run != 0 || was.Woke.Equal(now.Woke)
}

// nameRun makes a Rest mean the placement's present run. Hosts below level 17 expect Woke only with an End or for a gang.
func nameRun(rest *ledger.Rest, p *ledger.Placement) *ledger.Rest {
	rest.Run = p.Run
	if p.Run == 0 && (rest.End != nil || p.Gang() != nil) {
		rest.Woke = p.Woke
	}
	return rest
}
