package fleet

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
)

// What is on a silent machine can be stopped and removed in the ledger alone: see [ledger.Displace]. While only the agent or
// the engine is away, the container may go on serving, so that is refused for the first minutes.

// lastKnock is how long a request waits for a machine that is known to be silent.
const lastKnock = 100 * time.Millisecond

// MayGiveUpOn reports whether the node's machine is silent or hangs. It probes a machine whose agent has failed to answer.
func (a *Fleet) MayGiveUpOn(ctx context.Context, node string) bool {
	state := a.Cfg.Machines.Of(node).State
	isWell := state == silence.Answers && a.Hosts.Answers(node) && !a.Unschedulable(node)
	if isWell {
		return false
	}
	view := a.View()
	if state != silence.Silent && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return view.IsHung(l, node) }) {
		return a.Silent(ctx, node, PingLateness) && ctx.Err() == nil
	}
	if state == silence.Silent { // the machine may be back since the last probe, or this host's own cable
		brief, cancel := context.WithTimeout(ctx, lastKnock)
		defer cancel()
		a.Cfg.Machines.Probe(brief, node)
		return a.Cfg.Machines.Of(node).State == silence.Silent
	}
	return a.Cfg.Machines.Probe(ctx, node).State == silence.Silent
}

// ConfirmAbsent is [Fleet.MayGiveUpOn] for a request that goes on to change the ledger. A host that is cut off finds all others
// silent, and its change would be committed just when they answer again. So the verdict counts only after the leader has answered.
func (a *Fleet) ConfirmAbsent(ctx context.Context, node string) (bool, error) {
	if !a.MayGiveUpOn(ctx, node) {
		return false, nil
	}
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return false, err
	}
	return a.MayGiveUpOn(ctx, node), nil
}

// OweStop records a stop that the holder carries out later. P may be lost. If a failover has begun another run meanwhile, the
// user means that run.
func (a *Fleet) OweStop(ctx context.Context, p *ledger.Placement) error {
	for {
		_, err := a.changeAbsent(ctx, p, ledger.Command{Stop: &ledger.Stop{Placement: p.ID, Run: p.Run, Owed: true}})
		if ledger.RefusalIn(err) == nil || !p.FailsOver() || a.Cfg.Log.Read(ctx) != nil {
			return err
		}
		now := a.Refresh(ledger.TargetOf(p)).Placement
		if now.Run == p.Run {
			return err
		}
		p = now
	}
}

// GiveUp proposes a Displace for a placement, which may be lost. It returns the placement if that is on another host now.
func (a *Fleet) GiveUp(ctx context.Context, p *ledger.Placement, volumes bool) (elsewhere *ledger.Placement, err error) {
	return a.changeAbsent(ctx, p, ledger.Command{Displace: &ledger.Displace{Placement: p.ID, Node: p.Node, Run: p.Run, Volumes: volumes}})
}

// changeAbsent is [Fleet.change] for a container that no host shows. Without a leader, this host may be the one that is cut off.
func (a *Fleet) changeAbsent(ctx context.Context, p *ledger.Placement, c ledger.Command) (*ledger.Placement, error) {
	now, err := a.change(ctx, c)
	if ledger.ExceptRefusal(err) != nil && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Node(p.Node) != nil }) {
		err = fmt.Errorf("container %s is on host %s, which does not answer, and the cluster has not confirmed the change: %w", p.Name, a.Hosts.Name(p.Node), err)
	}
	return now, err
}

// WarnIfHung warns that a container which has been given up or replaced may still be running on a machine that answers.
func (a *Fleet) WarnIfHung(h http.Header, p *ledger.Placement) {
	if !p.Rests() && !a.IsMachineSilent(p.Node) {
		wire.Warn(h, fmt.Sprintf("the machine of host %s still answers, so %s may be running there until its agent and Docker are back", a.Hosts.Name(p.Node), p.Name))
	}
}
