package runner

import (
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A restart policy is always in the engine, in the ledger, or in both: see [ledger.Policy].

// setRestart changes the restart policy of a container that may be running.
func (n *Runners) setRestart(container, policy string) error {
	if err := n.Creator.KeepGPUs(n.Life, container); err != nil {
		return err
	}
	return n.Cfg.Engine.SetRestart(n.Life, container, policy)
}

// returnPolicy gives a container that is about to start the restart policy that it is owed, if any. The runner confirms that later.
func (n *Runners) returnPolicy(p *ledger.Placement) error {
	if p.Restart == "" {
		return nil
	}
	return n.setRestart(p.Container, p.Restart)
}

// recordPolicy makes the ledger owe a container this restart policy.
func (n *Runners) recordPolicy(p *ledger.Placement, policy string) error {
	_, err := n.Record(ledger.Command{Policy: &ledger.Policy{Placement: p.ID, Node: p.Node, Container: p.Container, Restart: policy}})
	return err
}

func (n *Runners) confirmPolicy(p *ledger.Placement) error {
	confirm := &ledger.Policy{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, Restart: p.Restart, Returned: true, Run: p.Run}
	return n.proposeBriefly(ledger.Command{Policy: confirm})
}

// updateWithPolicy runs an update that may name a restart policy. If the ledger owes the container another one, the new
// policy replaces that: the next start would otherwise undo the update.
func (n *Runners) updateWithPolicy(container, version string, body []byte) (status int, reply []byte, err error) {
	policy, named := engine.PolicyOfUpdate(body)
	if !named {
		return n.updateInTurn(container, version, body)
	}
	if behind := n.CatchUp(); behind != nil { // a container that runs has got its policy back
		has, err := n.Cfg.Engine.Details(n.Life, container)
		if err == nil && !has.Running && n.PlacementOf(container) != nil {
			return 0, nil, behind
		}
	}
	p := n.PlacementOf(container)
	replaces := p != nil && p.Restart != "" && p.Restart != policy
	status, reply, err = n.updateInTurn(container, version, body)
	if err != nil || status/100 != 2 || !replaces {
		return status, reply, err
	}
	if err := n.recordPolicy(p, policy); err != nil {
		return 0, nil, fmt.Errorf("record the restart policy of container %s, so repeat this later: %w", p.Name, err)
	}
	return status, reply, nil
}
