package consensus

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// The ledger's level is the highest version that entries of the log may have, and a node stops at the first entry that it
// cannot read. So a node proposes nothing until the ledger has its own level. The leader raises the level when no node with an
// older program is left. A replica that lags shows a level that is too low, never one that is too high.

const (
	// raiseEvery is how often the leader asks the nodes for their levels while the ledger's is lower than its own.
	raiseEvery = 500 * time.Millisecond
	// ignoreAfter is how long a node may be away before the level rises without it. It covers the restart of an agent.
	ignoreAfter = 10 * time.Second
	// maxLevelQuestions is how many nodes are asked at a time.
	maxLevelQuestions = 64
)

// errNotUpgraded is the error of a proposal that some nodes could not read.
var errNotUpgraded = errors.New(`the cluster is not upgraded yet: see "ddocker nodes"`)

func (c *Consensus) level() int { return ledger.See(c, (*ledger.Ledger).Level) }

// IsUpgraded reports whether this replica's ledger has the level of this program. That never ends.
func (c *Consensus) IsUpgraded() bool { return c.level() >= c.cfg.Level }

// AwaitUpgrade waits until [Consensus.IsUpgraded], and reports whether that was before the end of ctx.
func (c *Consensus) AwaitUpgrade(ctx context.Context) bool {
	for {
		changed := c.Changed()
		if c.IsUpgraded() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// checkUpgraded waits for the level as long as for a leader, because the first leader of a new cluster raises it.
func (c *Consensus) checkUpgraded(ctx context.Context) error {
	if c.IsUpgraded() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, holdLeaderless)
	defer cancel()
	if !c.AwaitUpgrade(ctx) {
		return errNotUpgraded
	}
	return nil
}

// Laggards are the nodes that are not known to read this program's level, sorted by name.
type Laggards struct {
	Old    []Member // they say that they have an older program
	Silent []Member // they do not answer
}

// FindLaggards asks all nodes of the ledger for their levels. The ledger cannot tell, because a node that waits reports nothing.
func (c *Consensus) FindLaggards(ctx context.Context) (found Laggards) {
	alive := map[string]bool{}
	for _, m := range c.cfg.Members() {
		alive[m.ID] = m.Alive
	}

	nodes := ledger.See(c, (*ledger.Ledger).Nodes)
	levels := make([]int, len(nodes))
	var asked errgroup.Group
	asked.SetLimit(maxLevelQuestions)
	for i, n := range nodes {
		asked.Go(func() error {
			ans, err := c.ask(ctx, n.Node, helloTimeout, request{Op: opHello})
			levels[i] = ans.Speaks
			return err
		})
	}
	_ = asked.Wait() // a node that has not answered has no level

	for i, n := range nodes {
		m := Member{ID: n.Node, Name: n.Name, Alive: alive[n.Node]}
		if levels[i] == 0 {
			found.Silent = append(found.Silent, m)
		} else if levels[i] < c.cfg.Level {
			found.Old = append(found.Old, m)
		}
	}
	return found
}

// raiseWhenReady raises the level while this node leads. It returns when the ledger is upgraded, or ctx has ended.
func (c *Consensus) raiseWhenReady(ctx context.Context) {
	began, wasOld := time.Now(), map[string]time.Time{}
	for ctx.Err() == nil && !c.IsUpgraded() {
		elected := c.elected.next()
		if !c.IsLeader() {
			// Only the leader asks, so it cannot know for how long a node had been away before.
			wait(ctx, elected, time.Minute)
			began = time.Now()
			continue
		}

		if err := c.raise(ctx, began, wasOld); err != nil {
			c.log.Debug("level not raised", "err", err)
			clock.Sleep(ctx, raiseEvery)
		}
	}
}

// raise raises the level unless a node holds it back. This node has led since began. wasOld has when nodes last said that they
// have an older program, and raise updates it.
func (c *Consensus) raise(ctx context.Context, began time.Time, wasOld map[string]time.Time) error {
	if _, err := c.lead(ctx); err != nil {
		return err // the ledger may lack nodes
	}
	if c.IsUpgraded() {
		return nil
	}

	laggards := c.FindLaggards(ctx)
	for _, m := range laggards.Old {
		wasOld[m.ID] = time.Now()
	}
	if len(laggards.Old) > 0 {
		return errNotUpgraded
	}
	for _, m := range laggards.Silent {
		if m.Alive || time.Since(began) < ignoreAfter || time.Since(wasOld[m.ID]) < ignoreAfter {
			return errNotUpgraded
		}
	}

	data, err := ledger.Encode(ledger.Command{Version: c.cfg.Level, Raise: &ledger.Raise{To: c.cfg.Level}})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	ans, err := c.apply(ctx, c.raft.Load(), data)
	if err == nil && ans.Result.Refusal != nil {
		return ans.Result.Refusal
	}
	return err
}
