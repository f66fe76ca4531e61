package consensus

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft's own timeouts are long: heartbeats then cost little, and an overloaded cluster keeps its
// leader. A leader whose machine has died is replaced sooner. A voter that misses its heartbeats
// asks the other voters, and starts an election at once if a quorum misses them too and says so
// quickly, which an overloaded cluster does not. Correctness does not depend on this.
const (
	missedAfter  = leaderTimeout / 4 // heartbeats are at most a fifth of leaderTimeout apart
	askAfter     = 500 * time.Millisecond
	answerWithin = 200 * time.Millisecond
)

// vacancy is the answer of a voter that hears of no leader.
type vacancy struct {
	Last   uint64 `json:"last"`             // index of the last entry in its log
	Stands bool   `json:"stands,omitempty"` // it could start an election now
}

// vacancy returns nil if this node leads, is about to, or hears of a leader.
func (c *Consensus) vacancy(r *raft.Raft) *vacancy {
	if r.State() == raft.Leader || c.electing.Load() || time.Since(r.LastContact()) < missedAfter {
		return nil
	}
	return &vacancy{Last: r.LastIndex(), Stands: r.State() == raft.Follower && !c.patientStore.refusing.Load()}
}

// yields reports whether another voter's hello lets this one start an election. Of those with the
// longest log, the one with the lowest ID does.
func yields(other string, theirs answer, self string, mine answer) bool {
	v := theirs.Vacancy
	return v != nil && theirs.Term <= mine.Term &&
		(v.Last < mine.Vacancy.Last || v.Last == mine.Vacancy.Last && (!v.Stands || self < other))
}

// isNext reports whether a quorum of the voters lets this node start an election, and none objects.
func (c *Consensus) isNext(ctx context.Context, r *raft.Raft) bool {
	mine, others := c.hello(r), c.otherVoters()
	if mine.Vacancy == nil || !mine.Vacancy.Stands {
		return false
	}
	var agree atomic.Int64
	objects := make(chan bool, len(others))
	for _, id := range others {
		go func() {
			theirs, err := c.ask(ctx, id, answerWithin, request{Op: opHello})
			answered := err == nil && theirs.Retry == ""
			if answered {
				agree.Add(1)
			}
			objects <- answered && !yields(id, theirs, c.cfg.ID, mine)
		}()
	}
	for range others {
		if <-objects {
			return false
		}
	}
	now := c.hello(r)
	return int(agree.Load()) >= (len(others)+1)/2 && now.Term == mine.Term && now.Vacancy != nil && now.Vacancy.Stands
}

// takeOver starts an election whenever heartbeats are missing and this node is the next to lead,
// until ctx ends.
func (c *Consensus) takeOver(ctx context.Context, r *raft.Raft, t *watchedTransport) {
	var heard time.Time
	for tries := 0; ctx.Err() == nil; {
		elected := c.elected.next()
		if r.State() != raft.Follower {
			wait(ctx, elected, time.Hour)
			t.silence.Reset(askAfter)
			continue
		}
		select {
		case <-t.silence.C:
		case <-elected:
			t.silence.Reset(askAfter)
			continue
		case <-ctx.Done():
			return
		}
		if !slices.Contains(c.raftView().voters(), c.cfg.ID) {
			continue
		}
		if last := r.LastContact(); last.After(heard) {
			heard, tries = last, 0
		}
		if c.isNext(ctx, r) {
			c.electing.Store(true)
			t.elect(ctx, c.nudge.self)
			wait(ctx, nil, leaderTimeout) // a slow election must not be disturbed
			c.electing.Store(false)
		}
		t.silence.Reset(backoff(tries))
		tries++
	}
}
