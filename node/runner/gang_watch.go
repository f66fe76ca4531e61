package runner

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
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
	// knockEvery is how often such a machine is asked.
	knockEvery = 10 * time.Second
	// tellTimeout limits one message to another holder.
	tellTimeout = 3 * time.Second
)

// rounds is what this node knows of the rounds of its members beyond the ledger.
type rounds struct {
	mu     sync.Mutex
	byJob  map[string]*round
	newest bool // this life of the agent has read the ledger: an older replica may show an earlier round
}

// round is guarded by rounds.mu.
type round struct {
	woke, seen time.Time
	halt       *ledger.Halt    // the first that this node has found or heard
	found      bool            // by this node, which must tell the others
	told       map[string]bool // by node
	absences   map[string]*absence
}

// absence is a time in which gossip calls a node dead.
type absence struct {
	since, asked time.Time
	unanswered   int // knocks in a row
}

// isSilent reports whether the machine has answered no knock for SilentFor. It counts knocks, because a time in
// which this agent has stood still proves nothing.
func (a *absence) isSilent(now time.Time) bool {
	return a.unanswered >= int(SilentFor/knockEvery) && now.Sub(a.asked) >= knockEvery
}

// withRound calls do with the round of a member, under the lock.
func (n *Runners) withRound(p *ledger.Placement, do func(*round)) {
	n.rounds.mu.Lock()
	defer n.rounds.mu.Unlock()
	r := n.rounds.byJob[p.Job.Name]
	if r == nil || !r.woke.Equal(p.Woke) {
		r = &round{woke: p.Woke, seen: time.Now(), told: map[string]bool{}, absences: map[string]*absence{}}
		n.rounds.byJob[p.Job.Name] = r
	}
	do(r)
}

// WatchGangs looks after this host's members in the background.
func (n *Runners) WatchGangs() {
	members := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.GangsOn(n.Cfg.ID) })
	n.rounds.mu.Lock()
	maps.DeleteFunc(n.rounds.byJob, func(job string, _ *round) bool {
		return !slices.ContainsFunc(members, func(p *ledger.Placement) bool { return p.Job.Name == job })
	})
	newest := n.rounds.newest
	n.rounds.mu.Unlock()
	for _, p := range members {
		if !newest {
			n.InBackground("catch up", n.readNewest)
		}
		halt := n.findHalt(p)
		if p.Gang().IsLaunched() && (halt != nil || newest && p.Gang().Outcome != nil) {
			n.InBackground("stop "+p.ID, func() error { return n.stopMember(p) })
		}
		switch _, died := n.RecentDeaths()[p.Container]; {
		case p.Gang().Outcome != nil:
		case halt != nil:
			n.InBackground("tell "+p.ID, func() error { return n.tellHalt(p) })
			n.InBackground("halt "+p.ID, func() error { return n.recordHalt(p) })
		case died && p.Gang().IsLaunched():
			n.InBackground("look "+p.ID, func() error { return n.noticeEnd(p) })
		}
	}
}

func (n *Runners) readNewest() error {
	err := n.CatchUp()
	n.rounds.mu.Lock()
	defer n.rounds.mu.Unlock()
	n.rounds.newest = n.rounds.newest || err == nil
	return err
}

// findHalt returns why this node knows that the round of a member must end, or nil.
func (n *Runners) findHalt(p *ledger.Placement) (halt *ledger.Halt) {
	mates := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Mates(p) })
	launched, now := p.Gang().IsLaunched(), time.Now()
	var knock []string
	n.withRound(p, func(r *round) {
		if r.halt != nil && r.halt.Kind == ledger.OutcomeAgain && launched {
			r.halt = nil // it came too late
		}
		for _, m := range mates {
			a := r.absences[m.Node]
			if m.Rests() || m.Node == n.Cfg.ID || n.Cfg.Peers.Alive(m.Node) {
				a = nil
			} else if a == nil {
				a = &absence{since: now}
			}
			switch r.absences[m.Node] = a; {
			case r.halt != nil:
			case !launched && (a != nil && now.Sub(a.since) >= awayFor || m.Gang().Phase == ledger.PhaseCalled && now.Sub(r.seen) >= readyWithin):
				r.halt = &ledger.Halt{Placement: m.ID, Woke: p.Woke, Kind: ledger.OutcomeAgain}
			case !launched || a == nil:
			case a.isSilent(now):
				r.halt, r.found = &ledger.Halt{Placement: m.ID, Woke: p.Woke, Kind: ledger.OutcomeSilent}, true
			case now.Sub(a.asked) >= knockEvery:
				a.asked, a.unanswered, knock = now, a.unanswered+1, append(knock, m.Node)
			}
		}
		halt = r.halt
	})
	for _, node := range knock {
		n.Go(func() { n.knock(p, node) })
	}
	return halt
}

// knock finds out whether only the agent of a node is away.
func (n *Runners) knock(p *ledger.Placement, node string) {
	if n.Cfg.Knock(n.Life, node) || n.ping(node) {
		n.rounds.mu.Lock()
		defer n.rounds.mu.Unlock()
		if r := n.rounds.byJob[p.Job.Name]; r != nil && r.absences[node] != nil {
			r.absences[node].unanswered = 0
		}
	}
}

// ping reports whether packets of networks reach a node. They may while a firewall keeps the agents apart.
func (n *Runners) ping(node string) bool {
	ctx, cancel := context.WithTimeout(n.Life, tellTimeout)
	defer cancel()
	return n.Cfg.Ping != nil && n.Cfg.Ping(ctx, node) == nil
}

// noticeEnd halts the round of a member whose container has ended, unless it has finished its work.
func (n *Runners) noticeEnd(p *ledger.Placement) error {
	has, err := n.Cfg.Engine.Fixed(n.Life, p.Container)
	run := n.runOf(p.Container)
	if err != nil || !isOver(&has, run) || !hasRunInRound(p, &has) || has.ExitCode == 0 && !run.terminated {
		return err
	}
	n.noteHalt(p, ledger.Halt{Placement: p.ID, Woke: p.Woke, Kind: ledger.OutcomeFailed}, true)
	return nil
}

// HearHalt takes the message of another holder that a round ends.
func (n *Runners) HearHalt(halt ledger.Halt) {
	for _, p := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Mates(l.Placement(halt.Placement)) }) {
		if p.Node == n.Cfg.ID && !p.Rests() && p.Woke.Equal(halt.Woke) {
			n.noteHalt(p, halt, false)
		}
	}
}

func (n *Runners) noteHalt(p *ledger.Placement, halt ledger.Halt, found bool) {
	n.withRound(p, func(r *round) {
		if r.halt == nil || r.halt.Kind == ledger.OutcomeAgain {
			r.halt, r.found = &halt, found
		}
	})
	n.WatchGangs()
}

// tellHalt tells the other holders of a halt that this node has found.
func (n *Runners) tellHalt(p *ledger.Placement) (failed error) {
	ctx, cancel := context.WithTimeout(n.Life, tellTimeout)
	defer cancel()
	var telling sync.WaitGroup
	for _, m := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Mates(p) }) {
		n.withRound(p, func(r *round) {
			if halt := r.halt; r.found && !r.told[m.Node] && m.Node != n.Cfg.ID && !m.Rests() {
				telling.Go(func() {
					err := n.Cfg.TellHalt(ctx, m.Node, *halt)
					n.rounds.mu.Lock()
					defer n.rounds.mu.Unlock()
					if r.told[m.Node] = err == nil; err != nil {
						failed = err
					}
				})
			}
		})
	}
	telling.Wait()
	return failed
}

// recordHalt tells the ledger what this node knows of the end of a placement's round, if it has one. That must precede
// the placement's Rest, or a member that was only stopped would count as the first failure.
func (n *Runners) recordHalt(p *ledger.Placement) (err error) {
	if p.Gang() == nil || p.Gang().Outcome != nil {
		return nil
	}
	var halt *ledger.Halt
	if n.withRound(p, func(r *round) { halt = r.halt }); halt != nil {
		_, err = n.Record(ledger.Command{Halt: halt})
	}
	return ledger.ExceptRefusal(err)
}

// stopMember stops the container of a member whose round ends. The rest follows as after any end.
func (n *Runners) stopMember(p *ledger.Placement) error {
	if err := n.lockContainer(n.Life, p.Container); err != nil {
		return err
	}
	var err error
	if now := n.Placement(p.ID); now.IsStopping() && now.Woke.Equal(p.Woke) {
		var has engine.Fixed
		if has, err = n.Cfg.Engine.Fixed(n.Life, p.Container); err == nil {
			err = n.terminate(now, &has)
		}
	} else if now.Gang() != nil && !now.Rests() && now.Woke.Equal(p.Woke) {
		var grace *int
		if outcome := now.Gang().Outcome; outcome != nil {
			grace = outcome.Grace
		}
		if grace, err = n.capGrace(now, grace); err == nil {
			err = n.Cfg.Engine.Stop(n.Life, p.Container, grace)
		}
	}
	n.unlockContainer(p.Container)
	if err != nil && !engine.IsNotFound(err) {
		n.Log.Warn("member of a job that ends not stopped yet", "container", p.Name, "err", err)
	}
	n.RestSoon(p.Container)
	clock.Tick(n.Life, host.LookEvery) // until it rests, each look would ask the engine again
	return err
}

// capGrace returns the seconds that a member gets to end, or nil for its own stop timeout. A round that ends is not
// preempted, so with limits it must end within the owner's longest grace.
func (n *Runners) capGrace(p *ledger.Placement, asked *int) (*int, error) {
	limits := ledger.See(n.Cfg.Log, (*ledger.Ledger).Settings).Limits
	if limits == nil {
		return asked, nil
	}
	if asked == nil {
		has, err := n.Cfg.Engine.Fixed(n.Life, p.Container)
		if err != nil || has.StopTimeout == 0 {
			return nil, err
		}
		asked = &has.StopTimeout
	}
	return new(int(limits.Of(p.Owner).CapStopTimeout(*asked) / time.Second)), nil
}
