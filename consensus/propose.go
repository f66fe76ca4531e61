package consensus

import (
	"context"
	crypto "crypto/rand"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"time"

	"ddocker/consensus/ledger"
)

// Propose makes the cluster carry out a command, and returns the command's result and log index.
// The command is then committed: a quorum has it on disk. This replica may not have applied it
// yet; see Wait.
//
// Propose sends the command again until it gets an answer, so cmd needs a request ID unless
// repeating it does no harm. An attempt that was given up may still reach the leader later.
// Propose therefore generates an ID for a command that would then undo a later decision (see
// Command.Overrides). A caller that may itself propose the command again must set the ID.
//
// While there is no leader, Propose waits for five seconds and then returns a *NoLeaderError. If
// the ledger refuses the command, the error is a *ledger.Refusal.
func (c *Consensus) Propose(ctx context.Context, cmd ledger.Command) (ledger.Result, uint64, error) {
	if err := c.checkUpgraded(ctx); err != nil {
		return ledger.Result{}, 0, err
	}
	cmd.Version = c.cfg.Level
	if cmd.ID == "" && cmd.Overrides() {
		cmd.ID = crypto.Text()
	}
	data, err := ledger.Encode(cmd)
	if err != nil {
		return ledger.Result{}, 0, err
	}
	if len(data) > maxCommand {
		return ledger.Result{}, 0, fmt.Errorf("propose: the command has %d bytes, at most %d are allowed", len(data), maxCommand)
	}
	ans, err := c.atLeader(ctx, request{Op: opPropose, Data: data})
	if err != nil {
		return ledger.Result{}, 0, err
	}
	if ans.Result.Refusal != nil {
		return ans.Result, ans.Index, ans.Result.Refusal
	}
	return ans.Result, ans.Index, nil
}

// atLeader sends req to the leader and returns its answer. It follows the leadership when that
// moves, and gives up after holdLeaderless and one more attempt.
func (c *Consensus) atLeader(ctx context.Context, req request) (answer, error) {
	until := time.Now().Add(holdLeaderless)
	hint := ""
	var last error
	maybe := false
	calls := c.leaderCalls
	if req.Op == opRead {
		calls = c.leaderReads
	}
	if err := c.queue(ctx, calls, until); err != nil {
		return answer{}, err
	}
	defer func() { <-calls }()
	for failures := 0; ; failures++ {
		elected := c.elected.next()
		if id := c.leaderToAsk(hint); id != "" {
			attempt, end := context.WithCancel(ctx)
			if req.Op != opTransfer { // a transfer deposes the leader itself
				go c.endWhenDeposed(attempt, end, id, elected)
			}
			ans, err := c.ask(attempt, id, attemptTimeout, req)
			end()
			if err == nil && ans.Retry == "" {
				return ans, ans.failure()
			}
			hint, last = ans.Leader, err
			if err == nil {
				last, maybe = errors.New(ans.Retry), maybe || ans.Maybe
			} else if !notSent(err) {
				maybe = true
			}
		}
		if err := c.pauseForLeader(ctx, elected, backoff(max(0, failures-quickTries)), until); err != nil {
			if errors.Is(err, errNoLeaderInTime) {
				err = c.explain(ctx, c.noLeader(last, maybe))
			}
			return answer{}, err
		}
	}
}

// notSent reports whether an attempt failed before the leader got the request.
func notSent(err error) bool {
	var dial *net.OpError
	return errors.As(err, &dial) && dial.Op == "dial"
}

// queue waits for one of the maxLeaderCalls calls to the leader that may run at a time. Each call
// needs a connection: a thousand at once would keep the leader too busy to send its heartbeats.
func (c *Consensus) queue(ctx context.Context, calls chan struct{}, until time.Time) error {
	t := time.NewTimer(time.Until(until))
	defer t.Stop()
	select {
	case calls <- struct{}{}:
		return nil
	case <-t.C:
		return c.noLeader(fmt.Errorf("%d other calls to the leader are waiting for answers", cap(calls)), false)
	case <-c.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// endWhenDeposed cancels an attempt at node id as soon as another node is known to lead. A leader
// whose machine died would never answer.
func (c *Consensus) endWhenDeposed(attempt context.Context, end func(), id string, elected <-chan struct{}) {
	for {
		select {
		case <-elected:
		case <-attempt.Done():
			return
		}
		elected = c.elected.next()
		if leader, ok := c.Leader(); ok && leader != id {
			end()
			return
		}
	}
}

// errNoLeaderInTime means that the time to wait for a leader is over.
var errNoLeaderInTime = errors.New("no leader appeared in time")

// quickTries is how often a call is repeated before its pauses grow: for as long as an election takes.
const quickTries = 10

// backoff returns the pause after one more failure: about 100 ms after the first, and half as long
// again after each further one, up to about a second.
func backoff(failures int) time.Duration {
	d := time.Duration(min(100*math.Pow(1.5, float64(failures)), 1000)) * time.Millisecond
	return d/2 + rand.N(d)
}

// pauseForLeader waits for d, or until there is news of a leader.
func (c *Consensus) pauseForLeader(ctx context.Context, elected <-chan struct{}, d time.Duration, until time.Time) error {
	if !time.Now().Before(until) {
		return errNoLeaderInTime
	}
	pause := time.NewTimer(min(d, time.Until(until)))
	defer pause.Stop()
	select {
	case <-pause.C:
		return nil
	case <-elected:
		return nil
	case <-c.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// informants is how many members a node asks while it knows no leader. Each needs a handshake: if all
// nodes asked all others, there would be no CPU left for the election.
const informants = 3

// leaderToAsk returns the node to send a request to: the known leader, or the one that another node
// named (hint), or a live member if this node has not heard of a leader yet. It returns "" if
// there is none.
func (c *Consensus) leaderToAsk(hint string) string {
	if id, ok := c.Leader(); ok {
		return id
	}
	if hint != "" {
		return hint
	}
	var alive []string
	for _, m := range c.cfg.Members() {
		if m.Alive && m.ID != c.cfg.ID {
			alive = append(alive, m.ID)
		}
	}
	if len(alive) == 0 {
		return ""
	}
	return c.inOwnOrder(alive)[rand.N(min(len(alive), informants))]
}
