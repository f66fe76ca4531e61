package runner

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
)

// A container that has ended rests: others may have its cores, memory, GPUs and the ports that it
// named. Before it starts again, its host asks the ledger for a place.

// rest frees the place of a container that has ended, or records the end of a job that rests already.
func (n *Runners) rest(r *runner, l *Look) error {
	p, c := l.Placement, l.Container
	m := l.Memory
	if n.Cfg.IsStarved != nil && n.Cfg.IsStarved(p.Container) {
		m.Starved = time.Now()
	}
	end := endOf(p, c, m, n.Cfg.Machine.GPUs())
	if p.Job != nil && n.Cfg.Peak != nil {
		end.Peak = n.Cfg.Peak(p.Container)
	}
	if p.Job != nil && n.Cfg.Work != nil {
		end.Work, _ = n.Cfg.Work(p.Container)
	}
	if p.Rests() {
		return n.giveBack(p, "", end)
	}
	if p.IsStopping() {
		n.auditPreemption(r, p) // it may have ended before its signal
	}
	if err := n.recordHalt(p, l.Memory.Halt); err != nil {
		return err
	}
	if c.ExitCode != 0 || p.IsStopping() { // it may be queued again, and must not return to a full disk
		if err := n.recordFullDisk(); err != nil {
			return err
		}
	}
	if err := n.giveBack(p, c.Restart, end); err != nil {
		return err
	}
	n.Log.Info("stopped container has released its resources", "container", p.Name)
	if !p.Grant.IsUnpinned() { // otherwise a reconciliation would only delay the next start
		n.Kick() // others may use its cores
	}
	return nil
}

// giveBack frees a placement's place in the ledger, which then owes the container this restart policy. End is nil if the
// container has not run on this place.
func (n *Runners) giveBack(p *ledger.Placement, policy string, end *ledger.End) error {
	rest := &ledger.Rest{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, Restart: cmp.Or(policy, p.Restart), End: end}
	if _, err := n.Record(ledger.Command{Rest: nameRun(rest, p)}); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.RestFreed)
	return nil
}

// endOf returns how the run of a container has ended, or nil if it has never run.
func endOf(p *ledger.Placement, has *engine.Details, m Memory, gpus gpu.State) *ledger.End {
	if has.Started == "" && p.Job == nil {
		return nil
	}
	end := &ledger.End{Code: has.ExitCode, At: has.Finished.UTC()}
	broken := func(uuid string) bool {
		at := slices.IndexFunc(gpus.GPUs, func(g gpu.GPU) bool { return g.UUID == uuid })
		return at < 0 && gpus.Known || at >= 0 && gpus.GPUs[at].Fault.StopsPrograms()
	}
	countTime(end, p, has)
	switch {
	case hasOutgrown(p, has):
		end.Cause = ledger.CauseShare
	case m.Ending.isOf(has) && m.Ending.Expired, p.IsStopping() && end.Limit > 0 && end.Spent >= end.Limit:
		end.Cause = ledger.CauseTimeLimit
	case p.Job != nil && m.wasStarved(has): // the victim may have been the training before a pipe
		end.Cause = ledger.CauseMemory
	case has.Started == "", p.Job != nil && !p.Stopped && m.wasInterrupted(has):
		end.Cause = ledger.CauseEngine
	case end.Code == 0:
	case has.OutOfMemory:
		end.Cause = ledger.CauseMemory
	case slices.ContainsFunc(p.Grant.GPUs, broken):
		end.Cause = ledger.CauseGPU
	}
	return end
}

// freePatience is how long a request waits for the places of containers that have ended.
const freePatience = time.Second

// FreePlaces makes all containers rest that have ended, because a create or a start has found no free capacity.
func (n *Runners) FreePlaces(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, freePatience)
	defer cancel()
	var freeing sync.WaitGroup
	for _, p := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.SelectOn(n.Cfg.ID, l.MayRest) }) {
		freeing.Go(func() { n.settle(ctx, p.ID, true) })
	}
	freeing.Wait()
}

// settle does the work of a runner for a request that waits for the placement to rest. It gives up when ctx ends, or unless
// the rest is due at once or after a short grace. Wanted is as [Look.PlaceWanted].
func (n *Runners) settle(ctx context.Context, placement string, wanted bool) {
	r := n.use(placement)
	defer n.leave(r)
	for r.turn.Acquire(ctx) == nil {
		l := func() *Look {
			defer r.turn.Release()
			return n.actUntilRest(ctx, r, wanted)
		}()
		at, _ := l.restsAt()
		if !l.restsEarly() || !at.After(l.Now) || !clock.Sleep(ctx, at.Sub(l.Now)) {
			return
		}
	}
}

// restNow is settle for a caller that has the turn and wants the place.
func (n *Runners) restNow(r *runner) { n.actUntilRest(n.Life, r, true) }

// actUntilRest does a rest that is due, and what must precede it. It returns the last look. The caller must have the turn.
func (n *Runners) actUntilRest(ctx context.Context, r *runner, wanted bool) *Look {
	look := func() *Look {
		l := n.look(ctx, r)
		l.PlaceWanted = wanted
		return l
	}
	l := look()
	for _, action := range []Action{NoteFailure, RecordStop, RecordExcess, Rest} {
		if findDue(l) == action && Next(l) == CatchUp && n.CatchUp() == nil {
			l = look()
		}
		if Next(l) == action {
			n.act(r, l, action)
			n.tell(r.key, func(*Memory) {}) // the runner does what follows
			l = look()
		}
	}
	return l
}

// nameRun makes a Rest mean the placement's present run.
func nameRun(rest *ledger.Rest, p *ledger.Placement) *ledger.Rest {
	rest.Run = p.Run
	if p.Run == 0 { // see isSameRun
		rest.Woke = p.Woke
	}
	return rest
}

// isSameRun reports whether two states of a placement have the same run. Now may be nil. A stored run that began below
// level 17 has no number, and is named by the time of its grant.
func isSameRun(was, now *ledger.Placement) bool {
	if now == nil || was.Run != now.Run {
		return false
	}
	return now.Run != 0 || was.Woke.Equal(now.Woke)
}
