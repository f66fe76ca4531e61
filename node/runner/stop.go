package runner

import (
	"context"
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A user's stop is in the ledger before its signal, or in the notes if there is no leader. The runner proposes a noted stop
// before anything else, and only the runner proposes a rest or a freeze. So no retry and no move can overtake a stop.

const (
	// stopTimeout is the engine's grace for a container without a --stop-timeout.
	stopTimeout = 10 * time.Second
	// hangupTimeout is how soon after SIGHUP a container must end for that to be a stop. Many programs reload then.
	hangupTimeout = 2 * time.Second
	// maxSignalTimeout limits how long a signal may still turn out to be a stop. A move waits so long.
	maxSignalTimeout = time.Minute
)

// StopContainer records the stop of a run, and calls send, which reports whether the engine has ended the container. The
// turn is free meanwhile, so a kill need not wait for a slow stop. Run is nil for the present run. Prevented says that the
// cluster was about to start the container: then the stop has an effect even if the engine finds nothing to do.
func (n *Runners) StopContainer(ctx context.Context, container string, run *uint64, send func(id string) bool) (prevented bool, err error) {
	if n.recallOf(container).Restarting {
		return false, n.interruptRestart(container, run, send)
	}
	r, id, err := n.take(ctx, container)
	if err != nil {
		return false, err
	}
	p := n.PlacementOf(id)
	if err := n.keepStopped(r, p, run); err != nil {
		n.release(r)
		return false, err
	}
	isAwaiting := false
	n.remember(r, func(m *Memory) { m.StopAsked, m.StopsAsked, isAwaiting = true, m.StopsAsked+1, m.Awaiting > 0 })
	isRecorded := p.ShouldRun() && !n.PlacementOf(id).ShouldRun()
	if !n.stopBeside(r, id, send) || p == nil {
		moved := n.checkUnmoved(id)
		if moved != nil && isRecorded { // a move has overtaken the signal, but not the stop
			return true, nil
		}
		return p.Dispatched() || p.IsPausedByMove() || isAwaiting, moved
	}
	if n.recall(r).Stop == nil {
		ctx, cancel := context.WithTimeout(ctx, leaderPatience)
		defer cancel()
		n.settle(ctx, p.ID, false) // frees the place for the queue before the user gets the answer
	}
	return false, nil
}

// CheckUnstopped refuses a start for which an earlier request has made the container ready, if a stop has come in between.
// That stop was asked for later than the start, and has been acknowledged. The caller must have the turn.
func (n *Runners) CheckUnstopped(container string) error {
	if p := n.PlacementOf(container); p != nil && n.recallOf(container).StopAsked {
		return n.refuseStopped(p)
	}
	return nil
}

func (n *Runners) refuseStopped(p *ledger.Placement) error {
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		`container %s was stopped while host %s prepared its start: "ddocker start %[1]s" starts it`, p.Name, n.Cfg.Name)}
}

// interruptRestart sends a stop or a signal without the turn, which a restart keeps during its whole grace. The engine orders
// the two, and starts the container again, so there is no stop to record.
func (n *Runners) interruptRestart(container string, run *uint64, send func(id string) bool) error {
	_, err := n.checkRun(n.PlacementOf(container), run)
	if err == nil {
		send(container)
	}
	return err
}

// StopForRestart calls send like [Runners.StopContainer], but records nothing: a start follows.
func (n *Runners) StopForRestart(ctx context.Context, container string, send func(id string)) error {
	p := n.PlacementOf(container)
	isMember := p != nil && p.Job != nil
	if isMember && p.Occupies() {
		if err := n.CatchUp(); err != nil { // the start would be refused, so it runs on
			return err
		}
	}
	r, id, err := n.take(ctx, container)
	if err == nil {
		n.stopBeside(r, id, func(id string) bool {
			send(id)
			if isMember { // its end is no failure, so it must not rest before the start
				n.remember(r, func(m *Memory) { m.Readied = time.Now() })
			}
			return false
		})
	}
	return err
}

// stopBeside releases the turn, and calls send.
func (n *Runners) stopBeside(r *runner, container string, send func(id string) bool) (ended bool) {
	n.remember(r, func(m *Memory) { m.Stops++ })
	r.turn.Release()
	defer n.leave(r)
	defer n.tell(r.key, func(m *Memory) {
		m.Stops--
		if ended {
			m.StoppedAt = time.Now()
		}
	})
	return send(container)
}

// keepStopped sees to it that the cluster does not start a run again. P may be nil. The caller must have the turn.
func (n *Runners) keepStopped(r *runner, p *ledger.Placement, asked *uint64) error {
	run, err := n.checkRun(p, asked)
	if err != nil || !p.ShouldRun() || !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.RecordsStopOf(p) }) {
		return err
	}
	stop := ledger.Stop{Placement: p.ID, Run: run}
	switch err := n.proposeBriefly(ledger.Command{Stop: &stop}); {
	case err == nil:
		return n.checkUnmoved(p.Container) // the replica may only now show the end of a move
	case ledger.RefusalIn(err) != nil:
		return err
	case p.IsFrozen(): // the target goes on without this host
		return fmt.Errorf("container %s is moving, and the move may start it again, so repeat this later: %w", p.Name, err)
	}
	n.note(r, func(notes *Notes) { notes.Stop = &stop })
	return nil
}

// checkRun returns the run that a request means, or a refusal if that run is over. P may be nil.
func (n *Runners) checkRun(p *ledger.Placement, asked *uint64) (uint64, error) {
	switch {
	case p == nil:
		return 0, nil
	case asked == nil:
		return p.Run, nil
	case *asked < p.Run:
		return 0, ledger.RefuseEarlierRun(p)
	}
	return *asked, nil // this replica may be behind that of the asked node
}

// checkUnmoved returns a refusal if another container has taken the place of this one. The node that was asked is behind.
func (n *Runners) checkUnmoved(container string) error {
	if p := n.resolvePlacement(container); p != nil && p.Had(container) {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s has moved to host %s meanwhile: repeat this", p.Name, n.HostName(p.Node))}
	}
	return nil
}

// proposeBriefly proposes a command that frees no place, and returns when this replica shows it. It is for requests that
// also work without a leader.
func (n *Runners) proposeBriefly(c ledger.Command) error {
	ctx, cancel := context.WithTimeout(n.Life, leaderPatience)
	defer cancel()
	_, index, err := n.Cfg.Log.Propose(ctx, c)
	if err != nil {
		return err
	}
	return n.Cfg.Log.Wait(ctx, index)
}

// recordStop proposes the noted stop, or the signal that has turned out to be one. A refusal means that its run is over.
func (n *Runners) recordStop(r *runner) error {
	notes := n.recall(r).Notes
	if notes.Stop == nil {
		notes.Stop = &ledger.Stop{Placement: r.key, Run: notes.Signal.Run}
		n.remember(r, func(m *Memory) { m.StoppedAt = time.Now() })
	}
	if err := ledger.ExceptRefusal(n.proposeBriefly(ledger.Command{Stop: notes.Stop})); err != nil {
		return err
	}
	n.forgetStop(r)
	return nil
}

// forgetStop drops a noted stop or signal.
func (n *Runners) forgetStop(r *runner) {
	if m := n.recall(r); m.Stop != nil || m.Signal != nil {
		n.note(r, func(notes *Notes) { notes.Stop, notes.Signal = nil, nil })
	}
}

// stopOwed carries out a user's stop whose signal has never been sent.
func (n *Runners) stopOwed(r *runner, p *ledger.Placement, has *engine.Details) error {
	if err := n.ReadLedger(); err != nil { // after an absence the replica goes through earlier states
		return err
	}
	if now := n.Placement(p.ID); now == nil || !now.StopOwed {
		return nil
	}
	if p.Job != nil {
		return n.endMember(r, p, has, nil)
	}
	if err := n.Cfg.Engine.Stop(n.Life, p.Container, nil); err != nil {
		return err
	}
	n.remember(r, func(m *Memory) { m.StoppedAt = time.Now() })
	return nil
}

// undoStop begins a new run for a container that has kept its place.
func (n *Runners) undoStop(p *ledger.Placement) error {
	return n.proposeBriefly(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: n.Cfg.ID}})
}

// SignalContainer calls send for a signal that may end a program, or not. The signal counts as a stop if the container ends
// within its stop timeout, or after a hangup at once. Run is as for [Runners.StopContainer].
func (n *Runners) SignalContainer(ctx context.Context, container string, run *uint64, hangup bool, send func(id string) bool) error {
	switch m := n.recallOf(container); {
	case m.Restarting:
		return n.interruptRestart(container, run, send)
	case m.awaitsVolumes() && !hangup: // it has no program yet, so Ctrl-C is a stop
		_, err := n.StopContainer(ctx, container, run, send)
		return err
	}
	r, id, err := n.take(ctx, container)
	if err != nil {
		return err
	}
	defer n.release(r)
	p := n.PlacementOf(id)
	signal := &Signal{}
	if signal.Run, err = n.checkRun(p, run); err != nil {
		return err
	}
	has, err := n.Cfg.Engine.Details(n.Life, id)
	runs := err == nil && has.Running
	switch {
	case p.IsFrozen() && !runs: // the asked node sends the signal to the new container
		return n.refuseMigrating(p)
	case p == nil, !runs, hangup && p.IsFrozen(): // a frozen container ends because of its move
		send(id)
		return n.checkUnmoved(id)
	}
	patience := stopTimeout
	if hangup {
		patience = hangupTimeout
	} else if has.StopTimeout > 0 {
		patience = time.Duration(min(has.StopTimeout, int(maxSignalTimeout/time.Second))) * time.Second
	}
	before := n.recall(r).Signal
	signal.Started, signal.Until = has.Started, time.Now().Add(patience)
	if before != nil {
		signal.Until = later(signal.Until, before.Until)
	}
	n.note(r, func(notes *Notes) { notes.Signal = signal })
	if !send(id) {
		n.note(r, func(notes *Notes) { notes.Signal = before })
	}
	return nil
}
