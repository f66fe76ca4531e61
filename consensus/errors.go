package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
)

// ErrStopped is returned by calls after Run has ended.
var ErrStopped = errors.New("consensus has stopped")

// NoLeaderError means that no leader answered a call in time: see holdLeaderless.
type NoLeaderError struct {
	Voters int      // number of voters, as far as this node knows
	Down   []string // names of the voters that do not answer this node
	Leader string   // the name of the one among them that the other voters follow; may be empty
	Last   error    // error of the last attempt; may be nil
	Maybe  bool     // a leader accepted the command and lost its quorum, or did not answer: it may still be committed
}

// LacksQuorum reports whether too few voters answer to elect a leader.
func (e *NoLeaderError) LacksQuorum() bool {
	return e.Leader == "" && e.Voters-len(e.Down) <= e.Voters/2
}

// Error names the leader that cannot be reached, or the voters that are missing.
func (e *NoLeaderError) Error() string {
	var s string
	up, down := e.Voters-len(e.Down), strings.Join(slices.Sorted(slices.Values(e.Down)), ", ")
	switch {
	case e.Leader != "":
		s = "this host cannot reach the leader " + e.Leader
	case e.Voters == 0:
		s = "the cluster has no leader: this node has not heard from any voter yet"
	case e.Voters == 1 && up == 0:
		s = "the cluster has no leader: its only voter, " + down + ", does not answer"
	case e.LacksQuorum():
		s = fmt.Sprintf("the cluster has no leader: %d of %d voters answer (%s down); %d are needed", up, e.Voters, down, e.Voters/2+1)
	case down != "":
		s = "no leader has answered in time, and this host cannot reach " + down
	default:
		s = "no leader has answered in time: the voters may be electing one, or be overloaded"
	}
	if e.Last != nil && e.Leader == "" && (e.Voters == 0 || !e.LacksQuorum()) {
		s += "; last attempt: " + e.Last.Error()
	}
	if e.Maybe {
		s += "; the request may still be carried out"
	}
	return s
}

// Unwrap returns the error of the last attempt.
func (e *NoLeaderError) Unwrap() error { return e.Last }

// nameInLedger returns the name of a node that gossip does not know. It returns the ID if the
// ledger does not know the node either.
func (c *Consensus) nameInLedger(id string) string {
	name := id
	c.View(func(l *ledger.Ledger) {
		if n := l.Node(id); n != nil {
			name = n.Name
		}
	})
	return name
}

// nameOf returns the name of a node that people use.
func (c *Consensus) nameOf(id string) string {
	for _, m := range c.cfg.Members() {
		if m.ID == id {
			return m.label()
		}
	}
	return c.nameInLedger(id)
}

// noLeader returns the error of a call that no leader has answered, with the voters that gossip considers dead.
func (c *Consensus) noLeader(last error, maybe bool) *NoLeaderError {
	e := &NoLeaderError{Last: last, Maybe: maybe}
	up := map[string]bool{}
	for _, m := range c.cfg.Members() {
		up[m.ID] = m.Alive
	}
	for _, id := range c.clusterView().voters() {
		if e.Voters++; !up[id] && id != c.cfg.ID {
			e.Down = append(e.Down, c.nameOf(id))
		}
	}
	return e
}

// explain replaces gossip's view in the error by a roll call, unless gossip knows why there is no leader.
func (c *Consensus) explain(ctx context.Context, e *NoLeaderError) *NoLeaderError {
	if e.LacksQuorum() {
		return e
	}
	if call := c.callRoll(ctx); call != nil {
		e.Down = nil
		for _, id := range call.silent {
			e.Down = append(e.Down, c.nameOf(id))
		}
		if call.leader != "" {
			e.Leader = c.nameOf(call.leader)
		}
	}
	return e
}
