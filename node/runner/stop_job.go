package runner

import (
	"math"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
)

// A job's member is stopped so that its program can save a checkpoint, whether a user asks, its gang ends or its time is up. The
// stop begins with a note, which the runner carries out. So it needs no client and no leader, and outlives the agent.

// endingPoll is how often a member is inspected whose stop an earlier life of the agent, or a preemption, has left to the engine.
const endingPoll = 250 * time.Millisecond

// Ending is the stop of the member's container that has begun at Started. Like all notes, it is replaced and never modified.
type Ending struct {
	Started   string           `json:"started"`
	Until     time.Time        `json:"until"` // the end of its grace
	Signalled engine.Signalled `json:"signalled,omitempty"`
	Expired   bool             `json:"expired,omitempty"` // its time limit is the reason
}

// isOf reports whether the stop, which may be nil, means the container's latest run.
func (e *Ending) isOf(c *engine.Details) bool { return e != nil && e.Started == c.Started }

// StopMember stops a container within so many seconds, or nil for its own grace. It reports false, and does nothing, unless the
// container is a job's member that runs or has just been stopped. A stop that is under way sends no second signal. The caller
// is the send of [Runners.StopContainer], [Runners.StopForRestart] or a restart.
func (n *Runners) StopMember(container string, seconds *int, wait bool) (stopped bool, err error) {
	p := n.PlacementOf(container)
	if p == nil || p.Job == nil {
		return false, nil
	}
	r := n.use(p.ID)
	defer n.leave(r)
	has, err := n.Cfg.Engine.Details(n.Life, container)
	switch before := n.recall(r).Ending; {
	case engine.IsNotFound(err), err == nil && !has.Running && !before.isOf(&has):
		return false, nil
	case err != nil:
		return false, err
	case has.Running && before.isOf(&has) && seconds != nil:
		n.Go(func() { n.cutShort(container, before, n.graceOfMember(p, &has, seconds)) })
	case has.Running:
		n.beginEnding(r, p, &has, seconds, false)
	}
	if !wait {
		return true, nil
	}
	if err := n.finishEnding(r, container); err != nil {
		n.note(r, func(notes *Notes) {
			if e := notes.Ending; e != nil && e.Signalled == engine.SignalledNone && !e.Expired {
				notes.Ending = nil // the user gets the error, and nothing has happened
			}
		})
		return false, err
	}
	if task := n.findClusterStop(r); task != nil { // the member rests only after it
		<-task
	}
	return true, nil
}

// cutShort kills a member whose stop is under way after another grace.
func (n *Runners) cutShort(container string, e *Ending, grace time.Duration) {
	if grace >= time.Until(e.Until) || !clock.Sleep(n.Life, grace) {
		return
	}
	if has, err := n.Cfg.Engine.Details(n.Life, container); err == nil && has.Running && e.isOf(&has) {
		n.Cfg.Engine.Stop(n.Life, container, new(0)) // after an error the first grace holds
	}
}

// graceOfMember returns how long a member has to end: the seconds that were asked for, or else its own stop timeout, or else
// its owner's grace. A member that is ending is not preempted, so with limits, or if it is spare, it must end within the
// owner's longest grace.
func (n *Runners) graceOfMember(p *ledger.Placement, has *engine.Details, seconds *int) time.Duration {
	limits := ledger.See(n.Cfg.Log, (*ledger.Ledger).Settings).Limits
	allowance := limits.Of(p.CountsFor())
	if limits == nil && !p.Spare {
		allowance.MaxGrace = math.MaxInt32 * time.Second
	}
	switch {
	case seconds != nil:
		return allowance.CapStopTimeout(*seconds)
	case has.HasStopTimeout:
		return allowance.CapStopTimeout(has.StopTimeout)
	}
	return allowance.Grace
}

// beginEnding notes the stop of a member that runs, unless one is noted. Seconds is as for [Runners.StopMember].
func (n *Runners) beginEnding(r *runner, p *ledger.Placement, has *engine.Details, seconds *int, expired bool) {
	if n.recall(r).Ending.isOf(has) {
		return
	}
	grace := n.graceOfMember(p, has, seconds)
	if expired { // no stop timeout lifts the limit
		grace = min(grace, n.allowanceOf(p.CountsFor()).MaxGrace)
	}
	n.remember(r, func(m *Memory) { m.Killed = true }) // the engine reports only its own signals
	n.note(r, func(notes *Notes) {
		if !notes.Ending.isOf(has) { // a preemption may have sent the signal
			notes.Ending = &Ending{Started: has.Started, Until: time.Now().Add(grace), Signalled: notes.Signalled, Expired: expired}
		}
	})
}

// finishEnding carries out the noted stop, and returns when the container has ended.
func (n *Runners) finishEnding(r *runner, container string) error {
	if err := r.ending.Acquire(n.Life); err != nil {
		return err
	}
	defer r.ending.Release()
	for {
		has, err := n.Cfg.Engine.Details(n.Life, container)
		e := n.recall(r).Ending
		if err != nil || !has.Running || !e.isOf(&has) {
			return err
		}
		if left := max(0, time.Until(e.Until)); left == 0 || e.Signalled != engine.SignalledAll {
			return n.Cfg.Engine.Terminate(n.Life, container, left, e.Signalled, func(done engine.Signalled) {
				now := *e
				now.Signalled = done
				n.note(r, func(notes *Notes) { notes.Ending = &now })
			})
		}
		if !clock.Sleep(n.Life, endingPoll) {
			return n.Life.Err()
		}
	}
}

// endMember stops a member for which no request waits. The rest follows as after any end.
func (n *Runners) endMember(r *runner, p *ledger.Placement, has *engine.Details, seconds *int) error {
	n.beginEnding(r, p, has, seconds, false)
	err := n.finishEnding(r, p.Container)
	if err != nil && !engine.IsNotFound(err) && n.Life.Err() == nil {
		n.Log.Warn("member of a job not stopped yet", "container", p.Name, "err", err)
	}
	return err
}
