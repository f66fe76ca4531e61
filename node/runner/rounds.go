package runner

import (
	"cmp"
	"context"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// Each holder watches the rounds of its members. It halts a round that cannot go on, and stops its member when a round
// ends. Holders also tell each other directly, so that this needs no quorum.

const (
	// readyWithin is how long the members of a round may take to be ready.
	readyWithin = 10 * time.Minute
	// awayFor is how long gossip must call a host dead until a round that waits for it is called off.
	awayFor = 10 * time.Second
	// SilentFor is how long the machine of a running member must not answer either until the round fails.
	SilentFor = 2 * time.Minute
	// tellTimeout limits one message to another holder.
	tellTimeout = 3 * time.Second
)

// round is what a runner knows of its member's round beyond the ledger. Runners.mu guards it.
type round struct {
	of       *ledger.Placement // the member when the round was first seen
	seen     time.Time
	halt     *ledger.Halt         // the first that this node has found or heard
	found    bool                 // by this node, which must tell the others
	told     map[string]bool      // by node
	absences map[string]time.Time // since when gossip calls a node dead
}

// findHalt returns why the round of a member must end, or nil. It forgets a halt that has come too late. R and p may be nil.
func (r *round) findHalt(p *ledger.Placement) *ledger.Halt {
	if r == nil || !isSameRun(r.of, p) || p.Rests() {
		return nil
	}
	if r.halt != nil && r.halt.Kind == ledger.OutcomeAgain && p.Gang().IsLaunched() {
		r.halt = nil
	}
	return r.halt
}

// haltOf returns the command that ends a round because of this member.
func haltOf(member *ledger.Placement, kind ledger.OutcomeKind) ledger.Halt {
	return ledger.Halt{Placement: member.ID, Run: member.Run, Woke: member.Woke, Kind: kind}
}

// withRound calls do with the round of a member, under the lock. It wakes the runner if do ends the round.
func (n *Runners) withRound(p *ledger.Placement, do func(*round)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.find(p.ID)
	if r.round == nil || !isSameRun(r.round.of, p) {
		r.round = &round{of: p, seen: time.Now(), told: map[string]bool{}, absences: map[string]time.Time{}}
	}
	before := r.round.findHalt(p)
	do(r.round)
	if r.round.halt != before {
		n.wake(r)
	}
}

// watchRounds tells the ledger and the other holders of the rounds that must end.
func (n *Runners) watchRounds() {
	for _, p := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.GangsOn(n.Cfg.ID) }) {
		if halt := n.watchPeers(p); halt != nil {
			n.spreadHalt(p, halt)
		}
	}
}

func (n *Runners) spreadHalt(p *ledger.Placement, halt *ledger.Halt) {
	if p.Gang().Outcome == nil {
		n.InBackground("tell "+p.ID, func() error { return n.tellHalt(p) })
		n.InBackground("halt "+p.ID, func() error { return n.recordHalt(p, halt) })
	}
}

// watchPeers returns why this node knows that the round of a member must end, or nil.
func (n *Runners) watchPeers(p *ledger.Placement) (halt *ledger.Halt) {
	peers := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Peers(p) })
	launched, now := p.Gang().IsLaunched(), time.Now()
	n.withRound(p, func(r *round) {
		for _, m := range peers {
			if m.Rests() || m.Node == n.Cfg.ID || n.Cfg.Peers.Alive(m.Node) {
				delete(r.absences, m.Node)
			} else if r.absences[m.Node].IsZero() {
				r.absences[m.Node] = now
			}
			since, isAbsent := r.absences[m.Node]
			isAway := isAbsent && now.Sub(since) >= awayFor
			isSlow := m.Gang().Phase == ledger.PhaseDispatched && now.Sub(r.seen) >= readyWithin
			switch {
			case r.halt != nil:
			case !launched && (isAway || isSlow):
				r.halt = new(haltOf(m, ledger.OutcomeAgain))
			case launched && isAbsent && n.Cfg.Machines.Of(m.Node).For >= SilentFor:
				r.halt, r.found = new(haltOf(m, ledger.OutcomeSilent)), true
			}
		}
		halt = r.halt
	})
	return halt
}

// HearHalt takes the message of another holder that a round ends.
func (n *Runners) HearHalt(halt ledger.Halt) {
	var peers []*ledger.Placement
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if member := l.Placement(halt.Placement); halt.IsOf(member) {
			peers = l.Peers(member)
		}
	})
	for _, p := range peers {
		if p.Node == n.Cfg.ID && !p.Rests() {
			n.noteHalt(p, halt, false)
		}
	}
}

// noteHalt ends the round of this host's member. Found says that the other holders must be told.
func (n *Runners) noteHalt(p *ledger.Placement, halt ledger.Halt, found bool) {
	n.withRound(p, func(r *round) {
		if r.halt == nil || r.halt.Kind == ledger.OutcomeAgain {
			r.halt, r.found = &halt, found
		}
		halt = *r.halt
	})
	n.spreadHalt(p, &halt)
}

// tellHalt tells the other holders of a halt that this node has found.
func (n *Runners) tellHalt(p *ledger.Placement) (failed error) {
	ctx, cancel := context.WithTimeout(n.Life, tellTimeout)
	defer cancel()
	var telling sync.WaitGroup
	for _, m := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Peers(p) }) {
		n.withRound(p, func(r *round) {
			if halt := r.halt; r.found && !r.told[m.Node] && m.Node != n.Cfg.ID && !m.Rests() {
				telling.Go(func() {
					err := n.Cfg.TellHalt(ctx, m.Node, *halt)
					n.mu.Lock()
					defer n.mu.Unlock()
					r.told[m.Node], failed = err == nil, cmp.Or(err, failed)
				})
			}
		})
	}
	telling.Wait()
	return failed
}

// recordHalt tells the ledger why a member's round ends, unless halt is nil. That must precede the member's Rest, or a
// member that was only stopped would count as the first failure.
func (n *Runners) recordHalt(p *ledger.Placement, halt *ledger.Halt) error {
	if halt == nil || p.Gang().Outcome != nil {
		return nil
	}
	_, err := n.Record(ledger.Command{Halt: halt})
	return ledger.ExceptRefusal(err)
}

// stopMember stops the container of a member whose round ends. The rest follows as after any end.
func (n *Runners) stopMember(r *runner, p *ledger.Placement, has *engine.Details) error {
	if p.IsStopping() {
		return n.terminate(r, p, has)
	}
	var seconds *int
	if outcome := p.Gang().Outcome; outcome != nil {
		seconds = outcome.Grace
	}
	return n.endMember(r, p, has, seconds)
}
