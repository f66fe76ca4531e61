package networks

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// muteAfter is how long the names of a container answer after it has ended or was made, so that a restart costs
// the log nothing.
const muteAfter = 10 * time.Second

// lookForEnded makes muteLoop look soon.
func (n *Networks) lookForEnded() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// muteLoop tells the ledger which clients of the name server have ended, until ctx ends.
func (n *Networks) muteLoop(ctx context.Context) {
	for ctx.Err() == nil {
		next, err := n.muteEnded(ctx)
		if err != nil {
			n.Log.Debug("names of ended containers still answer", "err", err)
			next = host.RetryEvery
		}
		due := time.NewTimer(next)
		select {
		case <-n.wake:
			clock.Sleep(ctx, settleTime)
		case <-due.C:
		case <-ctx.Done():
		}
		due.Stop()
	}
}

// settleTime gathers the changes of a project that starts or stops into one look at the engine.
const settleTime = 200 * time.Millisecond

// muteEnded mutes the clients that have ended and unmutes those that run. It returns when to look again.
func (n *Networks) muteEnded(ctx context.Context) (next time.Duration, err error) {
	placed := map[string]*ledger.Placement{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, c := range n.current.Load().Names.Clients {
			if t, refusal := l.Resolve(c.Container); refusal == nil && t.Placement != nil {
				placed[c.Container] = t.Placement
			}
		}
	})
	var list []engine.Container
	if len(placed) > 0 {
		if list, err = n.Cfg.Engine.ContainersByID(ctx, slices.Collect(maps.Keys(placed))...); err != nil {
			return 0, err
		}
	}
	n.mu.Lock()
	maps.DeleteFunc(n.idle, func(_ string, since time.Time) bool { return time.Since(since) >= muteAfter })
	idle := maps.Clone(n.idle)
	n.mu.Unlock()
	mute, unmute, next := decideMutes(placed, list, idle, time.Now())
	return next, errors.Join(n.proposeMute(ctx, mute, false), n.proposeMute(ctx, unmute, true))
}

// decideMutes returns the placements to mute and to unmute, and when the next one may be due. Idle has the
// containers that have lately ended or were about to start, with the time.
func decideMutes(placed map[string]*ledger.Placement, list []engine.Container, idle map[string]time.Time, now time.Time) (mute, unmute []string, next time.Duration) {
	next = host.ReconcileEvery
	for _, c := range list {
		p := placed[c.ID]
		if p == nil {
			continue
		}
		since := idle[c.ID]
		if c.Fresh && since.Before(c.Created) {
			since = c.Created
		}
		switch wait := since.Add(muteAfter).Sub(now); {
		case c.Running && p.Muted:
			unmute = append(unmute, p.ID)
		case p.Muted, p.Job != nil && (c.Fresh || p.Dispatched()): // the other members may start before it
		case wait > 0: // also if it runs: engines tell that a container ends before they list it as ended
			next = min(next, wait)
		case !c.Running:
			mute = append(mute, p.ID)
		}
	}
	return mute, unmute, next
}

// proposeMute returns when this replica shows the change.
func (n *Networks) proposeMute(ctx context.Context, placements []string, undo bool) error {
	if len(placements) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Mute: &ledger.Mute{Node: n.Cfg.ID, Placements: placements, Undo: undo}})
	if err != nil {
		return err
	}
	return n.Cfg.Log.Wait(ctx, index)
}
