package follow

import (
	"context"
	"errors"
	"maps"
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
	// maxExamining is how many examinations run at a time, and maxProposals how many commands a round proposes.
	maxExamining = 4
	maxProposals = 16
	// examineTimeout bounds an examination, which reads all directories, and proposeTimeout the proposals of a round.
	examineTimeout = 10 * time.Minute
	proposeTimeout = 10 * time.Second
	// A finding holds for restFactor times as long as it took, and at least for shortestRest. That of a move also holds for half
	// the time that its job has waited, up to longestRest.
	restFactor   = 50
	shortestRest = 10 * time.Second
	longestRest  = 10 * time.Minute
)

// Guide gives the permissions for the containers that wait on this host.
type Guide struct {
	*fleet.Fleet
	Moves *moves.Moves
}

// Run does so until ctx ends.
func (a *Guide) Run(ctx context.Context) {
	var working sync.WaitGroup
	defer working.Wait()
	type answer struct {
		subject
		finding
	}
	known, asking, answers := map[subject]finding{}, map[subject]bool{}, make(chan answer, maxExamining)
	neighbours := new(moves.Neighbours)
	for {
		select {
		case got := <-answers:
			known[got.subject] = got.finding
			delete(asking, got.subject)
		case <-time.After(clock.Until(time.Second)):
		case <-ctx.Done():
			return
		}
		r := &round{now: time.Now(), answers: a.Hosts.Answers, known: known}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			r.l = l
			r.decide(a.Cfg.Self)
		})
		if maps.DeleteFunc(known, func(s subject, _ finding) bool { return !r.needed[s] }); len(r.needed) == 0 {
			neighbours = new(moves.Neighbours)
		}
		shared := neighbours.Share(ctx)
		for _, q := range r.questions {
			if len(asking) < maxExamining && !asking[q.subject] {
				asking[q.subject] = true
				working.Go(func() { answers <- answer{q.subject, a.examine(shared, q)} })
			}
		}
		a.propose(ctx, r.commands[:min(len(r.commands), maxProposals)])
	}
}

func (a *Guide) propose(ctx context.Context, commands []ledger.Command) {
	for _, c := range commands {
		soon, cancel := context.WithTimeout(ctx, proposeTimeout)
		_, err := a.Decide(soon, c)
		if cancel(); err != nil {
			a.Log.Debug("cannot record where a queued container may go", "err", err)
			return
		}
	}
}

func (a *Guide) examine(ctx context.Context, q question) finding {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	f, began, rest := finding{of: q.of, hosts: q.hosts}, time.Now(), shortestRest
	if q.volume != "" {
		f.verdict = a.JudgeVolume(ctx, fleet.VolumeAsk{Name: q.volume, For: q.of, Patience: examineTimeout})
	} else {
		var err error
		if f.move, err = a.PlanMove(ctx, q.of); err != nil {
			a.Log.Debug("a queued job cannot move", "container", q.of.Name, "err", err)
		}
		f.isTied, rest = IsTied(err), max(rest, min(time.Since(q.of.QueueEntry.Since)/2, longestRest))
	}
	f.renewAt = time.Now().Add(max(rest, restFactor*time.Since(began)))
	return f
}

// PlanMove plans the move of a resting container to whichever host has capacity first, as if its owner had asked for it.
func (a *Guide) PlanMove(ctx context.Context, p *ledger.Placement) (*moves.PlannedMove, error) {
	owner := fleet.Caller{Name: p.Owner, Role: ledger.Admin}
	if p.Owner != "" {
		owner.Role = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.Role { return l.RoleOf(p.Owner) })
	}
	move, err := a.Moves.PlanMove(ctx, p.ID, owner, protocol.MoveRequest{Wait: true})
	if err == nil && move.Stays {
		return nil, errors.New("it has got its resources meanwhile")
	}
	return move, err
}

// IsTied reports whether an error of [Guide.PlanMove] says that the container cannot leave its host.
func IsTied(err error) bool {
	status, ok := errors.AsType[*wire.StatusError](err)
	return ok && status.Kind == protocol.KindTied
}
