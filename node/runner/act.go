package runner

import (
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// act does an action, or begins its task. After a failure the runner finds the same action due, and repeats it. The caller
// must have the turn.
func (n *Runners) act(r *runner, l *Look, action Action) {
	n.mu.Lock()
	move := r.move
	n.mu.Unlock()
	try := func() {
		var err error
		if hasStage(l.Placement, l.Node) && action != Sweep && !l.Memory.Tasks.has(Moving|Stopping) { // a task may be in tryStage
			err = n.tryStage(l.Placement, move, func() error { return n.do(r, l, move, action) })
		} else {
			err = n.do(r, l, move, action)
		}
		if err != nil {
			n.Log.Debug("work on a container not done yet", "placement", r.key, "action", action, "err", err)
		}
	}
	switch action {
	case FinishStop, StopMember, StopPreempted, StopFrozen, StopOwed, StopUnfilled, Retire:
		n.beside(r, Stopping, try)
	case CopyMost, CopyRest, Arrive:
		n.beside(r, Moving, try)
	case Sweep:
		n.beside(r, Sweeping, try)
	default:
		try()
	}
}

func (n *Runners) do(r *runner, l *Look, move *migration, action Action) error {
	p, c := l.Placement, l.Container
	switch action {
	case StopOutgrown:
		return n.stopOutgrown(r, l)
	case RecordExcess:
		return n.recordExcess(r, l.findOutgrow())

	case NoteFailure:
		n.noteHalt(p, haltOf(p, ledger.OutcomeFailed), true)
		return nil
	case Expire:
		n.expire(r, p, c)
		return nil
	case RecordStop:
		return n.recordStop(r)
	case UndoStop:
		return n.undoStop(p)
	case ReportState:
		return n.reportState(l)
	case ConfirmStop:
		return n.proposeBriefly(ledger.Command{Stop: &ledger.Stop{Placement: p.ID, Run: p.Run, Done: true}})
	case Inspect:
		return n.inspectAgain(p)

	case Rest:
		return n.rest(r, l)
	case Adopt:
		return n.repair(r, p, "container runs, but its resources were given away", n.adopt(r, p, c))

	case RecordPolicy:
		return n.recordPolicy(p, c.Restart)
	case TakePolicy:
		return n.withSpace(p.IsFrozen() || p.NeedsRemount(), func() error { return n.setRestart(p.Container, "") })
	case ReturnPolicy:
		return n.setRestart(p.Container, p.Restart)
	case ConfirmPolicy:
		return n.confirmPolicy(p)

	case RemoveLeftover:
		return n.repair(r, p, "what is left of recreating a container is not removed yet", n.removeLeftover(r, l.Memory.Leftover))
	case Remount:
		return n.remount(r)
	case RestoreName:
		return n.repair(r, p, "container has not got its name back yet", n.Cfg.Engine.Rename(n.Life, p.Container, p.Name))
	case ConfirmName:
		_, err := n.Record(ledger.Command{ConfirmName: &ledger.ConfirmName{Node: l.Node, Placement: p.ID, Name: c.Name}})
		return err

	case Recreate:
		return n.carryDispatched(p)
	case ReadyMember:
		return n.readyMember(r, p, c)
	case Start:
		return n.startDispatched(r, p, c)
	case Begin:
		// The container may have outlived the stop for a move that was aborted.
		if p.WasResumed() {
			n.Cfg.Engine.AbandonStop(p.Container)
		}
		return n.begin(p)
	case Dismiss:
		return n.giveBack(p, c.Restart, nil)

	case FailOver:
		return n.failOver(l.Takeover)

	case Freeze:
		return n.freeze(r, p, c)
	case SetAside:
		return n.setAside(p, c)
	case ConfirmFrozen:
		return n.confirmFrozen(p, c)
	case FinishMove:
		return n.finishMigration(p, move)

	case FinishStop:
		return n.endMember(r, p, c, nil)
	case StopMember:
		return n.stopMember(r, p, c)
	case StopPreempted:
		return n.stopPreempted(r, p, c)
	case StopFrozen:
		return n.stopFrozen(p, c)
	case StopOwed:
		return n.stopOwed(r, p, c)
	case StopUnfilled:
		return n.stopWithoutFiles(p)
	case Retire:
		return n.retireDisplaced(*l.Displaced, l.Interrupted)
	case Sweep:
		return n.keepSweeping(r)
	case CopyMost:
		return n.copyMost(p, move)
	case CopyRest:
		return n.copyRest(p, move)
	case Arrive:
		return n.arrive(r, p, move)
	}
	return fmt.Errorf("action %d is nothing to do", action)
}

// repair returns the error of a repair, and leaves the next try to the next reconciliation. The obstacle may last for days,
// and other actions must not wait for it.
func (n *Runners) repair(r *runner, p *ledger.Placement, failure string, err error) error {
	if err != nil {
		n.Log.Warn(failure, "container", p.Name, "err", err)
		n.remember(r, func(m *Memory) { m.RepairFailed = true })
	}
	return err
}

// inspectAgain returns why the engine does not show the container of a placement.
func (n *Runners) inspectAgain(p *ledger.Placement) error {
	_, err := n.Cfg.Engine.Details(n.Life, p.Container)
	if engine.IsNotFound(err) {
		n.Kick() // finds out whether the container was removed, or the engine has started without its data
	}
	return err
}
