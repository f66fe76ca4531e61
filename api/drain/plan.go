package drain

import (
	"errors"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/moves"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// firstPause is the time before a second try. Each further one is three times as long, up to longestPause.
	firstPause   = 10 * time.Second
	longestPause = 5 * time.Minute
	// The copy of running containers begins so long before the deadline that their bytes could travel at
	// [moves.AssumedSpeed], and leastLead earlier.
	leastLead = time.Minute
)

// phase is what a container does.
type phase uint8

const (
	phaseStopped phase = iota
	phaseRunning
	phaseChanging // it is being made, started or stopped
)

// findPhase takes the IDs of the containers that run, or nil if they are unknown.
func findPhase(p *ledger.Placement, running map[string]bool) phase {
	switch {
	case !p.IsMade(), p.Dispatched(), p.IsStopping():
		return phaseChanging
	case !p.Rests() && (running == nil || running[p.Container]):
		return phaseRunning
	}
	return phaseStopped
}

// resident is a container of the drained host.
type resident struct {
	*ledger.Placement
	phase   phase
	blocker *ledger.DrainBlocker // of this round; may be nil
	last    attempt
}

// verb is what is done with a resident.
type verb uint8

const (
	verbNone    verb = iota
	verbExamine      // find out whether it could move, and how large it is
	verbCopy         // begin its move, which then waits for the deadline
	verbMove
)

// task is a verb for a placement as it was when that was planned.
type task struct {
	*ledger.Placement
	verb    verb
	runs    bool
	planned time.Time
}

// attempt is what this agent remembers of a resident's latest task. The zero value stands for none.
type attempt struct {
	verb  verb
	runs  bool
	at    time.Time
	count int   // of such tasks in a row
	bytes int64 // that would travel; 0 if it cannot move
}

// plan returns what can be done now, in the order of the residents.
func plan(e *ledger.Evacuation, residents []resident, now time.Time) (tasks []task) {
	var bytes int64 // all share the host's link
	for _, r := range residents {
		if r.phase == phaseRunning {
			bytes += r.last.bytes
		}
	}
	isNear := !e.Due.IsZero() && e.Due.Sub(now) <= leastLead+time.Duration(float64(bytes)/moves.AssumedSpeed)*time.Second
	for _, r := range residents {
		t := task{r.Placement, verbMove, r.phase == phaseRunning, now}
		switch {
		case r.IsMigrating(), r.phase == phaseChanging, r.blocker.IsGivenUp():
			continue
		case !t.runs, e.IsDue(now):
		case isNear && r.last.runs: // it has been examined, so its owner has a notice
			t.verb = verbCopy
		default:
			t.verb = verbExamine
		}
		if !now.Before(r.findNextTry(t)) {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// findNextTry returns from when on a task may be done.
func (r *resident) findNextTry(t task) (at time.Time) {
	if r.last.verb == t.verb && r.last.runs == t.runs {
		at = r.last.at.Add(pauseAfter(r.last.count))
	}
	if h := r.blocker; h != nil && h.Kind == ledger.DrainBlockerFailed && h.At.Add(pauseAfter(h.Failures)).After(at) {
		at = h.At.Add(pauseAfter(h.Failures))
	}
	return at
}

func pauseAfter(tries int) time.Duration {
	pause := firstPause
	for ; tries > 1 && pause < longestPause; tries-- {
		pause *= 3
	}
	return min(pause, longestPause)
}

// isParked reports whether a migration has copied what it can, and waits for the deadline.
func isParked(p *ledger.Placement, e *ledger.Evacuation, now time.Time) bool {
	return fleet.IsCopiedAhead(p, e, now) && p.Migration.Stage == ledger.MigrationCopied
}

// judge returns the blocker that follows from a task's outcome, or "" if there is none.
func judge(e *ledger.Evacuation, t task, err error) ledger.DrainBlockerKind {
	refusal := ledger.RefusalIn(err)
	status, _ := errors.AsType[*wire.StatusError](err)
	switch {
	case err == nil && t.verb != verbExamine:
		return ""
	case err == nil, t.runs && e.Due.IsZero() && refusal != nil && refusal.Prospect == ledger.Later: // once it rests, it needs no capacity
		return ledger.DrainBlockerRuns
	case refusal != nil && refusal.Code == ledger.Full, status != nil && status.Kind == protocol.KindTied:
		return ledger.DrainBlockerRefused
	}
	return ledger.DrainBlockerFailed
}
