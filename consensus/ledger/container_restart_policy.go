package ledger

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

// PolicyCommand returns the command that makes the ledger owe a resting container this restart policy, at the ledger's level.
func (l *Ledger) PolicyCommand(p *Placement, restart string) Command {
	if !l.KeepsRuns() {
		return policyCommand16(p, restart)
	}
	return Command{Policy: &Policy{Placement: p.ID, Node: p.Node, Container: p.Container, Restart: restart}}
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
