package consensus

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"
)

// Read returns nil once View shows every write that was acknowledged on any node before the call.
// It needs a leader with a quorum, for which it waits as Propose does. Then it waits until this
// replica has caught up or ctx ends.
func (c *Consensus) Read(ctx context.Context) error {
	ans, err := c.atLeader(ctx, request{Op: opRead})
	if err != nil {
		return fmt.Errorf("read: %w", err)
	}
	return c.Wait(ctx, ans.Index)
}

// lead returns the term in which this node leads, once its ledger holds everything that was
// committed in earlier terms. It fails on a node that does not lead.
func (c *Consensus) lead(ctx context.Context) (term uint64, err error) {
	r := c.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return 0, raft.ErrNotLeader
	}
	term = r.CurrentTerm()
	if c.ready.Load() == term {
		return term, nil
	}
	err = c.commits.follow(ctx, func() raft.Future { return c.nudge.after(r.Barrier(attemptTimeout)) })
	if err != nil {
		return 0, fmt.Errorf("apply entries of earlier leaders: %w", err)
	}
	if r.CurrentTerm() != term {
		return 0, raft.ErrLeadershipLost
	}
	c.ready.Store(term)
	return term, nil
}

// readIndex returns a log index that covers every write acknowledged before the call. It runs on
// the leader. The leader applies a write before it acknowledges it, so the index of its own ledger
// is enough, provided that a quorum confirms that no later leader was elected yet.
func (c *Consensus) readIndex(ctx context.Context) (uint64, error) {
	term, err := c.lead(ctx)
	if err != nil {
		return 0, err
	}
	index := c.Applied()
	if err := c.fsm.halted(); err != nil { // an earlier leader may have acknowledged entries that this node cannot apply
		return 0, err
	}
	confirmed, err := c.round.join(ctx, c.confirm)
	if err != nil {
		return 0, err
	}
	if confirmed != term {
		return 0, raft.ErrLeadershipLost
	}
	return index, nil
}

// confirm returns this node's term once a quorum of the voters, itself included, has answered that
// it knows no later term. So no later leader had been elected when confirm was called. It takes at
// most a second. Raft's VerifyLeader cannot be used, because it counts nonvoters as voters.
func (c *Consensus) confirm() (term uint64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), helloTimeout)
	defer cancel()
	term = c.term()
	others := c.otherVoters()
	if !c.enoughAnswer(ctx, others, (len(others)+1)/2, func(ans answer) bool { return ans.Term <= term }) || c.term() != term {
		return 0, raft.ErrLeadershipLost
	}
	return term, nil
}

// maxHellos is how many hellos may go on when they are no longer needed: cancelling one closes its
// connection. Those to a voter that hangs must not pile up.
const maxHellos = 32

// enoughAnswer sends a hello to all these nodes at once, and reports whether at least missing of them
// give an answer that should accepts. It returns as soon as that is certain, after a second at
// most.
func (c *Consensus) enoughAnswer(ctx context.Context, ids []string, missing int, should func(answer) bool) bool {
	said := make(chan bool, len(ids))
	for _, id := range ids {
		go func() {
			ctx := ctx
			if c.hellos.Add(1) <= maxHellos {
				ctx = context.WithoutCancel(ctx)
			}
			defer c.hellos.Add(-1)
			ans, err := c.ask(ctx, id, helloTimeout, request{Op: opHello})
			said <- err == nil && ans.Retry == "" && should(ans)
		}()
	}
	for range ids {
		if missing > 0 && <-said {
			missing--
		}
	}
	return missing <= 0
}

func (c *Consensus) term() uint64 {
	if r := c.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}
