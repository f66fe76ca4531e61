package consensus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// Raft replicates the log to its servers only. Every other node is a reader: it asks a server for
// the commands that it lacks, and the server answers when there are some. A server does the same
// while it has no leader or cannot write its log.

const (
	feedHold           = 2 * time.Second        // how long a server holds a request while it has nothing new
	feedHoldLeaderless = 500 * time.Millisecond // the same, while the requesting node knows no leader
	feedPause          = 100 * time.Millisecond // pause after a failed request
	feedRound          = 7                      // after so many failures in a row, or one of each server, the pause grows
	voterPatience      = 2 * time.Second        // a voter without a leader waits this long before it asks: most often an election is under way
	lateAfter          = 150 * time.Millisecond // after waiting this long for a command, a node asks the leader for it
	maxPiece           = 2 << 20                // bytes of a snapshot in one answer
	maxSnapshot        = 1 << 30                // bytes of a whole snapshot
)

// feedRequest asks a server for commands, or for a part of a snapshot.
type feedRequest struct {
	After  uint64 `json:"after"`            // index of the last command that the requesting node has
	Leader string `json:"leader,omitempty"` // the leader that it knows
	Conf   uint64 `json:"conf,omitempty"`   // log index of the raft configuration that it knows
	Wait   bool   `json:"wait,omitempty"`   // hold the request until there is something new
	Packed bool   `json:"packed,omitempty"` // the answer may be a packed message; not so for release 0.1, which a waiting host still feeds
	// Snapshot and Offset ask for the next part of the snapshot at that index.
	Snapshot uint64 `json:"snapshot,omitempty"`
	Offset   int    `json:"offset,omitempty"`
}

// feedAnswer is a server's answer to a feedRequest.
type feedAnswer struct {
	clusterView
	Entries []entry `json:"entries,omitempty"`
	Piece   *piece  `json:"piece,omitempty"` // instead of Entries, if the server no longer has the first of them
}

// piece is a part of a snapshot of the ledger at Index.
type piece struct {
	Index  uint64 `json:"index"`
	Size   int    `json:"size"` // of the whole snapshot, in bytes
	Offset int    `json:"offset"`
	Data   []byte `json:"data"`
}

// needsFeed reports whether this node must be fed because raft brings it nothing: raft has no
// leader, as always on a reader, or its log cannot be written.
func (c *Consensus) needsFeed() bool {
	r := c.raft.Load()
	if r == nil {
		return false
	}
	_, leader := r.LeaderWithID()
	return leader == "" || c.patientStore.refusing.Load()
}

// feedLoop asks servers for commands while needsFeed returns true, until ctx ends.
func (c *Consensus) feedLoop(ctx context.Context) {
	misses, inARow := 0, 0 // failed requests
	var ids []string       // the feeders
	var chosen time.Time   // when they were chosen
	since := time.Now()    // when this node last lost its leader
	for ctx.Err() == nil {
		elected := c.elected.next()
		o := c.raftView()
		switch {
		case o.Leader != "" && !c.patientStore.refusing.Load():
			since = time.Time{}
			wait(ctx, elected, clock.Until(time.Second))
			continue
		case since.IsZero():
			since = time.Now()
		}
		if patience := time.Until(since.Add(voterPatience)); patience > 0 && slices.Contains(o.voters(), c.cfg.ID) {
			wait(ctx, elected, patience)
			continue
		}
		if len(ids) == 0 || inARow > 0 || time.Since(chosen) > saveEvery {
			ids, chosen = c.feeders(), time.Now()
		}
		if len(ids) == 0 {
			wait(ctx, elected, feedPause)
			continue
		}
		id := ids[misses%len(ids)]
		if err := c.fetchCommands(ctx, id, true); err != nil {
			c.log.Debug("commands not fetched", "by", id, "error", err)
			misses, inARow = misses+1, inARow+1
			clock.Sleep(ctx, feedPause)
			c.pauseFeed(ctx, backoff(inARow/min(len(ids), feedRound))-feedPause)
		} else {
			inARow = 0
			c.pauseFeed(ctx, feedGap(ledger.See(c, (*ledger.Ledger).NodeCount)))
		}
		c.saveIfDue()
	}
}

// feedGap returns the pause between two requests of a reader. In a large cluster commands follow
// each other closely, and a request for each would cost the servers more than the commands do.
func feedGap(nodes int) time.Duration {
	return time.Duration(min(nodes-50, 1000)) * time.Millisecond / 2
}

// pauseFeed returns after d, or as soon as a caller of Wait needs a command.
func (c *Consensus) pauseFeed(ctx context.Context, d time.Duration) {
	if needed := c.needed.next(); d > 0 && c.waiting.Load() == 0 {
		wait(ctx, needed, d)
	}
}

// feeders returns the live servers that can feed this node, or, if none is known, all live
// members, because they may know servers.
func (c *Consensus) feeders() []string {
	var servers, members []string
	known := c.clusterView()
	for _, m := range c.cfg.Members() {
		switch {
		case m.ID == c.cfg.ID || !m.Alive:
		case known.hasServer(m.ID):
			servers = append(servers, m.ID)
		default:
			members = append(members, m.ID)
		}
	}
	if len(servers) == 0 {
		servers = members
	}
	return c.inOwnOrder(servers)
}

// inOwnOrder sorts nodes. Each node has an order of its own, which spreads the load over them.
func (c *Consensus) inOwnOrder(ids []string) []string {
	rank := make(map[string]uint64, len(ids))
	for _, id := range ids {
		h := fnv.New64a()
		io.WriteString(h, c.cfg.ID+" "+id)
		rank[id] = h.Sum64()
	}
	slices.SortFunc(ids, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	return ids
}

// Errors after which the next server is asked.
var (
	errLeaderless = errors.New("the server has no leader")
	errBehind     = errors.New("the server's view of the cluster is outdated")
)

// fetchCommands asks one server for the commands that this replica lacks, and applies them.
func (c *Consensus) fetchCommands(ctx context.Context, id string, wait bool) error {
	known, _ := c.remote.get(time.Now())
	w := feedRequest{After: c.Applied(), Leader: known.Leader, Conf: known.Conf, Wait: wait, Packed: true}
	h, err := c.askFeeder(ctx, id, w)
	if err != nil {
		return err
	}
	if h.Piece != nil {
		if err := c.fetchSnapshot(ctx, id, h.Piece); err != nil {
			return err
		}
	}
	if err := c.fsm.feed(h.Entries); err != nil {
		return err
	}
	taken, news := c.remote.hear(h.clusterView, time.Now())
	if news {
		c.elected.fire()
	}
	switch {
	case !taken:
		return errBehind
	case h.Leader == "":
		return errLeaderless
	}
	return nil
}

func (c *Consensus) askFeeder(ctx context.Context, id string, w feedRequest) (*feedAnswer, error) {
	ans, err := c.ask(ctx, id, attemptTimeout, request{Op: opFeed, Want: &w})
	switch {
	case err != nil:
		return nil, err
	case ans.Helping == nil:
		return nil, errors.New(cmp.Or(ans.Retry, ans.Error, "the answer is empty"))
	case ans.Retry != "":
		c.remote.hear(ans.Helping.clusterView, time.Now()) // it may know the servers
		return nil, errors.New(ans.Retry)
	}
	return ans.Helping, nil
}

// fetchSnapshot fetches the rest of the snapshot whose first part is p, and replaces this replica's
// ledger by it.
func (c *Consensus) fetchSnapshot(ctx context.Context, id string, p *piece) error {
	var whole bytes.Buffer
	for index := p.Index; ; {
		if p == nil || p.Index != index || p.Offset != whole.Len() || len(p.Data) == 0 || p.Size > maxSnapshot {
			return fmt.Errorf("fetch snapshot from node %s: it was replaced in the meantime", id)
		}
		whole.Write(p.Data)
		if whole.Len() >= p.Size {
			break
		}
		h, err := c.askFeeder(ctx, id, feedRequest{Snapshot: index, Offset: whole.Len()})
		if err != nil {
			return err
		}
		p = h.Piece
	}
	return c.fsm.Restore(io.NopCloser(&whole))
}

// fetchFromLeader asks the leader itself for commands that are late on the usual way.
func (c *Consensus) fetchFromLeader(ctx context.Context) {
	if !c.needsFeed() { // raft brings them too, but after a failure only seconds later
		if !c.fetching.CompareAndSwap(false, true) {
			return
		}
		defer c.fetching.Store(false)
	}
	if id, ok := c.Leader(); ok && id != c.cfg.ID {
		if err := c.fetchCommands(ctx, id, false); err != nil {
			c.log.Debug("commands not fetched", "by", id, "error", err)
		}
	}
}

// wait returns when ch is closed, after d, or when ctx ends.
func wait(ctx context.Context, ch <-chan struct{}, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ch:
	case <-t.C:
	case <-ctx.Done():
	}
}
