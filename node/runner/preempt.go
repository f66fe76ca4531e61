package runner

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/settings"
)

// The holder's part of a preemption: it waits for the end of the notice, looks once more, and stops the container.

// yieldEvery is how often a holder agrees again while other holders have not, or while the ledger refuses.
const yieldEvery = 3 * time.Second

// stage is when this life of the agent first saw the present stage of a preemption. A notice is
// measured from then on, so that no clock that is wrong or jumps can shorten it.
type stage struct {
	is       ledger.StopStage
	at, seen time.Time // the preemption's At; this host's time
}

func (s stage) isOf(p *ledger.Placement) bool {
	return s.is == p.Preemption.Stage && s.at.Equal(p.Preemption.At)
}

// hasLasted reports whether the stage of a container that is leaving has been seen for so long.
func (n *Runners) hasLasted(p *ledger.Placement, d time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stages[p.ID].isOf(p) && time.Since(n.stages[p.ID].seen) >= d
}

// watchNotices notes the stages of all preemptions, and answers the notices that are over for this host's containers.
func (n *Runners) watchNotices() {
	leaving := ledger.See(n.Cfg.Log, (*ledger.Ledger).Leaving)
	n.mu.Lock()
	before := n.stages
	n.stages = make(map[string]stage, len(leaving))
	for _, p := range leaving {
		n.stages[p.ID] = before[p.ID]
		if !before[p.ID].isOf(p) {
			n.stages[p.ID] = stage{p.Preemption.Stage, p.Preemption.At, time.Now()}
		}
	}
	n.mu.Unlock()
	for _, p := range leaving {
		if entry := p.Preemption.For; p.Node == n.Cfg.ID && p.IsNoticed() && n.listDue(entry) != nil {
			n.InBackground("yield "+entry, func() error { return n.yield(entry) })
		}
	}
}

// listDue returns the containers of all hosts that have a notice for a queue entry, or nil unless all these
// notices are over.
func (n *Runners) listDue(entry string) (noticed []*ledger.Placement) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if l.Placement(entry).IsEarmarked() {
			noticed = l.NoticedFor(entry)
		}
	})
	if len(noticed) == 0 || slices.ContainsFunc(noticed, func(p *ledger.Placement) bool { return !n.hasLasted(p, p.Preemption.Notice) }) {
		return nil
	}
	return noticed
}

// yield tells the ledger how this host's containers are whose notices for a queue entry are over. The entry's
// image comes first: nothing is stopped for a container that cannot be made here.
func (n *Runners) yield(entry string) error {
	defer clock.Sleep(n.Life, yieldEvery)
	yield := &ledger.Yield{For: entry, Node: n.Cfg.ID}
	if w := n.Placement(entry); w.IsEarmarked() && slices.Contains(w.QueueEntry.Earmarked, n.Cfg.ID) {
		if err := n.Images.Prefetch(w); err != nil && n.Life.Err() == nil {
			n.Log.Warn("nothing is preempted here for a container whose image cannot be fetched", "container", w.Name, "err", err)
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
		has, err := n.Cfg.Engine.Details(n.Life, p.Container)
		if err != nil || !has.Running || has.AutoRemove {
			return err
		}
		yield.Victims = append(yield.Victims, ledger.Victim{Placement: p.ID, Run: p.Run, Woke: p.Woke, Reason: p.Preemption.Reason, Idle: running[p.Container].Idle})
	}
	n.Cfg.Crash.At(crash.PreemptLooked)
	_, err = n.Record(ledger.Command{Yield: yield})
	return err
}

// stopPreempted stops a container that must free capacity, after a last look at the newest ledger.
func (n *Runners) stopPreempted(r *runner, p *ledger.Placement, has *engine.Details) error {
	if err := n.ReadLedger(); err != nil {
		return err
	}
	if p = n.PlacementOf(p.Container); !p.IsStopping() {
		return nil
	}
	if !n.recall(r).Preempting && !n.isStillDue(p) {
		return n.callOffStop(p, has)
	}
	return n.terminate(r, p, has)
}

// isStillDue reports whether nothing speaks against the stop of a container that has been decided a while ago.
func (n *Runners) isStillDue(p *ledger.Placement) (due bool) {
	running, err := n.Cfg.Activities(n.Life, n.Cfg.ID)
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		quotas, reason := l.Quotas(), p.Preemption.Reason
		isForQuota := reason == ledger.ReasonQuota && quotas.HasLimits()
		due = err == nil && l.WaiterOf(p) != nil &&
			(isForQuota || quotas.Applies(reason, p, running[p.Container].Idle, later(time.Now(), p.Preemption.At)))
	})
	return due
}

// callOffStop lets a container run on. An earlier life of the agent may have signalled it, and its end would then be
// taken for a success. So the stop is called off only when it has outlived its grace.
func (n *Runners) callOffStop(p *ledger.Placement, has *engine.Details) error {
	if !n.hasLasted(p, n.graceOf(p, has)+yieldEvery) {
		return nil
	}
	n.Cfg.Engine.AbandonStop(p.Container)
	_, err := n.Record(ledger.Command{Reprieve: &ledger.Reprieve{Placement: p.ID, Node: n.Cfg.ID}})
	return err
}

// graceOf returns how long a preempted container has from SIGTERM to SIGKILL. Its own --stop-timeout may prolong that.
func (n *Runners) graceOf(p *ledger.Placement, has *engine.Details) time.Duration {
	return max(p.Preemption.Grace, n.allowanceOf(p.CountsFor()).CapStopTimeout(has.StopTimeout))
}

func (n *Runners) allowanceOf(user string) settings.Allowance {
	return ledger.See(n.Cfg.Log, (*ledger.Ledger).Settings).Limits.Of(user)
}

// prolongGrace is graceOf for a container that the cluster stops for another reason.
func prolongGrace(limit settings.Allowance, has *engine.Details) time.Duration {
	return max(limit.Grace, limit.CapStopTimeout(has.StopTimeout))
}

// terminate stops a preempted container.
func (n *Runners) terminate(r *runner, p *ledger.Placement, has *engine.Details) error {
	n.Cfg.Crash.At(crash.PreemptDecided)
	n.auditPreemption(r, p)
	done, grace := n.recall(r).Signalled, n.graceOf(p, has)
	if done == engine.SignalledAll && !n.hasLasted(p, grace+yieldEvery) {
		return nil // the engine is at it, unless the request has not reached it
	}
	note := func(now engine.Signalled) { n.note(r, func(notes *Notes) { notes.Signalled = now }) }
	if err := n.Cfg.Engine.Terminate(n.Life, p.Container, grace, done, note); err != nil {
		return err
	}
	n.remember(r, func(m *Memory) { m.StoppedAt = time.Now() })
	n.Cfg.Crash.At(crash.PreemptStopped)
	return nil
}

// auditPreemption records the stop of a container, once.
func (n *Runners) auditPreemption(r *runner, p *ledger.Placement) {
	n.remember(r, func(m *Memory) { m.Preempting = true })
	if !n.recall(r).Decided.Equal(p.Preemption.At) {
		n.Log.Info("preempting container", "container", p.Name, "reason", p.Preemption.Reason, "for", p.Preemption.Name)
		n.Cfg.Preempted(p)
		n.note(r, func(notes *Notes) { notes.Decided, notes.Signalled = p.Preemption.At, engine.SignalledNone })
	}
}
