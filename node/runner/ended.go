package runner

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/node/host"
)

// An ended container rests before RestAfter is over if it is a job, if its place is wanted, or if it has run out of
// memory, which lists show only then.

const (
	// killGrace is how long a container keeps its place after a signal has ended it. A restart that goes to the engine
	// itself has begun to start it by then.
	killGrace = 300 * time.Millisecond
	// faultGrace is how long a failed job keeps its cards, so that they are read again. A broken card would otherwise
	// fail the next job, too.
	faultGrace = host.SampleEvery + host.SampleEvery/4
)

// lastRun is what this node knows of a container's latest run beyond its engine.
type lastRun struct {
	readied    time.Time // when it was last made ready to start
	stopped    time.Time // when a user last stopped it
	killed     bool      // it has got a signal
	terminated bool      // that was SIGTERM
	starved    bool      // it has run out of memory
	preempted  bool      // this life of the agent has begun to stop it for another one
	examined   bool      // it has not run, and a move may be under way: see ExamineForMove
}

// changeRun changes what is known of a container's latest run, and returns that.
func (n *Runners) changeRun(container string, change func(*lastRun)) lastRun {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	run := n.runs[container]
	change(&run)
	n.runs[container] = run
	return run
}

func (n *Runners) runOf(container string) lastRun {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.runs[container]
}

// isOver reports whether a container has ended and is not about to start again.
func isOver(has *engine.Fixed, run lastRun) bool {
	switch {
	case has.Running, has.Started == "", has.Finished.Before(run.readied):
		return false
	case has.ExitCode == 0 && engine.ParseRestart(has.Restart).Name == "on-failure":
		return true
	case has.Restart != "": // an engine that shuts down ends it, too, and must keep the policy
		return !run.stopped.Before(has.Finished)
	}
	return true
}

// isDue reports whether a placement must rest as soon as its container has ended.
func (n *Runners) isDue(container string) bool {
	p, run := n.PlacementOf(container), n.runOf(container)
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		// Older hosts would take a container that rests so soon for one that has left the line without a start.
		return l.KeepsJobs() && l.MayRest(p) && (p.Job != nil || l.HasLine() || run.starved || p.Stopped)
	})
}

// RestSoon makes a container rest in the background if it has ended and that is due.
func (n *Runners) RestSoon(container string) {
	if !n.isDue(container) {
		return
	}
	n.Go(func() {
		if !n.runOf(container).killed || clock.Sleep(n.Life, killGrace) {
			n.restIfOver(n.Life, container)
		}
	})
}

// Stopped records that a user has stopped a container, and makes it rest if that is due.
func (n *Runners) Stopped(ctx context.Context, container string) {
	if n.PlacementOf(container) == nil {
		return
	}
	n.changeRun(container, func(run *lastRun) { run.stopped = time.Now() })
	if n.isDue(container) {
		n.restIfOver(ctx, container)
	}
}

// RecordEnd tells the cluster how a job has ended, unless it knows that. It must precede the removal of a container.
// An error means that a success would be lost, for which other jobs may wait.
func (n *Runners) RecordEnd(ctx context.Context, container string) error {
	if !n.IsJob(container) {
		return nil
	}
	if n.isDue(container) {
		n.restIfOver(ctx, container)
	}
	p := n.PlacementOf(container)
	if p == nil || p.Rests() || p.Stopped {
		return nil
	}
	has, err := n.Cfg.Engine.Fixed(ctx, container)
	if err == nil && isOver(&has, n.runOf(container)) && has.ExitCode == 0 {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			`container %s has succeeded, and host %s could not tell the cluster's leader yet: see "ddocker nodes", and try again`, p.Name, n.Cfg.Name)}
	}
	if engine.IsNotFound(err) {
		return nil
	}
	return err
}

// recordLateEnd tells the cluster how a job has ended that rests already. If that fails, the next reconciliation does it.
func (n *Runners) recordLateEnd(p *ledger.Placement) {
	has, err := n.Cfg.Engine.Fixed(n.Life, p.Container)
	if err == nil && !has.Running {
		err = n.giveBack(p, "", endOf(p, &has, n.runOf(p.Container), n.Cfg.Machine.GPUs()))
	}
	if err != nil {
		n.Log.Debug("end of a job not recorded yet", "container", p.Name, "err", err)
	}
}

// FreePlaces makes all containers rest that have ended, because a create or a start has found no room.
// It gives up on those that are busy when ctx ends.
func (n *Runners) FreePlaces(ctx context.Context) {
	var freeing sync.WaitGroup
	for container := range n.mayRest() {
		freeing.Go(func() { n.restIfOver(ctx, container) })
	}
	freeing.Wait()
}

// restIfOver makes a container rest if it has ended. If that fails, RestLoop does it later.
func (n *Runners) restIfOver(ctx context.Context, container string) {
	has, err := n.Cfg.Engine.Fixed(ctx, container)
	p := n.PlacementOf(container)
	if err != nil || p == nil || !isOver(&has, n.runOf(container)) {
		return
	}
	failed := p.Job != nil && len(p.Grant.GPUs) > 0 && has.ExitCode != 0 && !has.OutOfMemory && !p.Stopped
	if failed && !clock.Sleep(ctx, min(time.Until(has.Finished.Add(faultGrace)), faultGrace)) {
		return
	}
	if n.lockContainer(ctx, container) != nil {
		return
	}
	defer n.unlockContainer(container)
	n.restLocked(container, func(has *engine.Fixed) bool { return isOver(has, n.runOf(container)) })
}

// endOf returns how the run of a container has ended, or nil if it has never run.
func endOf(p *ledger.Placement, has *engine.Fixed, run lastRun, cards gpu.State) *ledger.End {
	if has.Started == "" && p.Job == nil {
		return nil
	}
	end := &ledger.End{Code: has.ExitCode, At: has.Finished.UTC()}
	broken := func(uuid string) bool {
		at := slices.IndexFunc(cards.Cards, func(c gpu.Card) bool { return c.UUID == uuid })
		return at < 0 && cards.Known || at >= 0 && cards.Cards[at].Fault.StopsPrograms()
	}
	switch {
	case has.Started == "", p.Job != nil && !p.Stopped && run.terminated: // a job may save its state then, and end with 0
		end.Cause = ledger.CauseEngine
	case end.Code == 0:
	case has.OutOfMemory:
		end.Cause = ledger.CauseMemory
	case slices.ContainsFunc(p.Grant.GPUs, broken):
		end.Cause = ledger.CauseGPU
	}
	return end
}
