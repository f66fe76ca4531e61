package ledger

import "time"

// A run is one life of a container that the cluster has granted or ordered. Commands and requests to holders name the
// run that they mean, so a message that arrives late does nothing to the next run.

// Stop records that a user has stopped a run: the cluster does not start the container again. A container that waits
// leaves the queue, and a gang ends as a whole. The ledger refuses a Stop for another run than the present one.
// The result has the placement only if it has left the queue. Any node may propose it.
type Stop struct {
	Placement string `json:"placement"`
	Run       uint64 `json:"run,omitempty"`
	// Grace is as in [Outcome], for a gang.
	Grace *int `json:"grace,omitempty"`
	// Owed says that no signal follows, because the machine is silent or the container is lost. The holder stops the container
	// when it is back, and then reports that with Done, which changes nothing else.
	Owed bool `json:"owed,omitempty"`
	Done bool `json:"done,omitempty"`
}

// ShouldRun reports whether the cluster may start the container, or start it again after a move. It may unless a user has
// stopped the container. P may be nil.
func (p *Placement) ShouldRun() bool {
	if p.IsMigrating() {
		return !p.Migration.Halted // a move with Start overrides an earlier stop, but only when it has succeeded
	}
	return p != nil && !p.Stopped
}

// beginRun gives the copy of a placement the number of its next run.
func (l *Ledger) beginRun(p *Placement) {
	// In old logs, runs had no numbers.
	if !l.replaysBelow(17) {
		p.Run++
		p.StopOwed = false
		l.setSettling(p, 0)
	}
}

// RefuseEarlierRun returns the refusal of a request for a run that is over.
func RefuseEarlierRun(p *Placement) *Refusal {
	return refuse(Conflict, "container %s was started again meanwhile: repeat this", p.Name).Refusal
}

func (l *Ledger) stopRun(c *Stop) Result {
	old := l.Placement(c.Placement)
	switch {
	case old == nil:
		l.changeLost(c.Placement, func(lost *LostEntry) {
			if p := &lost.Placement; p.Run == c.Run && !c.Done {
				p.markStopped()
				p.QueueEntry, p.StopOwed = nil, p.StopOwed || c.Owed
			}
		})
		return Result{}
	case old.Run != c.Run:
		return Result{Refusal: RefuseEarlierRun(old)}
	case c.Done:
		p := *old
		p.StopOwed = false
		l.replace(&p)
		return Result{}
	case old.Gang() != nil:
		return l.halt(&Halt{Placement: old.ID, Kind: OutcomeStopped, Grace: c.Grace})
	}
	p := *old
	p.markStopped()
	p.StopOwed = p.StopOwed || c.Owed && !old.Rests()
	if old.IsMigrating() {
		m := *old.Migration
		m.Halted, p.Migration = true, &m
	}
	// A dispatched container keeps its queue entry until its holder has said whether it has started the container. No holder
	// starts a container that is moving.
	if old.Waits() || (old.Dispatched() && old.IsMigrating()) {
		p.QueueEntry, p.Why = nil, ""
	}
	if old.Dispatched() && old.IsMigrating() {
		p.Preemption = nil
	}
	done := l.replace(&p)
	if !old.Waits() {
		return Result{}
	}
	return done
}

// markStopped sets Stopped in the copy of a placement. A job that has ended for good keeps its result.
func (p *Placement) markStopped() {
	hasResult := p.Job != nil && p.State() == StateResting && !p.LacksEnd()
	p.Stopped = p.Stopped || !hasResult
}

// MayUndoStop reports whether a user has stopped a container that still has its place, and a [Wake] takes the stop back. A
// gang's stop ends its round. P may be nil.
func (l *Ledger) MayUndoStop(p *Placement) bool {
	if p.State() != StateHolding || !p.Stopped {
		return false
	}
	// In old logs, the stop of a job could not be taken back.
	return p.Job == nil || (p.Gang() == nil && !l.replaysBelow(18))
}

// MayRequeue reports whether the cluster may put a placement in the queue again when its container has ended or its machine
// is silent. A user's stop must then be recorded. P may be nil.
func (l *Ledger) MayRequeue(p *Placement) bool {
	switch {
	case p == nil:
		return false
	case p.Job != nil, p.IsStopping(), p.WasPreempted(), p.FailsOver() && !p.Rests():
		return true
	}

	// In old logs, without limits, spare containers were not preempted.
	wasExempt := l.settings.Limits == nil && l.replaysBelow(36)
	return p.Spare && p.State() != StateResting && !wasExempt
}

// RecordsStopOf reports whether a user's stop of the placement's container would change the ledger.
func (l *Ledger) RecordsStopOf(p *Placement) bool {
	return p.HasQueueEntry() || p.IsMigrating() || l.MayRequeue(p) || p.State() == StateHolding
}

// isRun reports whether a command means the placement's present run. A run that began below level 17 has no number, and is
// named by the leader's time of its grant.
func (p *Placement) isRun(run uint64, woke time.Time) bool {
	if run == 0 {
		return p.Woke.Equal(woke)
	}
	return p.Run == run
}
