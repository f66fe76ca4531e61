package runner

import (
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/settings"
)

// The holder's part of a preemption: it waits for the end of the notice, looks once more, and stops the container.

// yieldEvery is how often a holder agrees again while other holders have not, or while the ledger refuses.
const yieldEvery = 3 * time.Second

// stages has when this life of the agent first saw the present stage of each preemption, by placement. A notice is
// measured from then on, so that no clock that is wrong or jumps can shorten it.
type stages struct {
	mu   sync.Mutex
	seen map[string]stage
}

type stage struct {
	is       ledger.StopStage
	at, seen time.Time // the preemption's At; this host's time
}

// note records the stages of all containers that are leaving, and forgets the others.
func (s *stages) note(leaving []*ledger.Placement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.seen
	s.seen = make(map[string]stage, len(leaving))
	for _, p := range leaving {
		if s.seen[p.ID] = before[p.ID]; !before[p.ID].isOf(p) {
			s.seen[p.ID] = stage{p.Preemption.Stage, p.Preemption.At, time.Now()}
		}
	}
}

func (s stage) isOf(p *ledger.Placement) bool {
	return s.is == p.Preemption.Stage && s.at.Equal(p.Preemption.At)
}

// hasLasted reports whether the stage of a container that is leaving has been seen for so long.
func (s *stages) hasLasted(p *ledger.Placement, d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen[p.ID].isOf(p) && time.Since(s.seen[p.ID].seen) >= d
}

// WatchPreemptions looks after this host's containers that must make way, in the background.
func (n *Runners) WatchPreemptions() {
	leaving := ledger.See(n.Cfg.Log, (*ledger.Ledger).Leaving)
	n.stages.note(leaving)
	for _, p := range leaving {
		switch entry := p.Preemption.For; {
		case p.Node != n.Cfg.ID:
		case p.IsNoticed() && n.listDue(entry) != nil:
			n.InBackground("yield "+entry, func() error { return n.yield(entry) })
		case p.IsStopping() && p.Gang() == nil: // a member is stopped with its round
			n.InBackground("preempt "+p.ID, func() error { return n.stopPreempted(p) })
		}
	}
}

// listDue returns the containers of all hosts that have a notice for an entry of the line, or nil unless all these
// notices are over.
func (n *Runners) listDue(entry string) (noticed []*ledger.Placement) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if l.Placement(entry).IsEarmarked() {
			noticed = l.NoticedFor(entry)
		}
	})
	if len(noticed) == 0 || slices.ContainsFunc(noticed, func(p *ledger.Placement) bool { return !n.stages.hasLasted(p, p.Preemption.Notice) }) {
		return nil
	}
	return noticed
}

// yield tells the ledger how this host's containers are whose notices for an entry of the line are over. The entry's
// image comes first: nothing is stopped for a container that cannot be made here.
func (n *Runners) yield(entry string) error {
	defer clock.Sleep(n.Life, yieldEvery)
	yield := &ledger.Yield{For: entry, Node: n.Cfg.ID}
	if w := n.Placement(entry); w.IsEarmarked() && slices.Contains(w.Turn.Earmarked, n.Cfg.ID) {
		if err := n.Images.Prefetch(w); err != nil && n.Life.Err() == nil {
			n.Log.Warn("no container makes way here for one whose image does not come", "container", w.Name, "err", err)
			yield.Unable = true
			_, err = n.Record(ledger.Command{Yield: yield})
			return err
		}
	}
	if err := n.ReadLedger(); err != nil { // the look must not grow old while a leader is sought
		return err
	}
	noticed := n.listDue(entry)
	running, err := n.Cfg.Activities(n.Life, n.Cfg.ID)
	if err != nil || noticed == nil {
		return err
	}
	yield.At = ledger.NewestNotice(noticed)
	for _, p := range noticed {
		if p.Node != n.Cfg.ID {
			continue
		}
		has, err := n.Cfg.Engine.Fixed(n.Life, p.Container)
		if err != nil || !has.Running || has.AutoRemove {
			return err
		}
		yield.Victims = append(yield.Victims, ledger.Victim{Placement: p.ID, Woke: p.Woke, Reason: p.Preemption.Reason, Asleep: running[p.Container].Asleep})
	}
	n.Cfg.Crash.At(crash.PreemptLooked)
	_, err = n.Record(ledger.Command{Yield: yield})
	return err
}

// stopPreempted stops a container that makes way, and frees its place. It stays locked in between, so that a start
// has to ask for a place.
func (n *Runners) stopPreempted(p *ledger.Placement) error {
	defer clock.Tick(n.Life, host.LookEvery) // until it rests, each look would ask the engine again
	container := p.Container
	if err := n.lockContainer(n.Life, container); err != nil {
		return err
	}
	defer n.unlockContainer(container)
	has, err := n.Cfg.Engine.Fixed(n.Life, container) // first: the looks below must not grow old while an engine hangs
	if err != nil {
		return err
	}
	if err := n.ReadLedger(); err != nil {
		return err
	}
	if p = n.PlacementOf(container); !p.IsStopping() {
		return nil
	}
	if has.Running {
		if !n.runOf(container).preempted && !n.isStillDue(p) {
			return n.callOffStop(p, &has)
		}
		if err := n.terminate(p, &has); err != nil {
			return err
		}
	}
	n.restLocked(container, func(has *engine.Fixed) bool { return !has.Running })
	return nil
}

// isStillDue reports whether nothing speaks against the stop of a container that has been decided a while ago.
func (n *Runners) isStillDue(p *ledger.Placement) (due bool) {
	running, err := n.Cfg.Activities(n.Life, n.Cfg.ID)
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		shares, reason := l.Shares(), p.Preemption.Reason
		due = err == nil && shares != nil && l.WaiterOf(p) != nil &&
			(reason == ledger.ReasonShare || shares.Applies(reason, p, running[p.Container].Asleep, later(time.Now(), p.Preemption.At)))
	})
	return due
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// callOffStop lets a container run on. An earlier life of the agent may have signalled it, and its end would then be
// taken for a success. So the stop is called off only when it has outlived its grace.
func (n *Runners) callOffStop(p *ledger.Placement, has *engine.Fixed) error {
	if !n.stages.hasLasted(p, n.graceOf(p, has)+yieldEvery) {
		return nil
	}
	_, err := n.Record(ledger.Command{Reprieve: &ledger.Reprieve{Placement: p.ID, Node: n.Cfg.ID}})
	return err
}

// graceOf returns how long a preempted container has from SIGTERM to SIGKILL. Its own --stop-timeout may prolong that.
func (n *Runners) graceOf(p *ledger.Placement, has *engine.Fixed) time.Duration {
	return max(p.Preemption.Grace, n.allowanceOf(p.Owner).CapStopTimeout(has.StopTimeout))
}

func (n *Runners) allowanceOf(user string) settings.Allowance {
	return ledger.See(n.Cfg.Log, (*ledger.Ledger).Settings).Limits.Of(user)
}

// prolongGrace is graceOf for a container that the cluster stops for another reason.
func prolongGrace(limit settings.Allowance, has *engine.Fixed) time.Duration {
	return max(limit.Grace, limit.CapStopTimeout(has.StopTimeout))
}

// terminate stops a preempted container, which must be locked.
func (n *Runners) terminate(p *ledger.Placement, has *engine.Fixed) error {
	n.Cfg.Crash.At(crash.PreemptDecided)
	done, _ := n.findStop(p)
	if done == engine.SignalledAll && !n.stages.hasLasted(p, n.graceOf(p, has)+yieldEvery) {
		return nil // the engine is at it, unless the request has not reached it
	}
	n.auditPreemption(p)
	if err := n.Cfg.Engine.Terminate(n.Life, p.Container, n.graceOf(p, has), done, func(now engine.Signalled) { n.noteStop(p, now) }); err != nil {
		return err
	}
	n.changeRun(p.Container, func(run *lastRun) { run.stopped = time.Now() })
	n.Cfg.Crash.At(crash.PreemptStopped)
	return nil
}

// auditPreemption records the stop of a container, once.
func (n *Runners) auditPreemption(p *ledger.Placement) {
	n.changeRun(p.Container, func(run *lastRun) { run.preempted = true })
	if _, begun := n.findStop(p); !begun {
		n.Log.Info("container makes way", "container", p.Name, "reason", p.Preemption.Reason, "for", p.Preemption.Name)
		n.Cfg.Preempted(p)
		n.noteStop(p, engine.SignalledNone)
	}
}
