package host

import (
	"context"
	"fmt"
	"time"

	"ddocker/internal/clock"
)

// The move of a container or a volume is aborted when it cannot go on.

const (
	// MovePatience is how long a move may fail, or its other host may be silent, until it is aborted.
	MovePatience = 30 * time.Second
	// maxRenewals is how often a try that fails after it has received files begins the patience again. A container that writes
	// gives each try something to receive, also if all fail at the same file.
	maxRenewals = 20
	// askEvery is how often the other host of a move has to answer.
	askEvery = 5 * time.Second
)

// Tries remembers the failures of this host's work on a move.
type Tries struct {
	failing  time.Time // since when
	renewals int
}

// Fail notes a failure, and reports whether the work has failed for too long.
func (t *Tries) Fail(hasProgressed bool) (isHopeless bool) {
	if t.failing.IsZero() || hasProgressed && t.renewals < maxRenewals {
		t.failing, t.renewals = time.Now(), t.renewals+1
	}
	return time.Since(t.failing) >= MovePatience
}

// Succeed ends a series of failures.
func (t *Tries) Succeed() { t.failing = time.Time{} }

// WatchOther returns nil when ctx ends. Before that it returns an error if the other host of a move has been silent for too
// long, or has had no leader while it was to propose a step. That host cannot abort the move itself. Other returns "" while
// no host is needed.
func (n *Host) WatchOther(ctx context.Context, other func() (node string, proposes bool)) error {
	var failing time.Time
	for clock.Sleep(ctx, askEvery) {
		node, proposes := other()
		began, isAlive := time.Now(), node == "" || n.Cfg.Peers.Alive(node)
		isWell := isAlive && (!proposes || n.hasLeader(ctx, node))
		switch {
		case isWell, ctx.Err() != nil, n.ReadLedger() != nil: // the fault may be this host's
			failing = time.Time{}
		case failing.IsZero():
			failing = began
		case time.Since(failing) < MovePatience:
		case isAlive:
			return fmt.Errorf("host %s does not reach the cluster's leader", n.HostName(node))
		default:
			return fmt.Errorf("host %s does not answer", n.HostName(node))
		}
	}
	return nil
}

func (n *Host) hasLeader(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	return n.Cfg.HasLeader == nil || n.Cfg.HasLeader(ctx, node)
}
