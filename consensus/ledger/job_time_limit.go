package ledger

import "time"

// The holder of a member measures its time, and stops it at the limit. A preemption or a move does not give it more time. A
// retry has the whole limit again.

// TimeLimit returns that of the placement's job, or 0. P may be nil.
func (p *Placement) TimeLimit() time.Duration {
	if p == nil || p.Job == nil {
		return 0
	}
	return p.Job.TimeLimit
}

// timeUsed returns how much of a time limit a queued or running member has used at most. Its holder counts from the
// container's start, which follows the grant.
func (p *Placement) timeUsed(now time.Time) time.Duration {
	switch {
	case p.State() == StateResting:
		return 0
	case p.HasQueueEntry(), p.IsFrozen():
		return p.Job.Spent
	}
	return p.Job.Spent + now.Sub(p.HeldSince())
}

// Deadline returns the earliest time at which the time limit stops a running member, or zero.
func (p *Placement) Deadline() time.Time {
	if p.TimeLimit() == 0 || p.Rests() || p.IsFrozen() {
		return time.Time{}
	}
	return p.HeldSince().Add(p.TimeLimit() - p.Job.Spent)
}

// HasTimedOut reports whether the container's last run was stopped at its time limit.
func (p *Placement) HasTimedOut() bool { return p.End != nil && p.End.Cause == CauseTimeLimit }

// spend counts a run that the cluster has interrupted, in the copy of a placement. End may be nil. After a failover the lost
// run does not count, because no holder has reported its end.
func (p *Placement) spend(end *End) {
	if end != nil && p.TimeLimit() > 0 {
		p.changeJob(func(job *Job) { job.Spent = end.Spent })
	}
}

// beginAgain gives the copy of a job all its retries and all its time, because a user starts it.
func (job *Job) beginAgain() { job.Retried, job.Spent = 0, 0 }
