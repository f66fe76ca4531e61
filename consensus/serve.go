package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// Requests between nodes. Any node answers hello, and any raft server answers feed. All others are
// for the leader.
const (
	opHello    = "hello"
	opFeed     = "feed"
	opPropose  = "propose"
	opRead     = "read"
	opTransfer = "transfer"
)

// request is the body of a forwarded call.
type request struct {
	Op   string       `json:"op"`
	Data []byte       `json:"data,omitempty"` // propose: the encoded command
	Node string       `json:"node,omitempty"` // transfer: the new leader, empty for any
	Want *feedRequest `json:"want,omitempty"` // feed
}

// answer is the response to a request.
type answer struct {
	// Retry says why the request was not carried out, or may not have been. It may be sent again.
	Retry  string `json:"retry,omitempty"`
	Leader string `json:"leader,omitempty"` // with Retry, and hello: the leader, if known
	Maybe  bool   `json:"maybe,omitempty"`  // with Retry: the command is in a log and may still be committed
	Error  string `json:"error,omitempty"`  // the request failed, and would fail again

	Index   uint64        `json:"index,omitempty"`   // propose, read
	Result  ledger.Result `json:"result,omitzero"`   // propose
	Term    uint64        `json:"term,omitempty"`    // hello: the node's term
	Applied uint64        `json:"applied,omitempty"` // hello: index of the last command in the node's ledger
	Speaks  int           `json:"speaks,omitempty"`  // hello: the highest version of log entries that the node reads
	Vacancy *vacancy      `json:"vacancy,omitempty"` // hello
	Helping *feedAnswer   `json:"helping,omitempty"` // feed
}

func (a answer) failure() error {
	if a.Error == "" {
		return nil
	}
	return refusal(a.Error)
}

// Serve answers a request that the Forward function of node from has sent. It refuses commands
// that from may not propose. It returns within three seconds. An error means that the body is not
// a valid request.
func (c *Consensus) Serve(ctx context.Context, from string, body []byte) ([]byte, error) {
	if len(body) > maxBody {
		return nil, fmt.Errorf("serve consensus call from %s: the request is too large: %d bytes", from, len(body))
	}
	var req request
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("serve consensus call from %s: %w", from, err)
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	ans := c.carryOut(ctx, from, req)
	var entries []entry
	if ans.Helping != nil && req.Want.Packed {
		entries, ans.Helping.Entries = ans.Helping.Entries, nil
	}
	return pack(ans, entries)
}

// ask sends a request to a node, which may be this one, and waits for the answer at most for
// limit.
func (c *Consensus) ask(ctx context.Context, id string, limit time.Duration, req request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if id == c.cfg.ID {
		return c.carryOut(ctx, id, req), nil
	}
	body, err := json.Marshal(req)
	if err != nil {
		return answer{}, fmt.Errorf("encode consensus call: %w", err)
	}
	body, err = c.cfg.Forward(ctx, id, body)
	if err != nil {
		return answer{}, err
	}
	var ans answer
	entries, err := unpack(body, &ans)
	if err != nil {
		return answer{}, fmt.Errorf("decode answer of %s: %w", id, err)
	}
	if ans.Helping != nil && entries != nil {
		ans.Helping.Entries = entries
	}
	return ans, nil
}

func (c *Consensus) carryOut(ctx context.Context, from string, req request) answer {
	r := c.raft.Load()
	if r == nil {
		return answer{Retry: "the node is starting"}
	}
	var ans answer
	var err error
	switch req.Op {
	case opHello:
		return c.hello(r)
	case opFeed:
		return c.serveFeed(ctx, req.Want)
	case opPropose:
		ans, err = c.accept(ctx, r, from, req.Data)
	case opRead:
		ans.Index, err = c.readIndex(ctx)
	case opTransfer:
		err = c.transfer(ctx, r, req.Node)
	default:
		return answer{Error: fmt.Sprintf("the node does not know the call %q: upgrade ddocker on it", req.Op)}
	}
	if refused := (refusal)(""); errors.As(err, &refused) {
		return answer{Error: err.Error()}
	}
	if err != nil {
		leader, _ := c.Leader()
		appended := req.Op == opPropose && !errors.Is(err, raft.ErrNotLeader)
		return answer{Retry: err.Error(), Leader: leader, Maybe: appended}
	}
	return ans
}

func (c *Consensus) hello(r *raft.Raft) answer {
	_, leader := r.LeaderWithID()
	return answer{Leader: string(leader), Term: r.CurrentTerm(), Applied: c.Applied(), Speaks: c.cfg.Level, Vacancy: c.vacancy(r)}
}

// accept applies a command that node from proposed. It refuses a command that from may not
// propose, and the removal of a node whose vote is still needed.
func (c *Consensus) accept(ctx context.Context, r *raft.Raft, from string, data []byte) (answer, error) {
	var cmd ledger.Command
	if err := json.Unmarshal(data, &cmd); err != nil {
		return answer{Error: fmt.Sprintf("the proposal of node %s is not a command: %v", from, err)}, nil
	}
	removes := cmd.Remove != nil && !cmd.Remove.Left // a node that leaves has already given up its vote
	if from == c.cfg.ID && !removes {
		return c.apply(ctx, r, data)
	}
	// The ledger of a new leader may not show yet which node holds what.
	if _, err := c.lead(ctx); err != nil {
		return answer{}, fmt.Errorf("%w: %v", raft.ErrNotLeader, err)
	}
	no := ledger.See(c, func(l *ledger.Ledger) *ledger.Refusal { return l.MayPropose(from, &cmd) })
	if no == nil && removes {
		done, err := c.lockMembers(ctx)
		if err != nil {
			return answer{}, fmt.Errorf("%w: %v", raft.ErrNotLeader, err)
		}
		defer done()
		// An earlier removal may still be on its way through the log.
		if err := c.commits.follow(ctx, func() raft.Future { return r.Barrier(attemptTimeout) }); err != nil {
			return answer{}, fmt.Errorf("%w: %v", raft.ErrNotLeader, err)
		}
		no = c.checkRemoval(ctx, cmd.Remove.Node)
		if no != nil && (ctx.Err() != nil || r.State() != raft.Leader) {
			return answer{}, raft.ErrNotLeader // the voters had no time to answer
		}
	}
	if no != nil {
		c.log.Warn("proposal refused", "from", from, "why", no.Message)
		return answer{Result: ledger.Result{Refusal: no}}, nil
	}
	return c.apply(ctx, r, data)
}

// lockMembers waits until the caller is the only one on this node that removes nodes or changes who
// votes, and locks the others out until it calls done. Each such change must see the result of the
// one before.
func (c *Consensus) lockMembers(ctx context.Context) (done func(), err error) {
	select {
	case c.memberLock <- struct{}{}:
		return func() { <-c.memberLock }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for another membership change: %w", ctx.Err())
	}
}

// checkRemoval refuses to remove a voter unless enough of the remaining voters answer to form a
// quorum. A removed node ends as soon as it learns of it, and taking its vote afterwards needs a
// quorum. An answer does not prove that the voter's disk has space.
func (c *Consensus) checkRemoval(ctx context.Context, node string) *ledger.Refusal {
	votes, voters, name := false, 0, node
	var stay []string
	servers := c.servers()
	c.View(func(l *ledger.Ledger) {
		for _, s := range servers {
			id, n := string(s.ID), l.Node(string(s.ID))
			switch {
			case s.Suffrage != raft.Voter:
				continue
			case id == node && n != nil: // otherwise it is removed already
				votes, name = true, n.Name
			case n != nil:
				stay = append(stay, id)
			}
			voters++
		}
	})
	if !votes || c.enoughAnswer(ctx, stay, voters/2+1, func(answer) bool { return true }) {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		"host %s is a voter, and too few of the other voters answer to go on without it: run \"ddocker raft demote %s\" first, or try again in a moment", name, name)}
}

// apply appends a command to the log, and waits until it is committed and the leader's ledger has
// applied it.
func (c *Consensus) apply(ctx context.Context, r *raft.Raft, data []byte) (answer, error) {
	if r.State() != raft.Leader {
		return answer{}, raft.ErrNotLeader
	}
	c.cfg.Crash.At(crash.LogAsked)
	var future raft.ApplyFuture
	err := c.commits.follow(ctx, func() raft.Future {
		future = r.Apply(data, attemptTimeout)
		return future
	})
	if err != nil {
		return answer{}, err
	}
	c.cfg.Crash.At(crash.LogCommitted)
	if r.LastIndex() == future.Index() { // otherwise the next entry, or its nudge, tells the followers
		c.nudge.tell(future.Index())
	}
	res, ok := future.Response().(ledger.Result)
	if err, failed := future.Response().(error); failed {
		return answer{}, err
	}
	if !ok {
		return answer{}, fmt.Errorf("unexpected result %T", future.Response())
	}
	return answer{Index: future.Index(), Result: res}, nil
}

// refusal is an error after which it is useless to ask again.
type refusal string

// Error returns the reason.
func (r refusal) Error() string { return string(r) }
