package drain

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/moves"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

const (
	// atOnce is how many stopped containers move at a time, and how many running ones. So those that are due do not
	// wait behind a thousand members of a sweep.
	atOnce = 3
	// maxParked is how many running containers may wait for the deadline with their copies. They stop together.
	maxParked = 32
	// A plan is followed for planLife, and planLifeEach longer for each container. That bounds the time for planning.
	planLife     = 2 * time.Second
	planLifeEach = 5 * time.Millisecond
	// busyPoll is how often the ledger is asked whether a move has ended, while others wait for that.
	busyPoll = 100 * time.Millisecond
	// taskTimeout bounds a task. Measuring a container reads all its directories.
	taskTimeout = 10 * time.Minute
)

// Run carries out the evacuations of this host until ctx ends.
func (a *Drains) Run(ctx context.Context) {
	for clock.Tick(ctx, time.Second) {
		if e := a.findOrder(); e != nil {
			r := &round{Drains: a, order: e, attempts: map[string]attempt{}, busy: map[string]task{}, done: make(chan outcome)}
			r.run(ctx)
		}
	}
}

func (a *Drains) findOrder() (e *ledger.Evacuation) {
	if n := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(a.Cfg.Self) }); n != nil {
		return n.Evacuation
	}
	return nil
}

// round is this agent's work on one round of an evacuation. Its maps are by placement, and belong to run.
type round struct {
	*Drains
	order    *ledger.Evacuation
	attempts map[string]attempt
	busy     map[string]task
	done     chan outcome

	unvisited []string  // archived members
	nextVisit time.Time // when they may be listed again
}

type outcome struct {
	task
	bytes int64
}

// run returns when the round is over.
func (r *round) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	defer working.Wait()
	defer cancel()
	working.Go(func() { r.moveVolumes(ctx) })
	var running, stopped, archived []task
	var stale time.Time
	var neighbours moves.Neighbours
	planned := ctx
	for e := r.order; e != nil && e.Round == r.order.Round; e = r.findOrder() {
		if !time.Now().Before(stale) {
			residents := r.listResidents(ctx)
			tasks := plan(e, residents, time.Now())
			running = slices.DeleteFunc(slices.Clone(tasks), func(t task) bool { return !t.runs })
			stopped = slices.DeleteFunc(tasks, func(t task) bool { return t.runs })
			planned = neighbours.Share(ctx)
			stale = time.Now().Add(planLife + time.Duration(len(residents))*planLifeEach)
		}
		running, stopped = r.startSome(planned, &working, running), r.startSome(planned, &working, stopped)
		if e.Archived && len(archived) == 0 {
			archived = r.planArchived()
		}
		archived = r.startSome(planned, &working, archived)

		pause := busyPoll
		if len(running)+len(stopped)+len(archived) == 0 {
			pause = clock.Until(time.Second)
		}
		select {
		case o := <-r.done:
			r.remember(o)
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// listResidents returns the containers of this host.
func (r *round) listResidents(ctx context.Context) (list []resident) {
	r.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range listUnarchived(l, r.Cfg.Self) {
			list = append(list, resident{Placement: p, blocker: l.DrainBlockerOf(p).In(r.order), last: r.attempts[p.ID]})
		}
	})
	var running map[string]bool
	if slices.ContainsFunc(list, func(r resident) bool { return !r.Rests() }) {
		running = r.listRunning(ctx, r.Cfg.Self)
	}
	for i := range list {
		list[i].phase = findPhase(list[i].Placement, running)
	}
	return list
}

// listRunning returns the IDs of a node's running containers, or nil if its engine does not tell.
func (a *Drains) listRunning(ctx context.Context, node string) map[string]bool {
	var list []struct{ ID string }
	if body, err := a.Hosts.Get(ctx, node, wire.PathContainers, nil); err != nil || json.Unmarshal(body, &list) != nil {
		return nil
	}
	running := make(map[string]bool, len(list))
	for _, c := range list {
		running[c.ID] = true
	}
	return running
}

// startSome starts as many of the tasks as have capacity, and returns the others. Either all of them run, or none.
func (r *round) startSome(ctx context.Context, working *sync.WaitGroup, tasks []task) []task {
	if len(tasks) == 0 {
		return nil
	}
	r.Cfg.Log.View(func(l *ledger.Ledger) {
		for free := r.countFree(l, tasks[0].runs); free > 0 && len(tasks) > 0; tasks = tasks[1:] {
			t := tasks[0]
			if _, busy := r.busy[t.ID]; busy || !t.Placement.Same(l.Placement(t.ID)) || r.attempts[t.ID].at.After(t.planned) {
				continue // the next plan knows better
			}
			r.busy[t.ID], free = t, free-1
			working.Go(func() {
				select {
				case r.done <- r.do(ctx, t):
				case <-ctx.Done():
				}
			})
		}
	})
	return tasks
}

// countFree returns how many more tasks may be started for containers that run, or for the others.
func (r *round) countFree(l *ledger.Ledger, runs bool) int {
	free, parked := atOnce, 0
	for _, t := range r.busy {
		if t.runs == runs {
			free--
		}
	}
	for _, p := range l.Migrating() {
		switch m := p.Migration; {
		case p.Source() != r.Cfg.Self, !m.Drain, m.Early != runs:
		case isParked(p, r.order, time.Now()):
			parked++
		default:
			free--
		}
	}
	return min(free, maxParked-parked)
}

func (r *round) remember(o outcome) {
	now := attempt{verb: o.verb, runs: o.runs, at: time.Now(), count: 1, bytes: o.bytes}
	if last := r.attempts[o.ID]; last.verb == o.verb && last.runs == o.runs {
		now.count += last.count
	}
	r.attempts[o.ID] = now
	delete(r.busy, o.ID)
}

// do carries out a task, and records what keeps the container here.
func (r *round) do(ctx context.Context, t task) outcome {
	bytes, err := r.begin(ctx, t)
	found := ledger.Detain{Placement: t.ID, Node: r.Cfg.Self, Round: r.order.Round, Kind: judge(r.order, t, err)}
	isNews := false
	r.Cfg.Log.View(func(l *ledger.Ledger) {
		if refusal := ledger.RefusalIn(err); found.Kind != ledger.DrainBlockerRuns && refusal != nil && refusal.Sentence != nil {
			found.Why = refusal.Sentence
		} else if found.Kind != ledger.DrainBlockerRuns && err != nil {
			found.Why = fleet.ParseSentence(l, err.Error())
		}
		isOutdated := err != nil && !t.Placement.Same(l.Placement(t.ID))
		isNews = found.Kind != "" && !isKnown(l.DrainBlockerOf(t.Placement).In(r.order), &found) && !isOutdated
	})
	if isNews && ctx.Err() == nil {
		if _, err := r.Decide(ctx, ledger.Command{Detain: &found}); err != nil && ctx.Err() == nil {
			r.Log.Warn("cannot record why a container has not moved", "container", t.Name, "err", err)
		}
	}
	return outcome{t, bytes}
}

// isKnown reports whether a blocker, which may be nil, says what was found. Each failure counts.
func isKnown(h *ledger.DrainBlocker, found *ledger.Detain) bool {
	return h != nil && h.Kind == found.Kind && found.Kind != ledger.DrainBlockerFailed && slices.Equal(h.Why, found.Why)
}

// begin plans a container's move, and begins it unless the task only examines it. It returns how much travels.
func (r *round) begin(ctx context.Context, t task) (bytes int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	move, err := r.Moves.PlanMove(ctx, t.ID, fleet.Caller{Name: r.order.By, Role: ledger.Admin}, protocol.MoveRequest{})
	if err != nil {
		return 0, err
	}
	if bytes = move.TotalBytes(); t.verb == verbExamine || move.Running && !t.runs {
		return bytes, nil
	}
	move.Migrate.Round, move.Migrate.Early = r.order.Round, t.runs
	if untried := slices.DeleteFunc(slices.Clone(move.Migrate.Candidates), t.WasTried); len(untried) > 0 {
		move.Migrate.Candidates = untried
	}
	if err := r.Moves.BeginMove(ctx, move); err != nil {
		return 0, err
	}
	r.recordMove(protocol.PathMove, t.Name, t.Owner, move.To)
	return bytes, nil
}

// recordMove writes to the audit log that the drain moves a container or a volume.
func (r *round) recordMove(route, name, owner, to string) {
	e := protocol.AuditEntry{
		Time: time.Now().UTC(), Node: r.Cfg.Name, User: protocol.ClusterUser, From: "drain", Method: http.MethodPost, Route: route,
		Object: name, Owner: owner, Args: url.Values{"from": {r.Cfg.Name}, "to": {to}, "user": {r.order.By}}.Encode(), Status: http.StatusOK,
	}
	if err := r.Cfg.Audit.Append(e); err != nil {
		r.Log.Error("cannot write a move to the audit log", "object", name, "err", err)
	}
}
