package runner

import (
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// expiresAt returns when a member that runs reaches its time limit, or zero if it has none or is being stopped. A member that
// reaches its limit during the stop for a move, or with its gang for a preemption, therefore starts once more, and is stopped
// at once.
func (l *Look) expiresAt() time.Time {
	p := l.Placement
	if p.TimeLimit() == 0 || !l.runs() || l.isEnding() {
		return time.Time{}
	}
	if p.IsStopping() || p.IsFrozen() || l.isRoundOver() {
		return time.Time{}
	}
	return l.Container.StartedAt().Add(p.TimeLimit() - p.Job.Spent)
}

func (l *Look) isOverdue() bool {
	at := l.expiresAt()
	return !at.IsZero() && !l.Now.Before(at)
}

// expire begins the stop of a member that has reached its time limit, and of its gang.
func (n *Runners) expire(r *runner, p *ledger.Placement, has *engine.Details) {
	if p.Gang() != nil {
		n.noteHalt(p, haltOf(p, ledger.OutcomeExpired), true)
	}
	n.Log.Info("member of a job has reached its time limit", "container", p.Name, "limit", p.TimeLimit())
	n.Cfg.Expired(p)
	n.beginEnding(r, p, has, nil, true)
}

// countTime adds to the end of a run how much of its time limit the member has used, if it has one.
func countTime(end *ledger.End, p *ledger.Placement, has *engine.Details) {
	if end.Limit = p.TimeLimit(); end.Limit > 0 && has.Started != "" {
		end.Spent = p.Job.Spent + max(0, has.Finished.Sub(has.StartedAt()))
	}
}
