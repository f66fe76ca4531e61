package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
)

const (
	appointEvery  = time.Second            // how often the leader looks for due changes
	appointPause  = 100 * time.Millisecond // pause after an event, so that several events cause one check
	maxCandidates = 8                      // nonvoters that are asked whether they are up to date
	maxLag        = 64                     // how many commands a node may lack and still count as up to date
)

// registry is what the leader remembers about its peers from one check to the next.
type registry struct {
	peers    map[string]peer
	examined time.Time // when nonvoters were last asked whether they are up to date
	yielded  time.Time // see scene.Yielded; it outlasts the leadership, which may come back
}

func newRegistry() *registry { return &registry{peers: map[string]peer{}} }

// appoint makes the changes of raft's servers that plan finds due, while this node leads. It
// returns when ctx ends.
func (c *Consensus) appoint(ctx context.Context) {
	known := newRegistry()
	for ctx.Err() == nil {
		elected, changed := c.elected.next(), c.Changed()
		if !c.IsLeader() {
			known, changed = &registry{peers: map[string]peer{}, yielded: known.yielded}, nil
		} else if err := c.appointAll(ctx, known); err != nil {
			c.log.Debug("servers not changed", "error", err)
		}
		select {
		case <-time.After(clock.Until(appointEvery)):
		case <-elected:
		case <-changed:
			clock.Sleep(ctx, max(appointPause, time.Duration(len(known.peers))*time.Millisecond))
		case <-ctx.Done():
		}
	}
}

// appointAll makes one change after another until none is due.
func (c *Consensus) appointAll(ctx context.Context, known *registry) error {
	for {
		if _, err := c.lead(ctx); err != nil {
			return err // in a ledger that lacks entries, registered nodes would seem to have left
		}
		conf := c.raft.Load().GetConfiguration()
		if err := conf.Error(); err != nil {
			return fmt.Errorf("read raft configuration: %w", err)
		}
		s := c.scene(ctx, conf.Configuration(), known)
		next, ok := plan(s)
		if !ok {
			return nil
		}

		if err := c.checkHandOver(ctx, s, next); err != nil {
			return fmt.Errorf("%s server %s: %w", next.Kind, next.ID, err)
		}
		if next.Kind == changeYield {
			known.yielded = s.Now
		}
		if err := c.makeChange(ctx, next); err != nil {
			return fmt.Errorf("%s server %s: %w", next.Kind, next.ID, err)
		}
		if next.Kind == changeDemote {
			known.unproven(next.ID)
		}
		c.log.Info("raft server changed", "change", string(next.Kind), "node", next.ID)
	}
}

// scene collects the input of plan and updates known.
func (c *Consensus) scene(ctx context.Context, conf raft.Configuration, known *registry) scene {
	s := scene{Now: time.Now(), Self: c.cfg.ID, Servers: map[string]bool{}, Traits: map[string]trait{}, Peers: known.peers, Yielded: known.yielded}
	c.View(func(l *ledger.Ledger) {
		s.Nodes = l.NodeIDs()
		for _, n := range l.Nodes() {
			s.Traits[n.Node] = trait{Zone: n.Zone(), Want: n.Vote, Drained: n.Drained != "" && !n.IsLeaving()}
		}
	})
	for _, srv := range conf.Servers {
		s.Servers[string(srv.ID)] = srv.Suffrage == raft.Voter
	}
	alive := map[string]bool{}
	for _, m := range c.cfg.Members() {
		alive[m.ID] = m.Alive
	}
	for _, id := range append(s.servers(), s.Nodes...) {
		_, reachable := c.cfg.Resolve(id)
		known.see(id, alive[id], reachable, s.Now)
	}
	if s.Now.Sub(known.examined) >= appointEvery/2 {
		known.examined = s.Now
		c.examine(ctx, s)
	}
	return s
}

// see records the state of a node at the time now.
func (k *registry) see(id string, alive, reachable bool, now time.Time) {
	p, met := k.peers[id]
	p.Reachable = reachable
	if !met || p.Alive != alive {
		p.Alive, p.Since = alive, now
	}
	if !alive {
		p.FitSince = time.Time{}
	}
	k.peers[id] = p
}

// unproven forgets that a node was up to date. After its demotion, the node must first show that
// it knows of it.
func (k *registry) unproven(id string) {
	p := k.peers[id]
	p.FitSince = time.Time{}
	k.peers[id] = p
}

// examine asks the nonvoters that have been alive longest whether they are up to date, and updates
// their FitSince.
func (c *Consensus) examine(ctx context.Context, s scene) {
	ids := slices.DeleteFunc(s.servers(), func(id string) bool { return s.Servers[id] || !s.alive(id) })
	slices.SortStableFunc(ids, func(a, b string) int { return s.Peers[a].Since.Compare(s.Peers[b].Since) })
	ids = ids[:min(len(ids), maxCandidates)]
	current := make([]bool, len(ids))
	mine := c.Applied()
	var asked sync.WaitGroup
	for i, id := range ids {
		asked.Go(func() {
			ans, err := c.ask(ctx, id, helloTimeout, request{Op: opHello})
			current[i] = err == nil && ans.Retry == "" && ans.Applied+maxLag >= mine
		})
	}
	asked.Wait()
	for i, id := range ids {
		p := s.Peers[id]
		switch {
		case !current[i]:
			p.FitSince = time.Time{}
		case p.FitSince.IsZero():
			p.FitSince = s.Now
		}
		s.Peers[id] = p
	}
}

// makeChange makes one change of raft's servers. Only the leader changes them, one at a time, so the
// configuration is still the one for which the change was planned.
func (c *Consensus) makeChange(ctx context.Context, next change) error {
	r, id := c.raft.Load(), raft.ServerID(next.ID)
	addr, err := c.serverAddr(id)
	if err != nil && next.Kind != changeDemote && next.Kind != changeRemove {
		return err
	}
	done, err := c.lockMembers(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := c.checkQuorum(ctx, next); err != nil {
		return err
	}
	steps := changeSteps()[next.Kind]
	c.cfg.Crash.At(steps[0])
	err = await(ctx, changeTimeout, func() raft.Future {
		switch next.Kind {
		case changeAdd:
			return c.nudge.after(r.AddNonvoter(id, addr, 0, changeTimeout))
		case changePromote:
			return c.nudge.after(r.AddVoter(id, addr, 0, changeTimeout))
		case changeDemote:
			return c.nudge.after(r.DemoteVoter(id, 0, changeTimeout))
		case changeRemove:
			return c.nudge.after(r.RemoveServer(id, 0, changeTimeout))
		}
		return r.LeadershipTransferToServer(id, addr)
	})
	c.cfg.Crash.At(steps[1])
	return err
}

// checkQuorum returns an error unless a quorum of those who vote after the change answers now. A raft
// server uses a new configuration as soon as it is in its log. If plan considered a dead node
// alive, the configuration might never be committed, and the cluster would stay without a leader
// for good.
func (c *Consensus) checkQuorum(ctx context.Context, next change) error {
	if next.Kind == changeYield || next.Kind == changeAdd {
		return nil
	}
	others := slices.DeleteFunc(c.otherVoters(), func(id string) bool { return id == next.ID })
	if next.Kind == changePromote {
		others = append(others, next.ID)
	}
	voters := len(others) + 1
	stays := false
	c.View(func(l *ledger.Ledger) {
		if stays = l.Node(next.ID) != nil; stays { // do not count on voters that were removed: they are about to end
			others = slices.DeleteFunc(others, func(id string) bool { return l.Node(id) == nil })
		}
	})
	if next.Kind == changePromote && !stays {
		return errors.New("it has been removed")
	}
	if !c.enoughAnswer(ctx, others, voters/2, func(answer) bool { return true }) {
		return fmt.Errorf("too few of the %d voters that there would be after this change answer", voters)
	}
	return nil
}

// changeSteps returns the crash steps before and after each kind of change.
func changeSteps() map[changeKind][2]crash.Step {
	return map[changeKind][2]crash.Step{
		changeAdd:     {crash.VoteAdding, crash.VoteAdded},
		changePromote: {crash.VotePromoting, crash.VotePromoted},
		changeDemote:  {crash.VoteDemoting, crash.VoteDemoted},
		changeRemove:  {crash.VoteRemoving, crash.VoteRemoved},
		changeYield:   {crash.VoteYielding, crash.VoteYielded},
	}
}

// TransferLeadership makes the leader transfer its leadership to the voter id, or to the voter
// that is most up to date if id is empty. It may be called on any node, and waits for a leader as
// Propose does.
func (c *Consensus) TransferLeadership(ctx context.Context, id string) error {
	if _, err := c.atLeader(ctx, request{Op: opTransfer, Node: id}); err != nil {
		return fmt.Errorf("transfer leadership: %w", err)
	}
	return nil
}

// transfer is TransferLeadership on the leader.
func (c *Consensus) transfer(ctx context.Context, r *raft.Raft, id string) error {
	voters := c.otherVoters()
	switch {
	case r.State() != raft.Leader:
		return raft.ErrNotLeader
	case id == c.cfg.ID:
		return nil
	case len(voters) == 0:
		return refusal("no other node votes")
	case id != "" && !slices.Contains(voters, id):
		return refusal(fmt.Sprintf("node %s does not vote", id))
	}
	start := r.LeadershipTransfer
	if id != "" {
		addr, err := c.serverAddr(raft.ServerID(id))
		if err != nil {
			return refusal(err.Error())
		}
		start = func() raft.Future { return r.LeadershipTransferToServer(raft.ServerID(id), addr) }
	}
	if err := await(ctx, attemptTimeout, start); err != nil {
		return refusal(err.Error())
	}
	return nil
}
