package runner

import (
	"context"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/node/gpus"
	"ddocker/node/host"
)

// Shares are watched also where the driver enforces them, in case its limit fails. The stop of a container
// that has outgrown its share needs no leader: a note keeps the reason until the ledger has it.
// Managed memory belongs to no process, so it stops no container: package gpus watches it.

const (
	// aboveFor is how many readings in a row must show a container above its share.
	aboveFor = 2
	// readingLasts is how old a reading may be to count.
	readingLasts = 2 * host.SampleEvery
	// shareGrace is short, because the neighbours may run out of memory meanwhile.
	shareGrace = 2 * time.Second
)

// ShareUse is what the readings of its GPU have shown of a container with a share.
type ShareUse struct {
	Started string    // of the run, as the last look has seen it
	Read    time.Time // of the last reading that has counted
	GPU     string    // its index
	Used    int64
	// Above counts the latest readings in a row that were above the share. Within is since when all have been within it.
	Above  int
	Within time.Time
}

// note takes a reading, and reports whether it is new.
func (u *ShareUse) note(state *gpu.State, p *ledger.Placement) bool {
	place := p.Place()
	at := slices.IndexFunc(state.GPUs, func(g gpu.GPU) bool { return slices.Contains(place.GPUs, g.UUID) })
	if at < 0 {
		u.Above, u.Within = 0, time.Time{}
		return false
	}
	if !state.At.After(u.Read) {
		return false
	}
	used, known := state.GPUs[at].MemoryOf(p.Container)
	u.Read, u.GPU, u.Used = state.At, state.GPUs[at].Index, used
	switch {
	case used > place.Share.Bytes:
		u.Above, u.Within = u.Above+1, time.Time{}
	case !known:
		u.Above, u.Within = 0, time.Time{}
	case u.Within.IsZero():
		u.Above, u.Within = 0, state.At
	}
	return true
}

// WatchShares gives the runners each reading of their GPUs, until ctx ends.
func (n *Runners) WatchShares(ctx context.Context) {
	for clock.Tick(ctx, host.LookEvery) {
		state := n.Cfg.Machine.GPUs()
		for _, p := range n.listShares() {
			n.mu.Lock()
			m := &n.find(p.ID).memory
			isNew := m.Share.note(&state, p)
			use, restarts := m.Share, m.Restarting
			n.mu.Unlock()
			switch {
			case !isNew:
			case restarts && use.Above >= aboveFor:
				n.InBackground("cut "+p.ID, func() error { return n.cutRestartShort(p, use.Read) })
			case use.Above > 0 || p.IsAboveShare(): // the runner's own goroutine may wait long for a leader
				n.InBackground("share "+p.ID, func() error { n.stepOnce(p.ID); return nil })
			}
		}
	}
}

// cutRestartShort ends the grace of a restart if the container is above its share beside a neighbour. As in interruptRestart,
// it goes without the turn, and there is no stop to record. Read is the time of the last reading.
func (n *Runners) cutRestartShort(p *ledger.Placement, read time.Time) error {
	if !n.hasNeighbour(n.Life, p) {
		return nil
	}
	has, err := n.Cfg.Engine.Details(n.Life, p.Container)
	if isNextRun := read.Sub(has.StartedAt()) < readingLasts; err != nil || isNextRun {
		return err
	}
	ctx, cancel := context.WithTimeout(n.Life, StopWithin)
	defer cancel()
	return n.Cfg.Engine.Stop(ctx, p.Container, new(0))
}

// listShares includes the placements that rest: their containers may have been started without the ledger.
func (n *Runners) listShares() []*ledger.Placement {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement {
		return l.SelectOn(n.Cfg.ID, func(p *ledger.Placement) bool { return !p.Place().Share.IsZero() })
	})
}

// stepOnce does what is due, and leaves what follows to the runner.
func (n *Runners) stepOnce(key string) {
	r := n.use(key)
	defer n.leave(r)
	if action, _ := n.stepInTurn(r); action != Nothing {
		n.tell(key, func(*Memory) {})
	}
}

// hasNeighbour reports whether the engine shows another running container with a share of the placement's GPU. A paused one
// counts, because it keeps its memory. A container of plain docker does not, because it has no share.
func (n *Runners) hasNeighbour(ctx context.Context, p *ledger.Placement) bool {
	others := slices.DeleteFunc(n.listShares(), func(other *ledger.Placement) bool {
		return other.ID == p.ID || !other.IsMade() || !overlap(other.Place().GPUs, p.Place().GPUs)
	})
	if len(others) == 0 {
		return false
	}
	running, _ := n.Cfg.Engine.Running(ctx) // after an error, the next reading asks again
	return slices.ContainsFunc(running, func(c engine.Container) bool {
		return slices.ContainsFunc(others, func(other *ledger.Placement) bool { return other.Container == c.ID })
	})
}

// observeShare is the part of [Memory.observe] for shares.
func (m *Memory) observeShare(l *Look) {
	c := l.Container
	if c == nil || l.Placement == nil {
		return
	}
	if u := &m.Share; u.Started != c.Started { // the readings so far may be of an earlier run
		u.Started, u.Read, u.Above = c.Started, l.Now, min(u.Above, aboveFor-1)
	}
	e := m.Outgrown
	if isRun := e.IsOf(l.Placement.Container, c.Started); !isRun || c.Running && l.Now.Sub(e.At) > StopWithin {
		m.Outgrown = nil // it has been started again, or the stop has never reached it
	}
}

func (l *Look) isAboveShare() bool {
	u := &l.Memory.Share
	return l.runs() && u.Above >= aboveFor && l.Now.Sub(u.Read) <= readingLasts
}

// hasOutgrown reports whether the container has ended because it was above its share.
func (l *Look) hasOutgrown() bool {
	return l.hasEnded() && (l.Memory.Outgrown != nil || hasOutgrown(l.Placement, l.Container))
}

// hasOutgrown reports whether the ledger has such a stop of the container's latest run.
func hasOutgrown(p *ledger.Placement, c *engine.Details) bool {
	return p.Excess.IsStop() && p.Excess.IsOf(p.Container, c.Started)
}

// findOutgrow returns the command that makes the ledger agree with the look about an excess, or nil if it does.
func (l *Look) findOutgrow() *ledger.Outgrow {
	p, c, m := l.Placement, l.Container, &l.Memory
	if isGone := p == nil || p.Node != l.Node; m.Outgrown != nil && (isGone || l.hasEnded()) {
		return &ledger.Outgrow{Excess: *m.Outgrown}
	}
	if p == nil || c == nil {
		return nil
	}
	isKnown := p.Excess.IsOf(p.Container, c.Started)
	isBackWithin := !m.Share.Within.IsZero() && m.Share.Read.Sub(m.Share.Within) >= gpus.ReopenAfter
	switch {
	case l.isAboveShare() && (!isKnown || !p.Excess.Stopped && m.Share.Used > p.Excess.Needed()):
		return &ledger.Outgrow{Excess: l.describeExcess()}
	case p.Excess == nil, isKnown && p.Excess.Stopped:
	case !isKnown, !c.Running, isBackWithin:
		return &ledger.Outgrow{Excess: *p.Excess, Over: true}
	}
	return nil
}

func (l *Look) describeExcess() ledger.Excess {
	p, u := l.Placement, &l.Memory.Share
	return ledger.Excess{Container: p.Container, Started: l.Container.Started, Host: l.Host, GPU: u.GPU, Used: u.Used, Share: p.Place().Share, At: l.Now}
}

// stopOutgrown keeps the turn, so that no start comes in between. An engine does not restart what it was asked to stop.
func (n *Runners) stopOutgrown(r *runner, l *Look) error {
	p, e := l.Placement, l.describeExcess()
	if e.Stopped = true; l.Container.AutoRemove {
		e.Name, e.Owner = p.Name, p.Owner
	}
	n.Log.Warn("stopping container that has outgrown its share of a GPU", "container", p.Name, "used", e.Describe())
	n.note(r, func(notes *Notes) { notes.Outgrown = &e })
	ctx, cancel := context.WithTimeout(n.Life, StopWithin)
	defer cancel()
	if err := n.Cfg.Engine.Interrupt(ctx, p.Container, shareGrace); err != nil {
		return err
	}
	n.remember(r, func(m *Memory) { m.StoppedAt = time.Now() })
	return nil
}

func (n *Runners) recordExcess(r *runner, c *ledger.Outgrow) error {
	c.Placement, c.Node = r.key, n.Cfg.ID
	if err := n.proposeBriefly(ledger.Command{Outgrow: c}); err != nil {
		return err
	}
	if c.Excess.Stopped && !c.Over {
		n.note(r, func(notes *Notes) { notes.Outgrown = nil })
	}
	return nil
}
