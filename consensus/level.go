package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// The ledger's level is the highest version that entries of the log may have. A node stops
// applying entries at the first one whose version it cannot read. A cluster is upgraded node by
// node. Until the last node is upgraded, commands that it could not read are refused by the node
// that proposes them. Afterwards the leader raises the level, at once if a command needs it.
//
// A replica that lags behind shows a level that is too low, never one that is too high. So every
// node may rely on the level of its own replica.

// raiseEvery is how often the leader checks whether all nodes can read a higher level.
const raiseEvery = 10 * time.Second

// level returns the level of this replica's ledger.
func (c *Consensus) level() int {
	return ledger.See(c, (*ledger.Ledger).Level)
}

// ensureLevel makes sure that the level permits cmd, and asks the leader to raise it if needed. It
// returns a refusal if some node cannot read the command yet.
func (c *Consensus) ensureLevel(ctx context.Context, cmd *ledger.Command) (*ledger.Refusal, error) {
	need := cmd.Since()
	if need <= c.level() {
		return nil, nil
	}
	req := request{Op: opRaise, To: need}
	if cmd.Remove != nil {
		req.Node = cmd.Remove.Node
	}
	ans, err := c.atLeader(ctx, req)
	var said refusal
	if errors.As(err, &said) { // the leader is an older ddocker, which cannot raise the level
		leader, _ := c.Leader()
		return upgradeFirst(need, []string{c.nameInLedger(leader)}), nil
	}
	return ans.Result.Refusal, err
}

func upgradeFirst(level int, hosts []string) *ledger.Refusal {
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		"this needs a newer ddocker on all hosts (log version %d): upgrade it on %s", level, strings.Join(hosts, ", "))}
}

// raise raises the level to the version to, if all nodes read it. It runs on the leader. Removed
// is the node that the waiting command removes, or empty. That node is not asked, and in this case
// neither are nodes that gossip considers dead: otherwise, of two nodes that are gone for good,
// neither could be removed.
func (c *Consensus) raise(ctx context.Context, r *raft.Raft, to int, removed string) (answer, error) {
	if _, err := c.lead(ctx); err != nil {
		return answer{}, err
	}
	if to <= c.level() {
		return answer{}, nil
	}
	if behind := c.behind(ctx, to, removed); len(behind) > 0 {
		return answer{Result: ledger.Result{Refusal: upgradeFirst(to, behind)}}, nil
	}
	data, err := ledger.Encode(ledger.Command{Raise: &ledger.Raise{To: to}})
	if err != nil {
		return answer{}, err
	}
	c.log.Info("log version raised: hosts with an older ddocker can no longer take part", "version", to)
	return c.apply(ctx, r, data)
}

// behind returns the names of the nodes that neither the ledger nor their own answer shows to read
// the version. Removed is as in raise.
func (c *Consensus) behind(ctx context.Context, version int, removed string) (names []string) {
	nodes := ledger.See(c, func(l *ledger.Ledger) []*ledger.Node { return l.Behind(version) })
	alive := map[string]bool{c.cfg.ID: true}
	for _, m := range c.cfg.Members() {
		alive[m.ID] = alive[m.ID] || m.Alive
	}
	reads := make([]bool, len(nodes))
	var asked sync.WaitGroup
	for i, n := range nodes {
		if removed != "" && (n.Node == removed || !alive[n.Node]) {
			reads[i] = true
			continue
		}
		asked.Go(func() {
			ans, err := c.ask(ctx, n.Node, helloTimeout, request{Op: opHello})
			reads[i] = err == nil && ans.Speaks >= version
		})
	}
	asked.Wait()
	for i, n := range nodes {
		if !reads[i] {
			names = append(names, n.Name)
		}
	}
	return names
}

// raiseWhenReady raises the level on the leader as soon as all nodes read a higher one. It returns
// when ctx ends.
func (c *Consensus) raiseWhenReady(ctx context.Context) {
	for clock.Tick(ctx, raiseEvery) {
		if !c.IsLeader() || c.level() >= c.readsUpTo {
			continue
		}
		attempt, end := context.WithTimeout(ctx, attemptTimeout)
		ans, err := c.raise(attempt, c.raft.Load(), c.readsUpTo, "")
		if end(); err != nil || ans.Result.Refusal != nil {
			c.log.Debug("log version not raised", "refusal", ans.Result.Refusal, "err", err)
		}
	}
}
