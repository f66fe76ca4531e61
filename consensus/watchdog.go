package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ddocker/internal/clock"

	"github.com/hashicorp/raft"
)

// progress tracks since when this leader has tried to commit something without success. The zero
// progress is ready for use.
type progress struct {
	mu    sync.Mutex // guards the fields below
	open  int        // futures without an answer
	since time.Time  // zero if nothing was tried since the last success
}

// follow waits for a future that ends when an entry is committed.
func (p *progress) follow(ctx context.Context, start func() raft.Future) error {
	return await(ctx, attemptTimeout, func() raft.Future {
		p.begin()
		return ending{start(), p}
	})
}

func (p *progress) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open++
	if p.since.IsZero() {
		p.since = time.Now()
	}
}

// end records the answer of a future. Any answer counts as progress, even that this node no longer
// leads, with two exceptions: a full queue and a transfer of leadership. Raft may consider a
// transfer under way for ever, and then go on leading without committing anything
// (hashicorp/raft#696).
func (p *progress) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
	switch {
	case errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
	case p.open == 0:
		p.since = time.Time{}
	default:
		p.since = time.Now()
	}
}

func (p *progress) stalled(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.since.IsZero() && now.Sub(p.since) >= stallTimeout
}

// ending is a future that reports its answer to a progress.
type ending struct {
	raft.Future
	to *progress
}

// Error waits for the answer.
func (e ending) Error() error {
	err := e.Future.Error()
	e.to.end(err)
	return err
}

// ErrRestartNeeded ends Run after raft was blocked because it could not write a term or a replacement
// of entries, as soon as the disk has space again. The agent must restart.
var ErrRestartNeeded = errors.New("this host's disk has space for the raft log again: restart the agent (systemd does so by itself)")

// watch returns an error when no further entry can be applied, when the disk has space again for
// what raft could not write, or when this node leads and no longer commits anything. The last
// happens when its disk stalls or a transfer of leadership never ends; raft would go on leading
// for ever (hashicorp/raft#666). It returns nil when ctx ends.
func (c *Consensus) watch(ctx context.Context) error {
	for {
		select {
		case <-time.After(clock.Until(time.Second)):
		case <-c.patientStore.spaceAgain:
			return ErrRestartNeeded
		case <-ctx.Done():
			return nil
		}
		if err := c.fsm.halted(); err != nil {
			return err
		}
		if c.commits.stalled(time.Now()) && c.stuck(ctx) {
			return fmt.Errorf("lead cluster: nothing was committed for %v although a quorum answers: is the disk of this host stalled?", stallTimeout)
		}
	}
}

// stuck confirms a stall: it reports whether this node leads and commits nothing while a quorum
// still accepts it as the leader. While its disk still writes, it gets a minute more.
func (c *Consensus) stuck(ctx context.Context) bool {
	r := c.raft.Load()
	if r.State() != raft.Leader {
		return false
	}
	writes := c.patientStore.writes.Load()
	err := c.commits.follow(ctx, func() raft.Future { return r.Barrier(attemptTimeout) })
	if err == nil || ctx.Err() != nil || r.State() != raft.Leader {
		return false
	}
	_, err = c.confirm()
	return err == nil && (c.patientStore.writes.Load() == writes || c.commits.stalled(time.Now().Add(-time.Minute)))
}
