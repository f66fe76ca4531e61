package drain

import (
	"errors"
	"testing"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

func TestPlan(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	examined := func(bytes int64) attempt { return attempt{verbExamine, true, ago(time.Second), 1, bytes} }
	failed := func(n int, since time.Duration) *ledger.DrainBlocker {
		return &ledger.DrainBlocker{Kind: ledger.DrainBlockerFailed, Failures: n, At: ago(since)}
	}
	const never = -1
	for name, c := range map[string]struct {
		left time.Duration // until the deadline
		is   resident
		want verb
	}{
		"stopped":                      {never, resident{}, verbMove},
		"stopped, before the deadline": {time.Hour, resident{}, verbMove},
		"changing":                     {0, resident{phase: phaseChanging}, verbNone},
		"moving":                       {0, resident{Placement: &ledger.Placement{Migration: &ledger.Migration{}}}, verbNone},
		"running":                      {never, resident{phase: phaseRunning}, verbExamine},
		"running and examined":         {never, resident{phase: phaseRunning, last: examined(1e12)}, verbNone},
		"small, an hour before":        {time.Hour, resident{phase: phaseRunning, last: examined(1e9)}, verbNone},
		"large, an hour before":        {time.Hour, resident{phase: phaseRunning, last: examined(200e9)}, verbCopy},
		"small, a minute before":       {time.Minute, resident{phase: phaseRunning, last: examined(0)}, verbCopy},
		"its owner gets a notice":      {time.Minute, resident{phase: phaseRunning}, verbExamine},
		"due":                          {0, resident{phase: phaseRunning}, verbMove},
		"due, in a long pause":         {0, resident{phase: phaseRunning, last: attempt{verbCopy, true, now, 9, 0}}, verbMove},
		"stopped in a long pause":      {0, resident{last: attempt{verbMove, true, now, 9, 0}}, verbMove},
		"refused just now":             {0, resident{last: attempt{verbMove, false, ago(9 * time.Second), 1, 0}}, verbNone},
		"refused once":                 {0, resident{last: attempt{verbMove, false, ago(10 * time.Second), 1, 0}}, verbMove},
		"refused twice":                {0, resident{last: attempt{verbMove, false, ago(29 * time.Second), 2, 0}}, verbNone},
		"refused for days":             {0, resident{last: attempt{verbMove, false, ago(longestPause), 999, 0}}, verbMove},
		"failed before a restart":      {0, resident{blocker: failed(3, 89*time.Second)}, verbNone},
		"failed a while ago":           {0, resident{blocker: failed(3, 90*time.Second)}, verbMove},
		"keeps failing":                {0, resident{blocker: failed(ledger.MaxEvacuationTries, time.Hour)}, verbNone},
		"cancelled":                    {0, resident{blocker: &ledger.DrainBlocker{Kind: ledger.DrainBlockerCancelled}}, verbNone},
	} {
		e, got := &ledger.Evacuation{}, verbNone
		if c.left != never {
			e.Due = now.Add(c.left)
		}
		if c.is.Placement == nil {
			c.is.Placement = &ledger.Placement{}
		}
		for _, one := range plan(e, []resident{c.is}, now) {
			got = one.verb
		}
		if got != c.want {
			t.Errorf("%s: got verb %d, want %d", name, got, c.want)
		}
	}
}

func TestPhases(t *testing.T) {
	holds := &ledger.Placement{Container: "c"}
	for name, c := range map[string]struct {
		p       *ledger.Placement
		running map[string]bool
		want    phase
	}{
		"runs":                 {holds, map[string]bool{"c": true}, phaseRunning},
		"its engine is silent": {holds, nil, phaseRunning},
		"ended, and holds":     {holds, map[string]bool{}, phaseStopped},
		"rests":                {&ledger.Placement{Container: "c", Last: &sched.Grant{}}, nil, phaseStopped},
		"being made":           {&ledger.Placement{}, nil, phaseChanging},
		"called":               {&ledger.Placement{Container: "c", QueueEntry: &ledger.QueueEntry{}}, nil, phaseChanging},
	} {
		if got := findPhase(c.p, c.running); got != c.want {
			t.Errorf("%s: got phase %d, want %d", name, got, c.want)
		}
	}
}

func TestJudge(t *testing.T) {
	open, timed := &ledger.Evacuation{}, &ledger.Evacuation{Deadline: ledger.Deadline{Due: time.Unix(1, 0)}}
	examine, move := task{verb: verbExamine, runs: true}, task{verb: verbMove}
	full, tied := &ledger.Refusal{Code: ledger.Full, Prospect: ledger.Later}, &wire.StatusError{Kind: protocol.KindTied}
	for i, c := range []struct {
		e    *ledger.Evacuation
		t    task
		err  error
		want ledger.DrainBlockerKind
	}{
		{open, move, nil, ""},
		{open, examine, nil, ledger.DrainBlockerRuns},
		{open, examine, full, ledger.DrainBlockerRuns},
		{timed, examine, full, ledger.DrainBlockerRefused},
		{open, examine, tied, ledger.DrainBlockerRefused},
		{open, move, full, ledger.DrainBlockerRefused},
		{open, move, &ledger.Refusal{Code: ledger.Conflict}, ledger.DrainBlockerFailed},
		{open, move, errors.New("no answer"), ledger.DrainBlockerFailed},
	} {
		if got := judge(c.e, c.t, c.err); got != c.want {
			t.Errorf("%d: got %q, want %q", i, got, c.want)
		}
	}
}

func TestAContainerThatIsCopiedBeforeTheDeadlineStillRuns(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	e := &ledger.Evacuation{}
	e.Due = now.Add(time.Minute)
	p := &ledger.Placement{Migration: &ledger.Migration{Early: true, Stage: ledger.MigrationCopying}}
	if !fleet.IsCopiedAhead(p, e, now) || isParked(p, e, now) || fleet.IsCopiedAhead(p, e, e.Due) {
		t.Errorf("early: %v, parked: %v, early at the deadline: %v", fleet.IsCopiedAhead(p, e, now), isParked(p, e, now), fleet.IsCopiedAhead(p, e, e.Due))
	}
}
