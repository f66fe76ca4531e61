package ledger

import "cmp"

// An engine must not start a container that has no place. So the holder takes the restart policy from a container that
// rests or moves, and the ledger owes it to the container: see [Placement.Restart].

// Policy changes the restart policy that the ledger owes a container. Only the holder sends it.
type Policy struct {
	Placement string `json:"placement"`
	// Node is the holder, and Container its container. If the placement has others by now, the command changes nothing.
	Node      string `json:"node"`
	Container string `json:"container"`
	// Restart is the container's policy from now on. It is empty for none.
	Restart string `json:"restart,omitempty"`
	// Returned says instead that the engine has the policy Restart again in this Run, so nothing is owed any more.
	Returned bool   `json:"returned,omitempty"`
	Run      uint64 `json:"run,omitempty"`
}

func (l *Ledger) setPolicy(c *Policy) Result {
	old := l.Placement(c.Placement)
	if old == nil || old.Node != c.Node || old.Container != c.Container {
		return Result{}
	}
	p := *old
	switch {
	case !c.Returned:
		p.Restart = c.Restart
	case old.State() != StateHolding, old.IsFrozen(), old.NeedsRemount(), old.Run != c.Run, old.Restart != c.Restart:
		return Result{} // the confirmation is late: the holder may have taken the policy again since
	default:
		p.Restart = ""
	}
	return l.replace(&p)
}

// policyAfterGrant returns the restart policy that is still owed when a placement has got its place.
func (l *Ledger) policyAfterGrant(p *Placement) string {
	// In old logs, a grant erased the policy: the holder had to give it back before.
	if l.replaysBelow(17) {
		return ""
	}
	return p.Restart
}

// policyAfterRest returns the restart policy that is owed when a placement rests. Below level 17 an empty Rest erases it.
func (l *Ledger) policyAfterRest(old *Placement, c *Rest) string {
	return cmp.Or(c.Restart, l.policyAfterGrant(old))
}
