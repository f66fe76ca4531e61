package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/protocol"
)

// maxAttempts is how many attempts a member lists. It leaves room for all retries.
const maxAttempts = protocol.MaxRetries + 28

// These end an attempt that was stopped for a move or a remount, and one whose member was restored. No End has them.
const (
	causeMove = "move"
	causeLost = "lost"
)

// AttemptsOf returns the attempts of a member, oldest first. Of those from before level 36, only the last is known.
func (l *Ledger) AttemptsOf(p *Placement) []protocol.Attempt {
	if p.Job.Attempts != nil || p.Woke.IsZero() {
		return p.Job.Attempts
	}

	switch {
	case p.State() == StateHolding:
		return []protocol.Attempt{{Host: l.SetupOf(p).Host, StartedTime: p.Woke}}
	case p.Rests() && p.End != nil:
		return []protocol.Attempt{{Host: l.SetupOf(p).Host, StartedTime: p.Woke, EndedTime: p.End.At, ExitCode: new(p.End.Code), Cause: string(p.End.Cause)}}
	}
	return nil
}

// beginAttempt adds an attempt to the copy of a member.
func (l *Ledger) beginAttempt(p *Placement) {
	// In old logs, attempts were not recorded.
	if l.replaysBelow(36) {
		return
	}

	attempt := protocol.Attempt{Host: l.SetupOf(p).Host, StartedTime: cmp.Or(p.Woke, p.Created)}
	p.changeJob(func(job *Job) {
		if len(job.Attempts) == maxAttempts {
			job.Unlisted, job.Attempts = job.Unlisted+job.Attempts[0].Length(), job.Attempts[1:]
		}
		job.Attempts = append(slices.Clip(job.Attempts), attempt)
	})
}

// endAttempt ends the last attempt in the copy of a placement. End may be nil.
func (l *Ledger) endAttempt(p *Placement, end *End, cause Cause) {
	// In old logs, attempts were not recorded.
	if p.Job == nil || end == nil || l.replaysBelow(36) {
		return
	}

	switch count := len(p.Job.Attempts); {
	case count > 0 && p.Job.Attempts[count-1].EndedTime.Equal(end.At): // a move has told of this end
		return
	case count == 0, !p.Job.Attempts[count-1].EndedTime.IsZero():
		l.beginAttempt(p)
	}
	p.changeJob(func(job *Job) {
		job.Attempts = slices.Clone(job.Attempts)
		last := &job.Attempts[len(job.Attempts)-1]
		last.EndedTime, last.ExitCode, last.Cause = end.At, new(end.Code), string(cause)
	})
}

// loseAttempt ends the open attempt in the copy of a placement that is restored. Its host has told of no end, so at is an estimate.
func (p *Placement) loseAttempt(at time.Time) {
	if p.Job == nil || len(p.Job.Attempts) == 0 {
		return
	}

	p.changeJob(func(job *Job) {
		job.Attempts = slices.Clone(job.Attempts)
		if last := &job.Attempts[len(job.Attempts)-1]; last.EndedTime.IsZero() {
			last.EndedTime, last.Cause = slices.MaxFunc([]time.Time{last.StartedTime, at}, time.Time.Compare), causeLost
		}
	})
}
