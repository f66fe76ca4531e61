package runner

import (
	"encoding/json"
	"errors"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
)

// A called member of a gang is first made ready. It starts when the ledger has launched the round.

// startMember does what is due for a member whose container is on this host.
func (n *Runners) startMember(p *ledger.Placement) error {
	if p.Called() && p.Node == n.Cfg.ID && p.Gang().Phase == ledger.PhaseCalled {
		started, err := n.readyMember(p)
		if err != nil {
			return n.notStarted(p, err)
		}
		if _, err := n.Record(ledger.Command{Ready: &ledger.Ready{Placement: p.ID, Node: n.Cfg.ID, Woke: p.Woke, Started: started}}); err != nil {
			return err
		}
		n.Cfg.Crash.At(crash.TurnCarried)
		p = n.Placement(p.ID)
	}
	if !p.Called() || p.Node != n.Cfg.ID || !p.Gang().IsLaunched() {
		return nil
	}
	has, err := n.Cfg.Engine.Fixed(n.Life, p.Container)
	switch {
	case err != nil:
		return n.notStarted(p, err)
	case hasRunInRound(p, &has):
	case p.Gang().Outcome != nil:
		return n.freeStopped(p.ID)
	default:
		if err := n.Cfg.Start(n.Life, p.Container); err != nil {
			if has, unknown := n.Cfg.Engine.Fixed(n.Life, p.Container); unknown != nil || !hasRunInRound(p, &has) {
				return n.notStarted(p, err)
			}
		}
		n.Log.Info("member of a job started", "container", p.Name)
	}
	return n.begin(p)
}

// hasRunInRound reports whether the container of a launched member has been started since it was ready.
func hasRunInRound(p *ledger.Placement, has *engine.Fixed) bool {
	return has.Started != "" && has.Started != p.Gang().Started
}

// readyMember does all that can fail before the start. It returns when the container was last started.
func (n *Runners) readyMember(p *ledger.Placement) (started string, err error) {
	if taken := n.Ports.BusyPorts(p); taken != "" {
		return "", fmt.Errorf("port %s of host %s is in use by a process of the host", taken, n.Cfg.Name)
	}
	if err := n.Objects.Furnish(&ledger.Placement{Networks: p.Networks}); err != nil {
		return "", fmt.Errorf("%w: %w", errUnfurnished, err)
	}
	id, done, err := n.Ready(n.Life, p.Container)
	if err != nil {
		return "", err
	}
	defer done()
	if e := p.Endpoint(ledger.JobNetwork(p.Job.Name)); e != nil {
		// The container may remember the network of an earlier round, which had another ID and subnet.
		endpoint, _ := json.Marshal(map[string]any{"Aliases": e.Aliases}) // strings always encode
		if endpoint, err = engine.WithAddresses(endpoint, e.Addresses); err == nil {
			err = n.Cfg.Engine.Reconnect(n.Life, id, e.Network, endpoint)
		}
		if err != nil {
			return "", err
		}
	}
	has, err := n.Cfg.Engine.Fixed(n.Life, id)
	return has.Started, err
}

// errUnfurnished marks a failure that is not the fault of the container: its next round gets another network.
var errUnfurnished = errors.New("its network is not on the host")

// isRoundOver reports whether the round of a member that failed to start has been called off for another reason.
func (n *Runners) isRoundOver(was, now *ledger.Placement) bool {
	return was.Gang() != nil && now != nil && (!now.Woke.Equal(was.Woke) || now.Rests() && !now.WasTried(n.Cfg.ID))
}
