package runner

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/sched"
)

var (
	noon    = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	longAgo = noon.Add(-time.Hour)
)

// choice changes a look in one of several ways, and reports whether the result can exist.
type choice struct {
	ways   int
	change func(l *Look, way int) bool
}

// flag is a choice between two ways that both can exist.
func flag(set func(l *Look, on bool)) choice {
	return choice{2, func(l *Look, way int) bool { set(l, way == 1); return true }}
}

func orNil[T any](on bool, value *T) *T {
	if on {
		return value
	}
	return nil
}

var stages = []ledger.MigrationStage{
	ledger.MigrationCopying, ledger.MigrationCopied, ledger.MigrationStopping, ledger.MigrationStopped, ledger.MigrationSwitched, ledger.MigrationArrived,
}

// placementChoices make every state of a placement on the host "here". Each sets all fields that it is about.
func placementChoices() []choice {
	return []choice{
		{4, func(l *Look, way int) bool { // holding, resting, dispatched, waiting
			l.Placement.Last, l.Placement.QueueEntry = orNil(way%2 == 1, &sched.Grant{}), orNil(way >= 2, &ledger.QueueEntry{Stays: true})
			return true
		}},
		{6, func(l *Look, way int) bool {
			l.Placement.Job = []*ledger.Job{
				nil, {},
				{Gang: &ledger.Gang{Phase: ledger.PhaseDispatched}},
				{Gang: &ledger.Gang{Phase: ledger.PhaseReady}},
				{Gang: &ledger.Gang{Phase: ledger.PhaseLaunched}},
				{Gang: &ledger.Gang{Phase: ledger.PhaseLaunched, Outcome: &ledger.Outcome{}}},
			}[way]
			return true
		}},
		flag(func(l *Look, on bool) { l.Placement.Stopped = on }),
		{2 + 2*len(stages), chooseMove},
		{2, func(l *Look, way int) bool {
			p := l.Placement
			p.Preemption = orNil(way == 1, &ledger.Preemption{Stage: ledger.StageStopping})
			l.MayRest = p.State() == ledger.StateHolding && p.IsMade() && !p.IsFrozen()
			l.MayUndoStop = p.State() == ledger.StateHolding && p.Stopped && p.Gang() == nil
			return way == 0 || (p.State() == ledger.StateHolding && !p.IsMigrating())
		}},
		flag(func(l *Look, on bool) { l.Placement.Restart = map[bool]string{true: "always"}[on] }),
	}
}

// chooseMove lets the placement stay, be dispatched here from another host, or be at any stage of a move from or to this host.
func chooseMove(l *Look, way int) bool {
	p := l.Placement
	p.Node, p.Container, p.Was, p.Migration = "here", "c", nil, nil
	switch way {
	case 0:
		return true
	case 1:
		p.Container, p.Was = "", []ledger.Instance{{}}
		return p.Dispatched()
	}
	stage, isTarget := stages[way/2-1], way%2 == 1
	p.Migration = &ledger.Migration{Stage: stage, Ran: true, Halted: p.Stopped, Other: ledger.Side{Node: "there"}}
	if isTarget != p.HasReached(ledger.MigrationSwitched) {
		p.Node, p.Migration.Other.Node = "there", "here"
	}
	if stage == ledger.MigrationSwitched {
		p.Container, p.Was = "", []ledger.Instance{{}}
	}
	return p.Gang() == nil && (!p.Dispatched() || p.HasReached(ledger.MigrationSwitched))
}

// hostChoices make every state of the container and of the runner's memory.
func hostChoices() []choice {
	aside := host.AsideName(&ledger.Placement{Name: "nb"}, "c")
	return []choice{
		{1 + 3*3*2, func(l *Look, way int) bool {
			if l.Container = nil; way == 0 {
				return true
			}
			way--
			l.Container = &engine.Details{
				Started: []string{"", "then", "then"}[way%3], Running: way%3 == 2, ExitCode: 1, Finished: longAgo,
				Restart: []string{"", "always", "on-failure"}[way/3%3], Name: []string{"nb", aside}[way/9],
			}
			return l.containerID() != ""
		}},
		{4, func(l *Look, way int) bool { // a user's stop: none, noted, at the engine, or a signal
			m := &l.Memory
			m.Stop, m.Stops = orNil(way == 1, &ledger.Stop{}), map[int]int{2: 1}[way]
			m.Signal = orNil(way == 3, &Signal{Started: "then", Until: noon.Add(time.Second)})
			return true
		}},
		{4, func(l *Look, way int) bool { l.Memory.Tasks = []Tasks{0, Stopping, Moving, Sweeping}[way]; return true }},
		{3, func(l *Look, way int) bool {
			l.Remnants = [][]ledger.Remnant{nil, {{}}, {{Container: "old"}}}[way]
			return way > 0 || l.Memory.Tasks != Sweeping
		}},
		{2, func(l *Look, way int) bool {
			l.Memory.Halt = orNil(way == 1, &ledger.Halt{})
			return way == 0 || l.Placement.Gang() != nil
		}},
		{2, func(l *Look, way int) bool { // it was started for this dispatch, or not
			l.Memory.Dispatch = &Dispatch{Started: []string{"then", "before"}[way]}
			return way == 0 || l.Placement.Dispatched()
		}},
		flag(func(l *Look, on bool) { l.Memory.Leftover = map[bool]string{true: "old"}[on] }),
		flag(func(l *Look, on bool) { l.Current, l.WasCurrent = on, on }),
		flag(func(l *Look, on bool) { // everything has just happened, or long ago
			m, at := &l.Memory, noon
			if on {
				at = longAgo
			}
			m.Died, m.Ended, m.DispatchedAt, m.StopSeen = at, at, at, at
			if !l.hasEnded() {
				m.Died = time.Time{}
			}
		}),
	}
}

func walk(l *Look, choices []choice, visit func(*Look)) {
	if len(choices) == 0 {
		visit(l)
		return
	}
	for way := range choices[0].ways {
		if choices[0].change(l, way) {
			walk(l, choices[1:], visit)
		}
	}
}

// findBreach returns the promise that an action breaks, or "".
func findBreach(l *Look, action Action) string {
	p, c, m := l.Placement, l.Container, &l.Memory
	runs := c != nil && c.Running
	switch action {
	case Start:
		switch {
		case p.IsMigrating(), p.Stopped, m.Stop != nil, m.Stops > 0:
			return "a moving or stopped container is started"
		case !p.Dispatched(), runs, m.Tasks.has(Stopping | Moving):
			return "a container is started without a call, or before its last run is over"
		case p.Gang() != nil && (!p.Gang().IsLaunched() || p.Gang().Outcome != nil):
			return "a member is started outside its round"
		case p.Gang() == nil && c.Started != "" && c.Started != m.Dispatch.Started:
			return "a container is started twice for one call"
		}
	case TakePolicy:
		if p.Restart != c.Restart || (!p.Rests() && !p.IsFrozen()) {
			return "a restart policy is taken that the ledger does not have, or that the container needs"
		}
	case ReturnPolicy:
		if p.Rests() || p.IsFrozen() {
			return "the engine may start a container without a place"
		}
	case ConfirmPolicy:
		if c.Restart != p.Restart {
			return "the ledger forgets a restart policy that the engine does not have"
		}
	case Begin:
		if c.Started == "" || (p.Restart != "" && c.Restart != p.Restart) {
			return "a start is recorded that has not happened, or without its restart policy"
		}
	case Rest:
		if runs || p.IsFrozen() || m.Stop != nil || (m.Signal != nil && c.Started != "") {
			return "a container rests that runs, is frozen, or has a stop that the ledger lacks"
		}
	case Freeze:
		if m.Stop != nil || m.Signal != nil || (m.Stops > 0 && !p.Stopped) {
			return "a move overtakes a stop"
		}
	case StopFrozen:
		if !p.IsFrozen() || c.Restart != "" {
			return "a container is stopped for a move that the ledger lacks, or with its restart policy"
		}
	case ConfirmFrozen:
		if runs || c.Restart != "" || c.Name == p.Name {
			return "the last files are copied from a container that runs or may run"
		}
	case StopPreempted:
		if !p.IsStopping() {
			return "a container is stopped without a reason"
		}
	case StopMember:
		if m.Halt == nil && (!l.WasCurrent || p.Gang().Outcome == nil) {
			return "a member is stopped without a reason"
		}
	case Sweep:
		if m.Tasks.has(Moving) {
			return "a remnant is removed while it may still be created"
		}
	case Nothing:
		if m.Tasks == 0 && m.Stops == 0 && l.NextLook().IsZero() && isWaitedFor(l) {
			return "the runner sleeps while the cluster waits for it"
		}
	}
	if !l.Current && !slices.Contains([]Action{Nothing, CatchUp, StopMember, NoteFailure, RecordStop}, action) {
		return "the runner acts on a replica that may be behind"
	}
	return ""
}

// isWaitedFor reports whether the placement stays as it is until this host acts.
func isWaitedFor(l *Look) bool {
	p := l.Placement
	switch {
	case len(l.Remnants) > 0, l.Memory.Stop != nil, hasStage(p, l.Node):
		return true
	case p.IsMigrating():
		return false
	case p.Dispatched():
		return p.Gang() == nil || p.Gang().Phase != ledger.PhaseReady
	}
	if gang := p.Gang(); gang != nil {
		return l.MayRest && (l.hasEnded() || gang.Outcome != nil || (gang.IsLaunched() && l.Memory.Halt != nil))
	}
	return (l.MayRest && l.hasEnded()) || p.IsStopping()
}

func TestNoCombinationOfStatesBreaksAPromise(t *testing.T) {
	var counts [Arrive + 1]int
	breaches := map[string]bool{}
	l := &Look{Node: "here", Now: noon, Placement: &ledger.Placement{ID: "p", Name: "nb"}}
	walk(l, slices.Concat(placementChoices(), hostChoices()), func(l *Look) {
		action := Next(l)
		counts[action]++
		if breach := findBreach(l, action); breach != "" && !breaches[breach] {
			breaches[breach] = true
			state, _ := json.Marshal(l) // for the message only
			t.Errorf("%s: action %d for %s", breach, action, state)
		}
	})
	counts[Next(&Look{Current: true, Displaced: &ledger.Displaced{}, Container: &engine.Details{}})]++
	walkFailovers(t, counts[:])
	walkTimeLimits(t, counts[:])
	walkShares(t, counts[:])
	walkRemounts(t, counts[:])
	for running, want := range map[bool]Action{true: StopOwed, false: ConfirmStop} {
		l.Placement, l.Container = &ledger.Placement{Stopped: true, StopOwed: true}, &engine.Details{Running: running}
		l.Memory, l.Current = Memory{}, true
		if counts[want]++; Next(l) != want {
			t.Errorf("action %d for a stop from the host's absence, want %d", Next(l), want)
		}
	}
	l.Placement, l.Container, l.LacksFiles = &ledger.Placement{Last: &sched.Grant{}}, &engine.Details{Running: true}, true
	if counts[StopUnfilled]++; Next(l) != StopUnfilled {
		t.Errorf("action %d for a container that runs on a placeholder", Next(l))
	}
	l.Placement, l.LacksFiles = &ledger.Placement{Name: "fit.1", FormerName: "fit", Node: l.Node, Container: "c", Last: &sched.Grant{}}, false
	for name, want := range map[string]Action{"fit": RestoreName, "fit.1": ConfirmName} {
		l.Container = &engine.Details{Name: name}
		if counts[want]++; Next(l) != want {
			t.Errorf("action %d for the container %s after a rerun, want %d", Next(l), name, want)
		}
	}
	if at := slices.Index(counts[:], 0); at >= 0 {
		t.Errorf("action %d is never due", at)
	}
	t.Log("looks by action: ", counts)
}

// walkRemounts adds the looks of a container that still mounts an old volume.
func walkRemounts(t *testing.T, counts []int) {
	p := &ledger.Placement{ID: "p", Name: "nb", Remount: &ledger.Remount{}}
	l := &Look{Node: "here", Now: noon, Current: true, Placement: p}
	started := flag(func(l *Look, on bool) { l.Memory.Dispatch = orNil(on, &Dispatch{}) })
	restarts := choice{2, func(l *Look, way int) bool {
		p.Remounted = orNil(way == 1, &ledger.Remounted{})
		return !p.IsMigrating() && (way == 0 || p.Dispatched() && p.Gang() == nil)
	}}
	walk(l, slices.Concat(placementChoices(), []choice{restarts, started}, hostChoices()[:3]), func(l *Look) {
		action, c := Next(l), l.Container
		switch counts[action]++; {
		case action == Start, action == Begin && p.Remounted != nil:
			t.Fatalf("%+v goes on with its old volume: %+v", p, c)
		case action == StopFrozen && (p.Remounted == nil || c.Restart != ""):
			t.Fatalf("%+v is stopped without a dispatch, or with its restart policy: %+v", p, c)
		case action == Remount && !c.Running && (c.Restart != "" || l.MayRest && c.Started != ""):
			t.Fatalf("%+v is recreated with its restart policy, or before the ledger has its end: %+v", p, c)
		}
	})
}

// walkShares adds the looks of a container above its share, on a replica that may be behind.
func walkShares(t *testing.T, counts []int) {
	l := &Look{Node: "here", Now: noon, Placement: &ledger.Placement{ID: "p", Name: "nb"}}
	l.Memory.Share, l.Memory.Dispatch = ShareUse{Read: noon, Above: aboveFor}, &Dispatch{}
	neighbour := flag(func(l *Look, on bool) { l.HasNeighbour = on })
	walk(l, slices.Concat(placementChoices(), []choice{neighbour}, hostChoices()[:3]), func(l *Look) {
		action := Next(l)
		if counts[action]++; (action == StopOutgrown) != (l.runs() && l.HasNeighbour) {
			t.Fatalf("action %d for %+v", action, l)
		}
	})
}

// walkFailovers adds the looks of the holder and the standby of a container that fails over.
func walkFailovers(t *testing.T, counts []int) {
	l := &Look{Node: "here", Now: noon, Placement: &ledger.Placement{ID: "p", Name: "nb", Failover: time.Minute, Backup: &ledger.Backup{}}}
	seen := flag(func(l *Look, on bool) { l.Placement.Seen.Runs = on })
	mayFailOver := choice{1, func(l *Look, _ int) bool { return l.Placement.Gang() == nil }}
	walk(l, slices.Concat(placementChoices(), []choice{mayFailOver, seen}, hostChoices()[:3]), func(l *Look) {
		l.Current, l.Memory.Dispatch = true, &Dispatch{}
		if l.Container == nil || l.Placement.IsFrozen() {
			return
		}
		action, isWrong := Next(l), l.Container.Running != l.Placement.Seen.Runs
		if counts[action]++; action == ReportState && !isWrong || action == Nothing && isWrong && l.Memory.Tasks != Stopping {
			t.Errorf("action %d for %+v, which was seen as %+v", action, l.Container, l.Placement.Seen)
		}
	})
	for in, want := range map[time.Duration]Action{time.Minute: Nothing, silence.ProbeTakes: FailOver, -time.Minute: FailOver} {
		l := &Look{Node: "here", Now: noon, Current: true, Takeover: &Takeover{In: in}}
		if counts[Next(l)]++; Next(l) != want || want == Nothing && !l.NextLook().Equal(noon.Add(in-silence.ProbeTakes)) {
			t.Errorf("%v before the end of the delay: action %d, and a look at %v", in, Next(l), l.NextLook())
		}
		if l.Current = false; Next(l) == FailOver {
			t.Error("the standby acts on a replica that may be behind")
		}
	}
}

// walkTimeLimits adds the looks at a member that has run for an hour, also with a replica that is behind.
func walkTimeLimits(t *testing.T, counts []int) {
	started := longAgo.Format(time.RFC3339Nano)
	for name, c := range map[string]struct {
		job     ledger.Job
		memory  Memory
		current bool
		want    Action
	}{
		"within its limit":           {job: ledger.Job{TimeLimit: 2 * time.Hour}, current: true, want: Nothing},
		"at its limit":               {job: ledger.Job{TimeLimit: time.Hour}, current: true, want: Expire},
		"at a limit that may be old": {job: ledger.Job{TimeLimit: time.Hour}, want: CatchUp},
		"with earlier runs":          {job: ledger.Job{TimeLimit: 2 * time.Hour, Spent: time.Hour}, current: true, want: Expire},
		"with an outdated count":     {job: ledger.Job{TimeLimit: 2 * time.Hour, Spent: time.Hour}, want: CatchUp},
		"with a noted stop":          {job: ledger.Job{TimeLimit: time.Hour}, memory: Memory{Notes: Notes{Ending: &Ending{Started: started}}}, want: FinishStop},
		"with an earlier run's stop": {memory: Memory{Notes: Notes{Ending: &Ending{Started: "before"}}}, want: Nothing},
	} {
		l := &Look{Now: noon, Placement: &ledger.Placement{Job: &c.job}, Container: &engine.Details{Running: true, Started: started}}
		l.Memory, l.Current, l.WasCurrent = c.memory, c.current, c.current
		if counts[c.want]++; Next(l) != c.want {
			t.Errorf("%s: action %d, want %d", name, Next(l), c.want)
		}
	}
}
